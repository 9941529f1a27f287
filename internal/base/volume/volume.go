// Package volume has the owner of each file system that a broker writes to. The owner knows the free space, admits
// writes by their priority, keeps a reserve for the writes that must not fail, and notices when the disk hangs.
// docs/internals/volumes.md has the reasons.
package volume

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
)

const (
	// readEvery is the time between two readings of the free space. In between, the owner counts what it admits.
	readEvery = 500 * time.Millisecond
	// readPause limits the rate of readings that writers ask for.
	readPause = 20 * time.Millisecond
)

// Volume is the owner of one file system. It is safe for concurrent use.
type Volume struct {
	device   vfs.Device
	usage    func() (vfs.Usage, error)
	settings func() Settings
	log      *slog.Logger
	wake     wait.Signal // asks for a reading
	reserve  reserve
	pulse    pulse
	settling settling

	admitted      atomic.Int64 // bytes since the start
	expectedFiles atomic.Int64 // see ExpectFiles
	reading       atomic.Pointer[reading]
	contents      atomic.Pointer[Contents]
	dirs          atomic.Pointer[[]string]

	mu          sync.Mutex // held during a reading
	trend       trend
	pace        pace
	trendFrom   time.Time // zero without background work
	guarded     []vfs.FS
	speculation speculation
	hadInodes   bool // a reading has shown a free inode

	observing sync.Mutex // guards removals; held while the file system is asked, and taken after mu
	removals  removals
}

// reading is the state of a volume when it had admitted some bytes.
type reading struct {
	Status
	admitted, expectedFiles int64
}

// Status describes a volume.
type Status struct {
	Facts
	Verdict
	// FullIn is the time until the volume is full at the rate of the last minutes; 0 if it is full or does not fill.
	FullIn time.Duration
	// Sustained is set if that rate has lasted for long enough to include the work of retention.
	Sustained bool
}

// New returns an owner without a reserve and without background work. Only Refresh updates it. settings may be nil.
func New(dir string, usage func() (vfs.Usage, error), settings func() Settings) *Volume {
	if settings == nil {
		settings = func() Settings { return Settings{Floor: -1, TrashPercent: 100} }
	}
	v := &Volume{usage: usage, settings: settings, log: slog.New(slog.DiscardHandler), wake: wait.NewSignal()}
	v.reserve.disks = vfs.OSDisks{}
	v.dirs.Store(&[]string{dir})
	v.contents.Store(&Contents{})
	v.reading.Store(&reading{Status: Status{Facts: Facts{Usage: unknown}, Verdict: Judge(Facts{}, Settings{})}})
	return v
}

var unknown = vfs.Usage{Total: -1, Usable: -1}

// Name returns the first of the broker's directories on the volume.
func (v *Volume) Name() string { return (*v.dirs.Load())[0] }

// Device identifies the volume on its machine.
func (v *Volume) Device() vfs.Device { return v.device }

// Dirs returns the broker's directories on the volume.
func (v *Volume) Dirs() []string { return slices.Clone(*v.dirs.Load()) }

// Status returns the last reading. It never waits for the disk.
func (v *Volume) Status() Status { return v.reading.Load().Status }

// Settings returns the present settings.
func (v *Volume) Settings() Settings { return v.settings() }

// SetContents tells the owner what the broker has on the volume.
func (v *Volume) SetContents(c Contents) { v.contents.Store(&c) }

// HasRoom reports whether the volume admits writes of a class now.
func (v *Volume) HasRoom(c Class) bool {
	r := v.reading.Load()
	return v.admitted.Load()-r.admitted < r.Room[c]
}

// Admit reports whether n bytes may be written, and then counts them. It makes no system call.
func (v *Volume) Admit(c Class, n int) bool {
	r := v.reading.Load()
	if r.Room[c] == 0 {
		return false
	}
	after := v.admitted.Add(int64(n)) - r.admitted
	if after > r.Room[c]/2 {
		v.wake.Set()
	}
	// The last write may cross the limit. Otherwise a volume would refuse large batches, and never count as full.
	if after-int64(n) < r.Room[c] && after <= r.Room[Internal] {
		return true
	}
	v.admitted.Add(-int64(n))
	return false
}

// FileMax returns the size that a file should not exceed, so that the volume can be freed in steps.
func (v *Volume) FileMax() int64 {
	if r := v.reading.Load(); r.Total > 0 {
		return max(r.Capacity()/32, mib)
	}
	return Unlimited
}

// Refresh reads the free space now.
func (v *Volume) Refresh() Status {
	v.mu.Lock()
	defer v.mu.Unlock()
	r, was := &reading{admitted: v.admitted.Load(), expectedFiles: v.expectedFiles.Load()}, v.Status()
	r.Facts = v.measure()
	r.Written = v.pace.add(time.Now(), r.admitted)
	r.Verdict = Judge(r.Facts, v.settings())
	if r.Total > 0 && !v.trendFrom.IsZero() && time.Now().After(v.trendFrom) {
		r.FullIn, r.Sustained = v.trend.add(time.Now(), r.Available()-r.Speculative, r.Room[Produce])
	}
	v.reading.Store(r)
	switch {
	case r.Full && !was.Full:
		v.log.Error("a disk is full, so it takes no new records. Delete topics or records, shorten a retention, or add "+
			"space; no restart is needed", "dir", v.Name(), "free_mb", r.Usable/mib, "floor_mb", r.Floor/mib,
			"free_inodes", r.FreeInodes)
	case was.Full && !r.Full:
		v.log.Info("a disk has space again, and takes new records", "dir", v.Name(), "free_mb", r.Usable/mib)
	}
	if r.Withheld && !was.Withheld {
		v.log.Warn("a purge has freed no space, so the rest of the trash stays. Remove the disk's snapshots, or add space",
			"dir", v.Name())
	}
	return r.Status
}

// watchSpace reads the free space and completes the reserve, until ctx ends.
func (v *Volume) watchSpace(ctx context.Context) {
	v.mu.Lock()
	v.trendFrom = time.Now().Add(trendStep) // the files of a start are no rate, also those of other brokers
	v.mu.Unlock()
	for {
		v.settle(Produce)
		v.reserve.complete(v.Refresh().reported())
		if !wait.Sleep(ctx, readPause) {
			return
		}
		v.wake.Wait(ctx, readEvery)
	}
}
