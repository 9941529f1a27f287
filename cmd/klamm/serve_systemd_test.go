package main

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// serveAsUnit runs a broker in a directory with the variables of systemd, until it reports that it is ready or ends.
// It returns the states that the broker has sent until then, and its journal.
func serveAsUnit(t *testing.T, dir string, settings ...string) (states, journal string) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	own, err := os.MkdirTemp("", "unit") // the path of a socket must be short
	must(err)
	defer os.RemoveAll(own)
	socket, err := net.ListenPacket("unixgram", filepath.Join(own, "notify"))
	must(err)
	defer socket.Close()
	out, err := os.Create(filepath.Join(own, "journal"))
	must(err)
	defer out.Close()
	var stat syscall.Stat_t
	must(syscall.Stat(out.Name(), &stat))

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "klamm", "serve")
	for _, s := range append(settings, "listeners=PLAINTEXT://127.0.0.1:0", "web.listen=") {
		cmd.Args = append(cmd.Args, "--override", s)
	}
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, out, out
	cmd.Env = append(os.Environ(), fmt.Sprint("NOTIFY_SOCKET=", socket.LocalAddr()),
		fmt.Sprintf("JOURNAL_STREAM=%d:%d", stat.Dev, stat.Ino))
	must(cmd.Start())
	go func() {
		_ = cmd.Wait()
		_, _ = socket.WriteTo([]byte("ended"), socket.LocalAddr())
	}()
	for buffer := make([]byte, 4096); ; {
		n, _, err := socket.ReadFrom(buffer)
		must(err)
		state := string(buffer[:n])
		if state == "ended" {
			break
		}
		if strings.HasSuffix(states, "READY=1\n") {
			continue
		}
		states += state + "\n"
		if state == "READY=1" {
			must(cmd.Process.Signal(syscall.SIGTERM))
		}
	}
	text, err := os.ReadFile(out.Name())
	must(err)
	return states, string(text)
}

func TestAUnitIsOnlyReadyIfItsBrokerStarts(t *testing.T) {
	dir := t.TempDir()
	states, journal := serveAsUnit(t, dir, "no.such.key=1")
	if !strings.HasSuffix(states, "STATUS=started\nREADY=1\n") {
		t.Errorf("a good start has sent:\n%s", states)
	}
	for pattern, want := range map[string]bool{
		`^<4>.*WARN.*no.such.key`: true, `^<6>.*level=INFO`: true, `^<6>  listeners`: true, `^[^<]`: false, `Ctrl-C`: false,
	} {
		if regexp.MustCompile("(?m)"+pattern).MatchString(journal) != want {
			t.Errorf("the journal matches %s: want %v\n%s", pattern, want, journal)
		}
	}
	// The second fault only shows when the store is open.
	for setting, reason := range map[string]string{"num.partitions=many": "many", "etcd.data.dir=other": "it is empty"} {
		states, journal := serveAsUnit(t, dir, setting)
		if strings.Contains(states, "READY") || !strings.Contains(journal, reason) {
			t.Errorf("a start with %s has sent:\n%s\n%s", setting, states, journal)
		}
	}
}

func TestAUnitDoesNotWaitForOtherHosts(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	go func() {
		for conn, err := silent.Accept(); err == nil; conn, err = silent.Accept() {
			_ = conn.Close()
		}
	}()
	states, journal := serveAsUnit(t, t.TempDir(), "zookeeper.connect="+silent.Addr().String())
	if !regexp.MustCompile(`waits for ZooKeeper: .+\nREADY=1`).MatchString(states) {
		t.Errorf("the broker has sent:\n%s\n%s", states, journal)
	}
}

func TestAUnitDoesNotWaitForALongRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, states := time.Now(), make(chan string)
		newUnit(func(state string) { states <- state })
		if state := <-states; state != "READY=1" || time.Since(began) != startPatience {
			t.Errorf("got %s after %v", state, time.Since(began))
		}
	})
}

func TestRootLeavesItsFilesToTheBrokersUser(t *testing.T) {
	const broker = 4711
	dir := t.TempDir()
	if err := os.Chown(dir, broker, broker); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	if err := os.Chmod(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if states, journal := serveAsUnit(t, dir, "log.dirs=log", "etcd.data.dir=etcd"); !strings.Contains(states, "READY") {
		t.Fatal(journal)
	}
	err := filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != broker {
			t.Errorf("%s still belongs to root", name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
