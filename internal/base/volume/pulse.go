package volume

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
)

const (
	// probesPerTimeout is the number of probes in the time of Settings.HangTimeout.
	probesPerTimeout = 5
	// stallTick is the unit in which a probe's time is counted. A pause of the whole process counts as one tick.
	stallTick = 100 * time.Millisecond
	// cacheFactor extends the timeout while other writes complete. The disk may only be slow then, but the page cache
	// also takes writes for a disk that hangs.
	cacheFactor = 4
)

// pulse is the knowledge of whether writes complete.
type pulse struct {
	wrote atomic.Bool  // a write has completed since the last tick
	hangs atomic.Bool  // a probe is overdue
	owed  atomic.Int32 // the number of quick probes that must follow a hang
}

// Wrote implements vfs.Guard.
func (v *Volume) Wrote() {
	if !v.pulse.wrote.Load() { // writers must not change the same memory all the time
		v.pulse.wrote.Store(true)
	}
}

// Hangs reports whether the volume has completed no write for Settings.HangTimeout.
func (v *Volume) Hangs() bool { return v.pulse.hangs.Load() }

// Steady reports whether the volume has never hung, or has been quick for Settings.HangTimeout since.
func (v *Volume) Steady() bool { return v.pulse.owed.Load() == 0 }

// probe writes a block to the disk. It needs no space. An error is a response, too: failed disks are not its concern.
func (v *Volume) probe() {
	for v.reserve.waiting.Load() > 0 {
		time.Sleep(spacePoll)
	}
	v.syncBlock(os.O_CREATE)
}

// FlushCache makes the disk empty its own cache, if the volume has a reserve file. It ignores errors.
func (v *Volume) FlushCache() {
	if v.reserve.size.Load() > 0 {
		v.syncBlock(0)
	}
}

// syncBlock writes and syncs the first block of the reserve file.
func (v *Volume) syncBlock(flag int) {
	if f, err := v.reserve.open(flag); err == nil {
		_, err = f.WriteAt(make([]byte, block), 0)
		_ = errors.Join(err, vfs.SyncData(f), f.Close())
	}
}

// watchPulse runs one probe after the other until ctx ends.
func (v *Volume) watchPulse(ctx context.Context, probe func()) {
	for ctx.Err() == nil {
		timeout := v.settings().HangTimeout
		if timeout <= 0 {
			v.pulse.owed.Store(0)
			wait.Sleep(ctx, time.Second)
			continue
		}
		interval := timeout / probesPerTimeout
		if !wait.Sleep(ctx, min(max(interval, stallTick), time.Minute)) {
			return
		}
		switch took := v.await(ctx, probe, timeout); {
		case v.Steady():
		case took > timeout/2:
			v.pulse.owed.Store(probesPerTimeout)
		default:
			v.pulse.owed.Add(-1)
		}
	}
}

// await runs a probe, and returns its duration. The volume hangs while the probe is overdue.
func (v *Volume) await(ctx context.Context, probe func(), timeout time.Duration) (took time.Duration) {
	done := make(chan struct{})
	go func() { defer close(done); probe() }()
	for silent := time.Duration(0); ctx.Err() == nil || took < time.Second; {
		select {
		case <-done:
			if v.pulse.hangs.Swap(false) {
				v.log.Info("a disk completes writes again", "dir", v.Name(), "after", took)
			}
			return took
		case <-time.After(stallTick):
		}
		took, silent = took+stallTick, silent+stallTick
		if v.pulse.wrote.Swap(false) {
			silent = 0
		}
		if !v.Hangs() && (silent >= timeout || took/cacheFactor >= timeout) {
			v.pulse.owed.Store(probesPerTimeout)
			v.pulse.hangs.Store(true)
			v.log.Error("a disk hangs: it completes no write. Check the device and the kernel's log", "dir", v.Name(),
				"for", took)
		}
	}
	return took
}
