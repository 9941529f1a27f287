package etcdmember

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"klamm/internal/coord"
	"klamm/internal/coord/coordtest"
	"klamm/internal/coord/etcdstore"
	"klamm/internal/testkit/testsize"
)

func startEmbedded(t *testing.T, dir string) *Engine {
	t.Helper()
	e, err := Embedded(context.Background(), EmbeddedConfig{Dir: dir, Log: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	// etcd ends the process up to 30 seconds after the directory of a running member is removed.
	t.Cleanup(func() {
		select {
		case <-e.Stopped():
		default:
			t.Error("the test has not closed its engine")
			_ = e.Close()
		}
	})
	return e
}

// connect opens a store that waits for slow answers. In a test without faults, only the other tests can delay them.
func connect(t *testing.T, b etcdstore.Backend, o etcdstore.Options) *etcdstore.Store {
	t.Helper()
	o.TryTimeout = time.Minute
	s, err := etcdstore.New(context.Background(), b, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestConformance(t *testing.T) {
	t.Parallel()
	coordtest.Run(t, func(t *testing.T) coordtest.Engine {
		e := startEmbedded(t, t.TempDir())
		t.Cleanup(func() {
			if err := e.Close(); err != nil {
				t.Errorf("close: %v", err)
			}
		})
		return coordtest.Engine{
			Small:   !testsize.IsFull(),
			Connect: func() coord.Store { return connect(t, e.backend, e.options) },
			Expire: func(s coord.Session) {
				if _, err := e.client.Revoke(context.Background(), clientv3.LeaseID(s.ID())); err != nil {
					t.Errorf("revoke: %v", err)
				}
			},
		}
	})
}

func embeddedError(dir string) error {
	e, err := Embedded(context.Background(), EmbeddedConfig{Dir: dir, Log: quiet()})
	if err == nil {
		err = e.Close()
	}
	return err
}

func wantRefusal(t *testing.T, dir string, words ...string) {
	t.Helper()
	err := embeddedError(dir)
	for _, word := range words {
		if err == nil || !strings.Contains(err.Error(), word) {
			t.Errorf("error %q does not name %q", err, word)
		}
	}
}

func TestADirectoryInUseIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	e := startEmbedded(t, dir)
	wantRefusal(t, dir, dir, fmt.Sprintf("in use by another process (pid %d)", os.Getpid()))
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if err := embeddedError(dir); err != nil {
		t.Errorf("after the first one closed: %v", err)
	}
}

// A process that is being started has copies of all descriptors until it runs its program.
func TestADirectoryIsFreeAfterCloseWhileACopyOfItsLockIsOpen(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		d, err := claimDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		copied, err := unix.FcntlInt(d.Fd(), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(copied)
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAForeignDirectoryIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "precious"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, dir, dir, "precious", "does not belong to klamm")
	file := filepath.Join(dir, "precious")
	wantRefusal(t, file, file)
	other := t.TempDir()
	if err := os.WriteFile(filepath.Join(other, markerName), []byte("layout 99"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, other, other, "another version of klamm")
}

func TestTheRootOfANewVolumeIsEmpty(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"lost+found", ".snapshot"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := embeddedError(dir); err != nil {
		t.Error(err)
	}
}

func TestTheDirectoryOfAClusterMemberNamesTheOptionForIt(t *testing.T) {
	dir := t.TempDir()
	if err := (&dataDir{path: dir}).mark(clusterKind); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, dir, dir, "--etcd-config")
}

func TestCorruptDataIsRefused(t *testing.T) {
	t.Parallel()
	damage := map[string]func(t *testing.T, dir string){
		"a log of noise": func(t *testing.T, dir string) {
			overwrite(t, filepath.Join(dir, "member", "wal", "*.wal"), bytes.Repeat([]byte{0xa5}, 4096))
		},
		"a database of noise": func(t *testing.T, dir string) {
			overwrite(t, filepath.Join(dir, "member", "snap", "db"), bytes.Repeat([]byte{0xa5}, 32768))
		},
	}
	for name, do := range damage {
		t.Run(name, func(t *testing.T) {
			// etcd leaves files open after a failed start, so the cleanup of t.TempDir may fail.
			dir, err := os.MkdirTemp("", "klamm-corrupt")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = os.RemoveAll(dir) })
			e := startEmbedded(t, dir)
			if _, err := e.Store().Multi(t.Context(), coord.Create("/a", nil)); err != nil {
				t.Fatal(err)
			}
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			do(t, dir)
			wantRefusal(t, dir, dir, "corrupt")
		})
	}
}

// overwrite replaces the beginning of the files that match.
func overwrite(t *testing.T, pattern string, with []byte) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s, %v", pattern, err)
	}
	for _, name := range files {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(with, 0); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestARestartKeepsNodesAndEndsSessions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	e := startEmbedded(t, dir)
	s := e.Store()
	sess, err := s.OpenSession(t.Context(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Multi(t.Context(), coord.Create("/a", []byte("1")), coord.CreateEphemeral("/e", nil, sess))
	if err == nil {
		_, err = s.Multi(t.Context(), coord.Set("/a", []byte("2"), 0), coord.CreateSequential("/s", nil))
	}
	if err != nil {
		t.Fatal(err)
	}
	before, err := s.Get(t.Context(), "/a")
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = startEmbedded(t, dir)
	after, err := e.Store().Get(t.Context(), "/a")
	if diff := cmp.Diff(before, after); diff != "" || err != nil {
		t.Errorf("the node changed: %s, %v", diff, err)
	}
	if e.exists(t, "/e") {
		t.Error("the ephemeral node of the former process is still there")
	}
	if err := e.Close(); err != nil {
		t.Error(err)
	}
}

func TestAStartDoesNotReadTheUnusedEndOfTheDatabase(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	e := startEmbedded(t, dir)
	value := bytes.Repeat([]byte("v"), 200_000)
	if _, err := e.Store().Multi(t.Context(), coord.Create("/a", value)); err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "member", "snap", "db")
	if err := e.checkDatabase(file); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(file); err != nil || info.Size() > 1<<20 {
		t.Errorf("the database is %+v, with error %v", info, err)
	}
	e = startEmbedded(t, dir)
	defer func() { _ = e.Close() }()
	if n, err := e.Store().Get(t.Context(), "/a"); err != nil || !bytes.Equal(n.Data, value) {
		t.Errorf("the node has %d bytes after the start, with error %v", len(n.Data), err)
	}
}

func TestAnEngineThatWasClosedIsStopped(t *testing.T) {
	t.Parallel()
	e := startEmbedded(t, t.TempDir())
	select {
	case <-e.Stopped():
		t.Error("stopped while it runs")
	default:
	}
	if err := e.Close(); err != nil {
		t.Error(err)
	}
	<-e.Stopped()
	if _, err := e.Store().Get(t.Context(), "/"); !errors.Is(err, coord.ErrClosed) {
		t.Errorf("a read got %v", err)
	}
}

// The time from start to ready is most of a broker's start. It was 0.07 s in docs/internals/dependencies.md.
func BenchmarkStart(b *testing.B) {
	dir := b.TempDir()
	for b.Loop() {
		if err := embeddedError(dir); err != nil {
			b.Fatal(err)
		}
	}
}
