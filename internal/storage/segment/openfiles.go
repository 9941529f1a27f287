package segment

import (
	"cmp"
	"context"
	"maps"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/storage/logfile"
)

// OpenFiles limits the number of open segment files. If there are too many, it closes those that have been unused for
// the longest time, and the next use opens them again. Files in use stay open, so the limit may be exceeded briefly.
type OpenFiles struct {
	max   int          // 0: no limit
	clock atomic.Int64 // counts openings and searches for idle files; files store its value at their last use

	mu      sync.Mutex // guards the fields below; a leaf lock
	open    map[*segmentFile]struct{}
	evicted time.Time // when files were last closed because of the limit
}

// evictShare is the divisor of the limit that yields the number of files to close at once.
const evictShare = 16

// reachedFor is the time after closing files during which the limit counts as reached.
const reachedFor = 30 * time.Second

// FileUse is the number of open segment files.
type FileUse struct {
	Open    int
	Max     int  // 0: no limit
	Reached bool // files were closed recently to open others
}

// NewOpenFiles returns the limit for all segments of a broker. 0 means no limit.
func NewOpenFiles(limit int) *OpenFiles {
	return &OpenFiles{max: limit, open: map[*segmentFile]struct{}{}}
}

// Use returns the present use of segment files.
func (t *OpenFiles) Use() FileUse {
	t.mu.Lock()
	defer t.mu.Unlock()
	return FileUse{Open: len(t.open), Max: t.max, Reached: !t.evicted.IsZero() && time.Since(t.evicted) < reachedFor}
}

// add registers an opened file, and closes others if there are too many. The caller holds the lock of the file's
// segment.
func (t *OpenFiles) add(f *segmentFile) {
	f.used.Store(t.clock.Add(1))
	t.mu.Lock()
	t.open[f] = struct{}{}
	var idle []*segmentFile
	if t.max > 0 && len(t.open) > t.max {
		idle = make([]*segmentFile, 0, len(t.open))
		for other := range t.open {
			idle = append(idle, other)
		}
		t.evicted = time.Now()
	}
	t.mu.Unlock()
	if idle == nil {
		return
	}
	used := make(map[*segmentFile]int64, len(idle)) // a copy, because the values change while the list is sorted
	for _, other := range idle {
		used[other] = other.used.Load()
	}
	slices.SortFunc(idle, func(a, b *segmentFile) int { return cmp.Compare(used[a], used[b]) })
	excess := len(idle) - t.max + t.max/evictShare
	for _, other := range idle {
		if excess <= 0 {
			break
		}
		if other != f && other.suspend() {
			excess--
		}
	}
}

// IdleFileAfter is the least time after which an unused file is closed. It is closed within twice that time.
const IdleFileAfter = 30 * time.Second

// ServeIdle closes the files that are not used any more, until ctx ends.
func (t *OpenFiles) ServeIdle(ctx context.Context) {
	for since := t.clock.Add(1); wait.Sleep(ctx, IdleFileAfter); since = t.clock.Add(1) {
		t.suspendUnusedSince(since)
	}
}

// SuspendIdle closes all files that are not in use.
func (t *OpenFiles) SuspendIdle() { t.suspendUnusedSince(math.MaxInt64) }

// suspendUnusedSince closes the files whose last use was before a value of the clock.
func (t *OpenFiles) suspendUnusedSince(since int64) {
	t.mu.Lock()
	open := slices.Collect(maps.Keys(t.open))
	t.mu.Unlock()
	for _, f := range open {
		if f.used.Load() < since {
			f.suspend()
		}
	}
}

func (t *OpenFiles) remove(f *segmentFile) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, f)
}

// segmentFile is a segment's file that may be closed while it is unused.
type segmentFile struct {
	seg    *Segment
	suffix string
	used   atomic.Int64

	mu     sync.RWMutex // held for reading while f is in use; taken after the segment's lock
	f      vfs.File     // nil while suspended
	closed bool
}

// suspend closes the file until its next use, unless it is in use now.
func (h *segmentFile) suspend() bool {
	files := &h.seg.files
	if !files.TryLock() {
		return false
	}
	defer files.Unlock()
	if files.users > 0 || files.dropped || !h.mu.TryLock() {
		return false
	}
	defer h.mu.Unlock()
	if h.f == nil {
		return false
	}
	if w := &h.seg.written; h.suffix == logfile.LogSuffix {
		w.unwatched.Store(w.issued.Load())
	}
	_ = h.f.Close() // checkUnwatched finds a write that fails
	h.f = nil
	h.seg.env.OpenFiles.remove(h)
	return true
}

// resumeLocked opens the file again if necessary. The caller holds the segment's lock, which keeps the file open.
func (h *segmentFile) resumeLocked() error {
	h.mu.RLock() // a running sync must not block callers
	open := h.f != nil
	h.mu.RUnlock()
	if open {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return os.ErrClosed
	}
	if h.f != nil {
		return nil
	}
	f, err := h.seg.env.FS.OpenFile(h.seg.Path(h.suffix), os.O_RDWR, 0)
	if err != nil {
		return h.seg.openErrorLocked(err)
	}
	h.f = f
	h.seg.env.OpenFiles.add(h)
	return nil
}

// begin returns the open file, which stays open until end. The caller must not hold the segment's lock, unless the file
// is known to be open.
func (h *segmentFile) begin() (vfs.File, error) {
	h.used.Store(h.seg.env.OpenFiles.clock.Load())
	return h.open()
}

func (h *segmentFile) open() (vfs.File, error) {
	for {
		h.mu.RLock()
		if h.f != nil {
			return h.f, nil
		}
		h.mu.RUnlock()
		h.seg.files.Lock()
		err := h.resumeLocked()
		h.seg.files.Unlock()
		if err != nil {
			return nil, err
		}
	}
}

func (h *segmentFile) end() { h.mu.RUnlock() }

// ReadAt reads from a position.
func (h *segmentFile) ReadAt(b []byte, off int64) (int, error) {
	f, err := h.begin()
	if err != nil {
		return 0, err
	}
	defer h.end()
	return f.ReadAt(b, off)
}

// WriteAt writes at a position.
func (h *segmentFile) WriteAt(b []byte, off int64) (int, error) {
	f, err := h.begin()
	if err != nil {
		return 0, err
	}
	defer h.end()
	return f.WriteAt(b, off)
}

// Sync makes the contents durable.
func (h *segmentFile) Sync() error {
	f, err := h.begin()
	if err != nil {
		return err
	}
	defer h.end()
	return vfs.SyncData(f)
}

// awaitWriteBack is vfs.AwaitWriteBack. It does not count as a use of the file.
func (h *segmentFile) awaitWriteBack() error {
	f, err := h.open()
	if err != nil {
		return err
	}
	defer h.end()
	return vfs.AwaitWriteBack(f)
}

// Truncate changes the size of the file.
func (h *segmentFile) Truncate(size int64) error {
	f, err := h.begin()
	if err != nil {
		return err
	}
	defer h.end()
	return f.Truncate(size)
}

// Size returns the size of the file.
func (h *segmentFile) Size() (int64, error) {
	f, err := h.begin()
	if err != nil {
		return 0, err
	}
	defer h.end()
	return f.Size()
}

// Close closes the file permanently.
func (h *segmentFile) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	if h.f == nil {
		return nil
	}
	f := h.f
	h.f = nil
	h.seg.env.OpenFiles.remove(h)
	return f.Close()
}

// held returns the underlying file. The caller has acquired the segment, which keeps the file open until the release.
func (h *segmentFile) held() (vfs.File, error) {
	f, err := h.begin()
	if err != nil {
		return nil, err
	}
	h.end()
	return f, nil
}

// outOfFilesRetries limits the attempts after closing idle files. New connections can take the free descriptors first.
const outOfFilesRetries = 3

// WithFreeFiles calls work, and again after closing idle files if there are too many open ones.
func (t *OpenFiles) WithFreeFiles(work func() error) error {
	err := work()
	for try := 0; vfs.OutOfFiles(err) && try < outOfFilesRetries; try++ {
		t.SuspendIdle()
		err = work()
	}
	return err
}
