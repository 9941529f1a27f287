// Package journal makes small appends to many segments durable with one sync. It copies their bytes into one file of
// the log dir, from which a start after a power cut writes them back. Nothing else reads them.
//
// The package knows files, positions and bytes, but no logs. docs/internals/journal.md has the design.
package journal

import (
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
)

const (
	// DefaultFileMax is the size from which a file takes no further round.
	DefaultFileMax = 64 << 20
	// roundMax is the size from which a round takes no further entry. It limits the buffer.
	roundMax = 2 << 20
	// A sync that finds its blocks written before needs no commit of the file system's own journal. So a file grows in
	// steps of zeros, which double from growthMin to growthMax.
	growthMin, growthMax = 32 << 10, 256 << 10
)

// ErrNoRoom is returned by a round that was not written, because the journal or its volume is full, or because there
// are too many open files. That is no failure: the owners sync their segments themselves.
var ErrNoRoom = errors.New("the journal has no room")

// Owner is the log of some entries.
type Owner interface {
	// Sync makes the bytes of its entries durable in their segments. It must not wait for a round or a checkpoint.
	Sync() error
}

// Options configure a Journal.
type Options struct {
	FS vfs.FS // of the log dir, without a journal of an earlier start
	// Start is the random name of this start of the log dir.
	Start   string
	FileMax int64
	// Admit reports whether the journal may take n more bytes of its volume.
	Admit func(n int) bool
	// Full is called when a Checkpoint is needed. It must not block.
	Full func()
}

// Journal is the journal of one log dir. It is safe for concurrent use.
//
// It has no file before its first round, and at most two afterwards: the current one, and either the previous one,
// whose owners are being synced, or a spare one. Each has a generation in its name and in its rounds.
type Journal struct {
	o   Options
	key uint64
	// direct is o.FS without the wait for space, in which a round would hold up the deletions that free some.
	direct vfs.FS

	rounds atomic.Uint64 // that have begun

	checkpointing sync.Mutex // guards erased, and is held during a checkpoint; taken before mu
	erased        Mark       // no file has bytes up to it

	mu                sync.Mutex // guards the fields below, and is held during a round
	current, previous *file      // may be nil
	spare             *file      // may be nil; it has logfile.JournalSpare as its name
	generation        uint32     // of the latest file
	committed         uint32     // the number of the last round that is durable
	round             Round
	err               error // of a write or a sync, which no later one can take back
}

// file is one generation of the journal.
type file struct {
	vfs.File
	generation uint32
	end        int64 // of its rounds
	size       int64
	owners     map[Owner]struct{} // of the entries that are not retired
}

func (f *file) name() string { return logfile.JournalName(f.generation) }

// New returns an empty journal, and touches no file.
func New(o Options) *Journal {
	j := &Journal{o: o, key: keyOf(o.Start), direct: vfs.Unguarded(o.FS)}
	j.round.j = j
	return j
}

// Round collects entries that become durable together: a replay finds all of them, or none.
type Round struct {
	j       *Journal
	buf     []byte
	added   []Owner
	retired []Owner
}

// Begin returns the next round, after the one before has ended. The caller must call Commit.
func (j *Journal) Begin() *Round {
	j.mu.Lock()
	j.rounds.Add(1)
	r := &j.round
	r.buf = append(r.buf[:0], make([]byte, roundHeaderSize)...)
	return r
}

// IsFull reports whether further entries should wait for the next round.
func (r *Round) IsFull() bool { return len(r.buf) >= roundMax }

// Add adds an entry, and reads its bytes from the segment. After an error the round is unchanged.
func (r *Round) Add(o Owner, e Entry, segment io.ReaderAt) error {
	b := slices.Grow(e.appendTo(r.buf), e.Size)
	if _, err := segment.ReadAt(b[len(b):len(b)+e.Size], e.Position); err != nil {
		return err
	}
	r.buf, r.added = b[:len(b)+e.Size], append(r.added, o)
	return nil
}

// Retire makes a replay ignore the earlier entries of an owner, which has this directory. It must have synced them. If
// it has none, Retire does nothing.
func (r *Round) Retire(o Owner, dir string) {
	if r.j.current.has(o) || r.j.previous.has(o) {
		r.buf, r.retired = (&Entry{Dir: dir}).appendTo(r.buf), append(r.retired, o)
	}
}

func (f *file) has(o Owner) (has bool) {
	if f != nil {
		_, has = f.owners[o]
	}
	return has
}

// Commit makes the round durable and ends it. After an error other than ErrNoRoom, all later rounds fail.
func (r *Round) Commit() error {
	j := r.j
	defer j.mu.Unlock()
	defer func() {
		clear(r.added)
		clear(r.retired)
		r.added, r.retired = r.added[:0], r.retired[:0]
	}()
	if len(r.buf) == roundHeaderSize {
		return nil
	}
	if j.err != nil {
		return j.err
	}
	err := r.write()
	if err != nil && err != ErrNoRoom {
		j.err = err
	}
	return err
}

func (r *Round) write() error {
	j := r.j
	f, err := j.writableFile()
	if err != nil {
		return err
	}
	// Also a round that fails may reach the disk.
	for _, o := range r.added {
		f.owners[o] = struct{}{}
	}
	sealRound(r.buf, roundHeader{key: j.key, generation: f.generation, number: j.committed + 1})
	r.buf = append(r.buf, make([]byte, aligned(len(r.buf))-len(r.buf))...)
	end := f.end + int64(len(r.buf))
	if err = j.grow(f, end); err == nil {
		_, err = f.WriteAt(r.buf, f.end)
	}
	if err != nil {
		return orNoRoom(err)
	}
	if err := vfs.SyncData(f.File); err != nil {
		return err
	}
	f.end, j.committed = end, j.committed+1
	for _, o := range r.retired {
		delete(f.owners, o)
		if j.previous != nil {
			delete(j.previous.owners, o)
		}
	}
	return nil
}

// orNoRoom returns ErrNoRoom for an error that is not the disk's fault. It is not for a sync, whose bytes are lost.
func orNoRoom(err error) error {
	if vfs.IsFull(err) || vfs.OutOfFiles(err) {
		return ErrNoRoom
	}
	return err
}

var zeros [growthMin]byte

// grow prepares a file for a round that ends at a position.
func (j *Journal) grow(f *file, end int64) error {
	if end <= f.size {
		return nil
	}
	size := end
	if end-f.end < growthMin { // larger rounds take their blocks themselves
		size += min(max(f.size, growthMin), growthMax)
	}
	if !j.o.Admit(int(size - f.size)) {
		return ErrNoRoom
	}
	for at := end; at < size; at += growthMin {
		if _, err := f.WriteAt(zeros[:min(size-at, growthMin)], at); err != nil {
			return err
		}
	}
	f.size = size
	return nil
}

// writableFile returns the file for the next round. The caller holds mu.
func (j *Journal) writableFile() (*file, error) {
	if f := j.current; f != nil {
		if f.end < j.o.FileMax {
			return f, nil
		}
		if j.previous != nil { // the checkpoint is behind
			return nil, ErrNoRoom
		}
		j.current, j.previous = nil, f
		j.o.Full()
	}
	f, err := j.nextFile()
	if err != nil {
		return nil, err
	}
	j.current, j.generation = f, f.generation
	return f, nil
}

// nextFile durably gives the spare file or a new one the name of the next generation. The caller holds mu.
func (j *Journal) nextFile() (_ *file, err error) {
	f := &file{generation: j.generation + 1, owners: map[Owner]struct{}{}}
	switch {
	case j.spare != nil:
		if err = j.direct.Rename(logfile.JournalSpare, f.name()); err == nil {
			f.File, f.size, j.spare = j.spare.File, j.spare.size, nil
		}
	case !j.o.Admit(growthMin):
		return nil, ErrNoRoom
	default:
		f.File, err = j.direct.OpenFile(f.name(), os.O_RDWR|os.O_CREATE, vfs.FilePerm)
	}
	if err != nil {
		return nil, orNoRoom(err)
	}
	if err := j.direct.SyncDir("."); err != nil {
		return nil, orNoRoom(errors.Join(err, f.Close(), j.o.FS.Remove(f.name())))
	}
	return f, nil
}

// Close closes the files, and leaves them in the log dir. All later rounds and checkpoints fail. It does not wait for a
// round, which may hang on a disk that has failed: the files are then closed when that ends.
func (j *Journal) Close() {
	if j.mu.TryLock() {
		j.closeAndUnlock()
		return
	}
	go func() {
		j.mu.Lock()
		j.closeAndUnlock()
	}()
}

func (j *Journal) closeAndUnlock() {
	defer j.mu.Unlock()
	for _, f := range []*file{j.current, j.previous, j.spare} {
		if f != nil && j.err != os.ErrClosed {
			_ = f.Close() // its rounds are synced
		}
	}
	j.err = os.ErrClosed
}
