package segment

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"os"
	"sort"
	"sync"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

// indexEntry is one entry: offset index {relative offset, position}, time index {timestamp, relative offset}.
type indexEntry struct {
	key int64
	val int32
}

// TailEntries is the number of new entries that are held in memory before they are written to the file. Recovery
// rebuilds those that a crash loses: it starts at the recovery point, and the indexes of a segment are durable before
// the recovery point passes it.
const TailEntries = 512

// searchBlock is the number of entries that a search reads at once when the range is that small.
const searchBlock = 256

// index is one of the two sparse indexes of a segment. Only the segment's writer may append, truncate and
// save. Any goroutine may look up entries.
type index struct {
	width int    // bytes per entry: 8 or 12
	name  string // file suffix
	seg   *Segment
	// outdated is set if the file has other bytes than the stored entries. Only the segment's writer uses it.
	outdated bool

	mu     sync.Mutex   // guards the fields below; not held during IO
	stored int          // entries in the file
	tail   []indexEntry // entries after the stored ones
	final  indexEntry   // the last entry, if there is any
	window indexWindow
}

func (x *index) put(b []byte, e indexEntry) { logfile.PutIndexEntry(b, x.width, e.key, e.val) }

func (x *index) get(b []byte) (e indexEntry) {
	e.key, e.val = logfile.IndexEntry(b, x.width)
	return e
}

// encode returns the entries as bytes.
func (x *index) encode(entries []indexEntry) []byte {
	b := make([]byte, len(entries)*x.width)
	for i, e := range entries {
		x.put(b[i*x.width:], e)
	}
	return b
}

// count returns the number of entries.
func (x *index) count() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.stored + len(x.tail)
}

// full reports whether the index has no room for another entry. The time index reserves one entry for
// the roll (Kafka: TimeIndex).
func (x *index) full(maxBytes int) bool {
	limit := maxBytes / x.width
	if x.width == logfile.TimeEntryWidth {
		limit--
	}
	return x.count() >= limit
}

// last returns the last entry.
func (x *index) last() (indexEntry, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.final, x.stored+len(x.tail) > 0
}

// append adds an entry. It writes the tail to the file if that has become long. If there are too many open files, the
// next append tries again: the entry's batch is in the segment already.
func (x *index) append(e indexEntry) error {
	x.mu.Lock()
	x.tail = append(x.tail, e)
	x.final = e
	n := len(x.tail)
	x.mu.Unlock()
	if n >= TailEntries {
		if err := x.spill(); !vfs.OutOfFiles(err) {
			return err
		}
	}
	return nil
}

// spill writes the tail to the file, and creates the file if necessary. Only the segment's writer changes tail
// and stored, so the method may read them without mu.
func (x *index) spill() error {
	if len(x.tail) == 0 && !x.outdated && x.seg.has(x.name) {
		return nil
	}
	b := x.encode(x.tail)
	err := x.seg.briefly(x.name, true, func(f vfs.File) error {
		end := int64(x.stored * x.width)
		if _, err := f.WriteAt(b, end); err != nil || !x.outdated {
			return err
		}
		return cutTo(f, end+int64(len(b)))
	})
	if err == nil {
		x.outdated = false
	}
	if err != nil || len(b) == 0 {
		return err
	}
	x.mu.Lock()
	x.stored += len(x.tail)
	x.tail = x.tail[:0]
	x.mu.Unlock()
	return nil
}

// cutTo shortens a file that is longer than size. Cutting a file before it is rewritten would be much slower: ext4 then
// starts to write it to the disk when it is closed (auto_da_alloc).
func cutTo(f vfs.File, size int64) error {
	have, err := f.Size()
	if err != nil || have <= size {
		return err
	}
	return f.Truncate(size)
}

// seal writes the tail to the file, creates the file if necessary, and frees the tail's memory.
func (x *index) seal() error {
	if err := x.spill(); err != nil {
		return err
	}
	x.mu.Lock()
	x.tail = nil
	x.mu.Unlock()
	return nil
}

// indexView is the state of an index during one lookup. It borrows its buffer from a pool, so that lookups do not
// allocate.
type indexView struct {
	x      *index
	stored int
	drops  int // of the window
	f      vfs.File
	own    bool // only this view uses f, and closes it
	buf    *[headerChunk]byte
}

func (x *index) view() indexView {
	x.mu.Lock()
	defer x.mu.Unlock()
	return indexView{x: x, stored: x.stored, drops: x.window.drops, buf: headerChunks.Get().(*[headerChunk]byte)}
}

// ownView returns a view that leaves no file open, because truncations read the indexes of thousands of logs that no
// client reads.
func (x *index) ownView() indexView {
	v := x.view()
	v.own = true
	return v
}

func (v *indexView) close() {
	if v.own && v.f != nil {
		_ = v.f.Close() // opened for reading
	}
	headerChunks.Put(v.buf)
}

func (v *indexView) open() (vfs.File, error) {
	if v.own {
		return v.x.seg.env.FS.OpenFile(v.x.seg.Path(v.x.name), os.O_RDONLY, 0)
	}
	return v.x.seg.file(v.x.name, false)
}

// entry reads entry i.
func (v *indexView) entry(i int) (indexEntry, error) {
	if i >= v.stored {
		if e, ok := v.inMemory(i); ok {
			return e, nil
		}
	}
	b := v.buf[:v.x.width]
	if err := v.read(b, i); err != nil {
		return indexEntry{}, err
	}
	return v.x.get(b), nil
}

// inMemory returns an entry of the tail, unless the tail was written to the file in the meantime.
func (v *indexView) inMemory(i int) (indexEntry, bool) {
	x := v.x
	x.mu.Lock()
	defer x.mu.Unlock()
	v.stored = x.stored
	switch j := i - x.stored; {
	case j < 0:
		return indexEntry{}, false
	case j < len(x.tail):
		return x.tail[j], true
	}
	return indexEntry{math.MaxInt64, math.MaxInt32}, true // truncated in the meantime: return an entry beyond any target
}

func (v *indexView) read(b []byte, from int) error {
	if v.f == nil {
		f, err := v.open()
		if err != nil {
			return err
		}
		v.f = f
	}
	n, err := v.f.ReadAt(b, int64(from*v.x.width))
	if n == len(b) || err == io.EOF {
		clear(b[n:]) // truncated in the meantime
		return nil
	}
	return err
}

// search returns the number of entries that are not after the target. notAfter must return true for exactly those. The
// caller has acquired the segment.
func (v *indexView) search(notAfter func(indexEntry) bool) (int, error) {
	x := v.x
	x.mu.Lock()
	v.stored = x.stored
	if len(x.tail) > 0 && notAfter(x.tail[0]) { // the common case: near the end
		n := sort.Search(len(x.tail), func(i int) bool { return !notAfter(x.tail[i]) })
		x.mu.Unlock()
		return v.stored + n, nil
	}
	x.mu.Unlock()
	lo, hi := 0, v.stored
	for hi-lo > searchBlock {
		mid := int(uint(lo+hi) >> 1)
		e, err := v.entry(mid)
		if err != nil {
			return 0, err
		}
		if notAfter(e) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	if lo == hi {
		return lo, nil
	}
	b := v.buf[:(hi-lo)*x.width]
	if err := v.read(b, lo); err != nil {
		return 0, err
	}
	for ; lo < hi && notAfter(x.get(b)); lo++ {
		b = b[x.width:]
	}
	return lo, nil
}

// floor returns the last entry whose key is at most key. ok is false if there is none.
func (x *index) floor(key int64) (e indexEntry, ok bool, err error) {
	if e, ok := x.floorInWindow(key); ok {
		return e, true, nil
	}
	v := x.view()
	defer v.close()
	n, err := v.search(func(e indexEntry) bool { return e.key <= key })
	if err != nil || n == 0 {
		return indexEntry{}, false, err
	}
	if n < v.stored {
		e, err = v.moveWindow(n - 1)
	} else {
		e, err = v.entry(n - 1)
	}
	return e, err == nil && e.key <= key, err
}

// ceilVal returns the first entry whose value is at least val. ok is false if there is none.
func (x *index) ceilVal(val int32) (e indexEntry, ok bool, err error) {
	v := x.view()
	defer v.close()
	n, err := v.search(func(e indexEntry) bool { return e.val < val })
	if err != nil || n == x.count() {
		return indexEntry{}, false, err
	}
	e, err = v.entry(n)
	return e, err == nil, err
}

// truncate keeps the first n entries.
func (x *index) truncate(n int) error {
	if n >= x.count() {
		return nil
	}
	var final indexEntry
	if n > 0 {
		v := x.ownView()
		defer v.close()
		e, err := v.entry(n - 1)
		if err != nil {
			return err
		}
		final = e
	}
	cut := n < x.stored
	x.mu.Lock()
	if cut {
		x.stored, x.tail = n, x.tail[:0]
	} else {
		x.tail = x.tail[:n-x.stored]
	}
	x.final = final
	x.window.drop()
	x.mu.Unlock()
	if !cut {
		return nil
	}
	x.outdated = true
	err := x.seg.briefly(x.name, true, func(f vfs.File) error { return f.Truncate(int64(n * x.width)) })
	x.outdated = err != nil
	return err
}

// truncateBelow removes entries for offsets at or after the given relative offset (Kafka: truncateTo).
func (x *index) truncateBelow(rel int64) error {
	keep := func(e indexEntry) bool { return e.key < rel }
	if x.width == logfile.TimeEntryWidth {
		keep = func(e indexEntry) bool { return int64(e.val) < rel }
	}
	v := x.ownView()
	defer v.close()
	n, err := v.search(keep)
	if err != nil {
		return err
	}
	return x.truncate(n)
}

// load adopts a file of the given size. After an error the index is corrupt or unreadable, and has to be rebuilt.
func (x *index) load(size int64) error {
	name := x.seg.Path(x.name)
	if size%int64(x.width) != 0 {
		return fmt.Errorf("index %s: %d bytes are no multiple of %d", name, size, x.width)
	}
	x.stored = int(size) / x.width
	if size == 0 {
		return nil
	}
	v := x.ownView()
	defer v.close()
	first, err := v.entry(0)
	if err != nil {
		return err
	}
	if x.final, err = v.entry(x.stored - 1); err != nil {
		return err
	}
	follows := x.stored == 1 || x.final.key > first.key // false for zeros, which Kafka or a damaged disk may leave
	if x.width == logfile.TimeEntryWidth && x.final == (indexEntry{}) {
		follows = false
	}
	if !follows || x.final.val < 0 || first.val < 0 {
		return fmt.Errorf("index %s: the last entry %v does not follow the first %v", name, x.final, first)
	}
	return nil
}

// reset empties the index in memory. The file does not change until rebuilt is called.
func (x *index) reset() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.stored, x.tail, x.final = 0, nil, indexEntry{}
	x.window.drop()
}

// rebuilt compares the file with the entries that recovery has added since reset. size is the size of the file at that
// time. If the file already has the same entries, they need no memory. Otherwise the file stays outdated until spill:
// a start after a crash must not wait until thousands of files are rewritten. Nothing reads it before. The next start
// only trusts the index of a segment that was sealed since, which includes spill.
func (x *index) rebuilt(size int64) error {
	if size <= int64(x.stored*x.width) {
		return nil
	}
	x.outdated = true
	want := x.encode(x.tail)
	if x.stored > 0 || size != int64(len(want)) {
		return nil
	}
	return x.seg.briefly(x.name, false, func(f vfs.File) error {
		have := make([]byte, size)
		if _, err := f.ReadAt(have, 0); err != nil && err != io.EOF {
			return err
		}
		if !bytes.Equal(have, want) {
			return nil
		}
		x.outdated = false
		x.mu.Lock()
		defer x.mu.Unlock()
		x.stored, x.tail = len(x.tail), nil
		return nil
	})
}
