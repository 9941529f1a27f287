package volume

import (
	"context"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
)

const (
	// The time within which the space of a removed file shows as free. Btrfs commits every 30 seconds. Other file
	// systems only wait for the file's last reader, or for a worker of the kernel.
	showsSoon = 2 * time.Second
	showsLate = time.Minute
	// purgeMin is the least size of purges whose effect can be told from noise.
	purgeMin = mib
)

// removals compares what the broker has removed with what has become free. It reads no clock and no disk.
type removals struct {
	last    level
	waiting []batch // the oldest first
	// withheld is the size of purges that have freed nothing, and lowest is the least free space since then.
	withheld, lowest int64
}

// level is a volume's free space at one time.
type level struct {
	at time.Time
	vfs.Usage
	admitted int64 // see Volume.admitted
	risen    int64 // the sum of all rises of the free space
}

// batch has the removals of a short time.
type batch struct {
	before         level
	bytes, pending int64
	isPurge        bool
}

func (b *batch) patience() time.Duration {
	if b.before.FreesLate {
		return showsLate
	}
	return showsSoon
}

// wasInVain reports whether a purge has freed nothing. Compressed files free only a part of their size, and writes can
// hide a rise. A file system that frees at once has only lost the space to another program.
func (b *batch) wasInVain(now level) bool {
	gained := now.Usable - b.before.Usable + now.admitted - b.before.admitted
	return b.isPurge && now.FreesLate && b.bytes >= purgeMin && now.risen-b.before.risen < b.bytes/16 && gained < b.bytes/2
}

// add notes bytes that are removed just after the last observe.
func (r *removals) add(bytes int64) {
	if b := r.newest(); b == nil || r.last.at.Sub(b.before.at) > b.patience()/4 {
		r.waiting = append(r.waiting, batch{before: r.last})
	}
	r.newest().bytes += bytes
	r.newest().pending += bytes
}

// takeBack undoes an add.
func (r *removals) takeBack(bytes int64) {
	if b := r.newest(); b != nil {
		b.bytes, b.pending = max(b.bytes-bytes, 0), max(b.pending-bytes, 0)
	}
}

func (r *removals) newest() *batch {
	if len(r.waiting) == 0 {
		return nil
	}
	return &r.waiting[len(r.waiting)-1]
}

// observe takes each rise of the free space for that of removed files. Writes may hide a part of it, which then stays
// pending until its time is over. That delays a purge, while the opposite error would cause one.
func (r *removals) observe(now level) {
	rise := max(now.Usable-r.last.Usable, 0)
	now.risen = r.last.risen + rise
	r.last = now
	for i := range r.waiting {
		shown := min(rise, r.waiting[i].pending)
		r.waiting[i].pending, rise = r.waiting[i].pending-shown, rise-shown
	}
	for len(r.waiting) > 0 && now.at.Sub(r.waiting[0].before.at) >= r.waiting[0].patience() {
		if b := r.waiting[0]; b.wasInVain(now) {
			r.withheld, r.lowest = b.bytes, now.Usable
		}
		r.waiting = r.waiting[1:]
	}
	r.lowest = min(r.lowest, now.Usable)
	if now.Usable-r.lowest >= r.withheld/4 {
		r.withheld = 0
	}
}

func (r *removals) pending() (bytes int64) {
	for _, b := range r.waiting {
		bytes += b.pending
	}
	return bytes
}

// observeLocked asks the file system for its space. The caller holds observing.
func (v *Volume) observeLocked() vfs.Usage {
	u, err := v.usage()
	if err != nil {
		return unknown // a write shows whether the volume has failed
	}
	v.removals.observe(level{at: time.Now(), Usage: u, admitted: v.admitted.Load()})
	return u
}

// Remove implements vfs.Guard. It looks at the free space just before and after, so that few writes hide the rise.
func (v *Volume) Remove(size func() int64, remove func() error) error {
	if s := v.Status(); !s.Crowded && !s.FreesLate {
		return remove()
	}
	bytes := size()
	if bytes == 0 {
		return remove()
	}
	v.observing.Lock()
	v.observeLocked()
	v.removals.add(bytes)
	v.observing.Unlock()

	err := remove()

	v.observing.Lock()
	defer v.observing.Unlock()
	if err != nil {
		v.removals.takeBack(bytes)
	}
	v.observeLocked()
	return err
}

// NotePurge says that the last removals were of deleted topics or hidden records. If they free nothing, the rest of the
// trash stays.
func (v *Volume) NotePurge() {
	v.observing.Lock()
	defer v.observing.Unlock()
	if b := v.removals.newest(); b != nil {
		b.isPurge = true
	}
}

// AwaitFree reports whether n bytes are free, or the size is unknown. It waits while removed files may yet free them.
func (v *Volume) AwaitFree(ctx context.Context, n int64) bool {
	for {
		switch s := v.Refresh(); {
		case s.Total <= 0, s.Usable >= n:
			return true
		case s.Usable+s.Pending < n, !wait.Sleep(ctx, spacePoll):
			return false
		}
	}
}
