package volume

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
)

func TestAdmitCountsInsteadOfReading(t *testing.T) {
	readings := 0
	v := New("/data", func() (vfs.Usage, error) { readings++; return vfs.Usage{Total: gib, Usable: 74 * mib}, nil }, nil)
	v.Refresh()
	batches := 0
	for v.Admit(Produce, 3*mib) {
		batches++
	}
	if batches != 4 || readings != 1 { // 10 MiB are above the reserve and the floor
		t.Errorf("%d batches after %d readings, want 4 after 1", batches, readings)
	}
	if v.HasRoom(Produce) || !v.Admit(Internal, mib) || v.Admit(Internal, 100*mib) {
		t.Error("the space below the floor is not for small internal writes alone")
	}
}

func TestDirectoriesOnOneFileSystemShareTheirOwner(t *testing.T) {
	s := NewSet(vfs.OSDisks{}, func() Settings { return defaults }, slog.New(slog.DiscardHandler))
	dirs := []string{t.TempDir(), t.TempDir()}
	for _, dir := range dirs {
		if _, err := s.AddLogDir(dir, "reserve"); err != nil {
			t.Fatal(err)
		}
	}
	if all := s.All(); len(all) != 1 || !slices.Equal(all[0].Dirs(), dirs) {
		t.Errorf("the volumes are %v", all)
	}
}

func TestAWriteGetsTheReserveInStepsAndThenWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := New("/data", func() (vfs.Usage, error) { return vfs.Usage{Total: gib, Usable: gib}, nil }, nil)
		v.reserve.path = filepath.Join(t.TempDir(), "reserve")
		if err := os.WriteFile(v.reserve.path, make([]byte, mib), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := v.Retry(block, func() error { return nil }); err != nil || v.reserve.measure() != mib-block-loanMin {
			t.Errorf("%v, and the reserve has %d bytes", err, v.reserve.measure())
		}
		if !v.Status().Full {
			t.Error("the volume is not full, although it has refused a write")
		}
		v.reserve.waits.Store(true)
		began := time.Now()
		time.AfterFunc(time.Minute, func() { v.reserve.waits.Store(false) })
		err := v.Retry(block, func() error { return syscall.EDQUOT })
		if err != syscall.EDQUOT || time.Since(began) < time.Minute || v.reserve.measure() != block {
			t.Errorf("%v after %v, and the reserve has %d bytes", err, time.Since(began), v.reserve.measure())
		}
	})
}

func TestASlowDiskDoesNotFlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := New("/data", nil, func() Settings { return Settings{HangTimeout: 15 * time.Second} })
		var latency atomic.Int64
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go v.watchPulse(ctx, func() { wait.Sleep(ctx, time.Duration(latency.Load())) })
		steady := true
		for _, c := range []struct {
			latency     time.Duration
			otherWrites bool
			changes     int
		}{
			{14 * time.Second, false, 0},
			{50 * time.Second, true, 0},
			{20 * time.Second, false, 1},
			{10 * time.Second, false, 0},
			{time.Millisecond, false, 1},
			{time.Hour, true, 1},
		} {
			latency.Store(int64(c.latency))
			changes := 0
			for range 300 {
				if wait.Sleep(ctx, time.Second); c.otherWrites {
					v.Wrote()
				}
				if v.Steady() != steady {
					steady, changes = !steady, changes+1
				}
			}
			if changes != c.changes {
				t.Fatalf("%+v: the verdict has changed %d times", c, changes)
			}
		}
	})
}

func TestASparseCopyOfTheReserveDoesNotCount(t *testing.T) {
	r := reserve{disks: vfs.OSDisks{}, path: filepath.Join(t.TempDir(), "reserve")}
	if err := errors.Join(os.WriteFile(r.path, nil, 0o600), os.Truncate(r.path, 32*mib)); err != nil {
		t.Fatal(err)
	}
	if size := r.measure(); size > mib {
		t.Errorf("it counts as %d bytes", size)
	}
	if r.complete(vfs.Usage{Total: gib, Usable: gib}); r.measure() != 32*mib && !r.impossible {
		t.Errorf("the completed reserve has %d bytes", r.measure())
	}
}
