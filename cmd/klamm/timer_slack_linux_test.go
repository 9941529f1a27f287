package main

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The test's binary has cgo wherever a plain go build has it.
func TestAllThreadsOfABrokerHaveItsTimerSlack(t *testing.T) {
	const chosen = 70 * time.Microsecond
	for inherited, want := range map[time.Duration]time.Duration{defaultTimerSlack: timerSlack, chosen: chosen} {
		t.Run(inherited.String(), func(t *testing.T) {
			runtime.LockOSThread() // the thread ends with the test
			if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(inherited), 0, 0, 0); err != nil {
				t.Fatal(err)
			}
			cmd := exec.Command("klamm", "serve", "--override", "listeners=PLAINTEXT://127.0.0.1:0",
				"--override", "web.listen=")
			cmd.Dir = t.TempDir()
			banner, err := cmd.StdoutPipe()
			if err := errors.Join(err, cmd.Start()); err != nil {
				t.Fatal(err)
			}
			defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
			if !bufio.NewScanner(banner).Scan() {
				t.Fatal("the broker did not start")
			}
			threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", cmd.Process.Pid))
			if err != nil {
				t.Fatal(err)
			}
			for _, thread := range threads {
				text, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
				if errors.Is(err, fs.ErrPermission) {
					t.Skip("reading the timer slack of another process needs CAP_SYS_NICE")
				}
				if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) { // the thread has ended
					continue
				}
				if got := strings.TrimSpace(string(text)); got != fmt.Sprint(want.Nanoseconds()) {
					t.Errorf("thread %s has %q ns (%v), want %v", thread.Name(), got, err, want)
				}
			}
		})
	}
}
