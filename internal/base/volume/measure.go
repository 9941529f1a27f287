package volume

import (
	"time"

	"klamm/internal/base/vfs"
)

// This file corrects what the file system reports.

// speculationShare limits the time for measuring speculative space to about one part in so many.
const speculationShare = 50

// speculation is the last sum of vfs.Speculative over the volume's directories.
type speculation struct {
	level level // of the time of the sum
	bytes int64
	took  time.Duration
}

// Guard makes the owner look after the writes and removals in a directory. It must be called before that is used.
func (v *Volume) Guard(dir vfs.Dir) {
	dir.SetGuard(v)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.guarded = append(v.guarded, dir)
}

// measure returns the facts of now. The caller holds mu.
func (v *Volume) measure() Facts {
	f := Facts{Contents: *v.contents.Load(), Refused: v.reserve.refused.Load(), WasFull: v.Status().Full}
	before := v.reserve.size.Load()
	v.readSpace(&f)
	if f.Speculates && Judge(f, v.settings()).Crowded {
		v.addSpeculative(&f)
	}
	f.Reserve = max(before, v.reserve.size.Load()) // bytes that move to or from the reserve must not seem to be gone
	v.hadInodes = v.hadInodes || f.FreeInodes > 0
	switch {
	case f.FreeInodes > 0: // only the file system says that none is left
		f.FreeInodes = max(f.FreeInodes-v.expectedFiles.Load(), 1)
	case !v.hadInodes && !f.Refused: // older releases of ceph-fuse never report a free inode
		f.Inodes = 0
	}
	return f
}

func (v *Volume) readSpace(f *Facts) {
	v.observing.Lock()
	defer v.observing.Unlock()
	f.Usage = v.observeLocked()
	if v.removals.withheld > 0 && Judge(Facts{Usage: f.Usage, Reserve: v.reserve.size.Load()}, v.settings()).Shortfall == 0 {
		v.removals.withheld = 0 // it says nothing about the next time that space is needed
	}
	f.Pending, f.Withheld = v.removals.pending(), v.removals.withheld > 0
}

// addSpeculative counts the space beyond the ends of files as usable. With many files, it estimates between two sums:
// what admitted bytes have not taken from the free space, they have taken from there.
func (v *Volume) addSpeculative(f *Facts) {
	s, now := &v.speculation, level{at: time.Now(), Usage: f.Usage, admitted: v.admitted.Load()}
	change := now.Usable - s.level.Usable
	if now.at.Sub(s.level.at) < speculationShare*s.took && distance(change, 0) < f.Capacity()/1000 {
		f.Speculative = max(s.bytes-change-(now.admitted-s.level.admitted), 0)
		f.Usable += f.Speculative
		return
	}
	for _, dir := range v.guarded {
		f.Speculative += vfs.Speculative(dir)
	}
	v.readSpace(f) // again, because space that is given back during the sum must not be missing in both
	s.level, s.bytes, s.took = now, f.Speculative, time.Since(now.at)
	s.level.Usable = max(now.Usable, f.Usable)
	if f.Total > 0 {
		f.Usable = min(s.level.Usable+f.Speculative, f.Capacity())
	}
}

// ExpectFiles keeps inodes free for n files that will be created later. A negative n ends that. If inodes are scarce,
// it reads them at once, because a single request can begin thousands of logs.
func (v *Volume) ExpectFiles(n int64) {
	expected, r := v.expectedFiles.Add(n), v.reading.Load()
	if n > 0 && r.Inodes > 0 && r.FreeInodes < 2*(expected-r.expectedFiles+inodeFloor) {
		v.Refresh()
	}
}
