package commitlog

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/vfs"
)

// Too many open files is an error that fails neither the log nor its dir, so nothing else would show it.
func TestTasksThatKeepFailingAreReportedUntilTheySucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Bool
		b := newBroker(t, vfs.NewFault(vfs.NewMem(), func(op vfs.Op) error {
			if failing.Load() && (op.Kind == vfs.OpOpen || op.Kind == vfs.OpCreate) {
				return syscall.EMFILE
			}
			return nil
		}))
		b.opts.Log, b.opts.Failures = quiet, &background.Failures{}
		b.opts.RetentionInterval, b.opts.CheckpointInterval, b.cfg.RetentionBytes = time.Minute, time.Minute, 0
		b.open()
		l := b.log("t", 0)
		err := errors.Join(written{}.append(l, "a"), l.flushTo(1))
		if _, errMark := l.SetHighWatermark(1); err != nil || errMark != nil {
			t.Fatal(err, errMark)
		}

		failing.Store(true)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = b.Run(ctx) })
		defer running.Wait()
		defer cancel()
		<-time.After(5 * time.Minute)
		got := b.Failures().Lasting()
		for _, want := range []background.Task{retentionTask.Of("t-0", "t"), recoveryTask.Of(l.Dir(), "")} {
			matches := func(f background.Failure) bool { return f.Task == want && errors.Is(f.Err, syscall.EMFILE) }
			if !slices.ContainsFunc(got, matches) {
				t.Errorf("%s of %s is not among %v", want.Name, want.Object, got)
			}
		}

		failing.Store(false)
		<-time.After(5 * time.Minute)
		if got := b.Failures().Lasting(); got != nil {
			t.Errorf("without the cause: %v", got)
		}
	})
}
