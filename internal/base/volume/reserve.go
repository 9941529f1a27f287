package volume

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/vfs"
)

const (
	// block is the part of the reserve file that always stays, because probes write to it.
	block = 4096
	// loanMin is the least that a write gets. It is small, because a program that keeps writing takes what is left.
	loanMin = 64 << 10
	// spacePoll is the pause of a write that waits for space.
	spacePoll = 100 * time.Millisecond
)

// reserve is a file that holds space for the time when another program has taken the last byte.
type reserve struct {
	disks   vfs.Disks
	path    string // "" for none
	size    atomic.Int64
	refused atomic.Bool  // see Facts.Refused
	waits   atomic.Bool  // writes may wait for space
	waiting atomic.Int32 // the number of writes that do so now

	mu         sync.Mutex // held while the size changes
	impossible bool       // the file system cannot hold space
}

// open opens the file. Nothing keeps it open, so that a failed disk can be unmounted.
func (r *reserve) open(flag int) (vfs.Reserve, error) { return r.disks.OpenReserve(r.path, flag) }

// measure reads the size, because a person may have removed the file, or copied it without its blocks.
func (r *reserve) measure() int64 {
	size := r.disks.Allocated(r.path)
	r.size.Store(size)
	return size
}

// complete gives the file its full size, if that leaves some space.
func (r *reserve) complete(u vfs.Usage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	size, want := r.measure(), reserveSize(u)
	if size >= want || r.impossible || u.Total <= 0 {
		r.refused.Store(false)
		return
	}
	if u.Usable < want-size+want/4 {
		return
	}
	f, err := r.open(os.O_CREATE)
	if err == nil {
		r.size.Store(want)
		if err = f.Allocate(want); err == nil {
			size = want
		}
		_ = errors.Join(f.Truncate(size), f.Close()) // measure shows the result
		r.impossible = r.measure() < want && (err == nil || errors.Is(err, errors.ErrUnsupported))
	}
	if !vfs.IsFull(err) {
		r.refused.Store(false)
	}
}

// release frees up to n bytes, and reports whether there were any.
func (r *reserve) release(n int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	size := r.measure()
	if size <= block {
		return false
	}
	f, err := r.open(0)
	if err != nil {
		return false
	}
	_ = errors.Join(f.Truncate(max(size-n, block)&^(block-1)), f.Close()) // measure shows the result
	return r.measure() < size
}

// Ensure frees as much of the reserve as is needed for n free bytes. It is for writers that cannot repeat a write.
func (v *Volume) Ensure(n int64) {
	u := v.Refresh().reported()
	if u.Total <= 0 || u.Usable >= n {
		return
	}
	size := func() int64 { return max(min(n-u.Usable, v.reserve.measure()-block), 0) }
	_ = v.Remove(size, func() error { v.reserve.release(n - u.Usable); return nil })
	v.Refresh()
}

// Retry implements vfs.Guard. The write gets space from the reserve. If that is used up, it waits like one on a disk
// that hangs. So no caller has to undo half of its work.
func (v *Volume) Retry(n int, write func() error) error {
	r := &v.reserve
	r.refused.Store(true)
	lacksInodes := func(s Status) bool { return s.Inodes > 0 && s.FreeInodes == 0 }
	for !lacksInodes(v.Refresh()) && r.release(int64(n)+loanMin) {
		if err := write(); !vfs.IsFull(err) {
			return err
		}
	}
	if r.waiting.Add(1) == 1 && r.waits.Load() {
		v.log.Error("a disk has no space or no inodes left, so writes wait. Stop the program that fills it, and remove "+
			"some of its files", "dir", v.Name())
	}
	defer r.waiting.Add(-1)
	for {
		if err := write(); !vfs.IsFull(err) || !r.waits.Load() {
			return err
		}
		r.refused.Store(true)
		time.Sleep(spacePoll)
	}
}
