package commitlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
)

// Only the disk's answer proves that bytes are on it, and the system gives that answer once (see package vfs). So each
// segment knows how many of its bytes are written: the disk has taken them without an error. They need not be durable.
// Every sync of a segment goes through askDisk, which raises that number. Recovery compares the later bytes with the
// disk (recover_cache.go).

// writtenBytes is what the disk has answered about a segment.
type writtenBytes struct {
	// mu is held while the disk is asked. Of two syncs at once only one would get an error, and the other would succeed.
	mu  sync.Mutex
	err error // the disk's refusal, which no later sync can take back; guarded by mu

	size      atomic.Int64 // the bytes below it are written
	issued    atomic.Int64 // the end of the last write
	unwatched atomic.Int64 // the value of issued when the .log file was last closed
}

// truncate forgets the bytes from a position on. The caller holds mu.
func (w *writtenBytes) truncate(size int64) {
	for _, n := range []*atomic.Int64{&w.size, &w.issued, &w.unwatched} {
		n.Store(min(n.Load(), size))
	}
}

// askDisk calls ask, which waits for the write-back of the .log file, and returns nil if the segment's bytes so far are
// written. The caller has acquired the segment.
func (s *segment) askDisk(ask func(*segmentFile) error) error {
	w := &s.written
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return w.err
	}
	f, err := s.file(logfile.LogSuffix, false)
	if err != nil {
		return err
	}
	size := s.size.Load()
	if err = ask(f.(*segmentFile)); err == nil {
		size = min(size, s.size.Load()) // ask may truncate
		err = s.checkUnwatched(f, size)
	}
	if err == nil {
		w.size.Store(size)
	} else if !outOfFiles(err) {
		w.err = err
	}
	return err
}

// checkUnwatched reads the new batches if their file was closed before they were written. The system may then have
// forgotten their error, but only together with their cached pages. So the read shows what the sync could not report.
func (s *segment) checkUnwatched(f vfs.File, end int64) error {
	from, next := s.written.size.Load(), s.base
	if from >= min(end, s.written.unwatched.Load()) {
		return nil
	}
	at, err := scanBatches(f, from, end, true, func(_ int64, b record.Batch) error {
		if b.BaseOffset < next { // the checksum leaves the offset out
			return errCorrupt
		}
		next = b.NextOffset()
		return nil
	})
	if errors.Is(err, errCorrupt) {
		return s.lostBytesError(at)
	}
	return err
}

// checkSize is for a read that has met the end of the file. It returns nil if a truncation explains that.
func (s *segment) checkSize(f vfs.File) error {
	s.written.mu.Lock() // truncations hold it
	defer s.written.mu.Unlock()
	want := s.size.Load()
	size, err := f.Size()
	if err == nil && size < want {
		return s.lostBytesError(size)
	}
	return err
}

func (s *segment) lostBytesError(at int64) error {
	name := s.log.path(logfile.Name(s.base, logfile.LogSuffix))
	return fmt.Errorf("%s/%s lacks what was written to it, from byte %d on", s.log.dir.path, name, at)
}

// unwritten returns the number of bytes that the disk has not answered for.
func (s *segment) unwritten() int64 { return max(s.size.Load()-s.written.size.Load(), 0) }

// unwrittenSegments returns the segments from the first one with such bytes on, and at least the active one.
func (l *Log) unwrittenSegments() []*segment {
	list := *l.segments.Load()
	i := len(list) - 1
	for i > 0 && !list[i-1].synced.Load() {
		i--
	}
	for i < len(list)-1 && list[i].unwritten() == 0 {
		i++
	}
	return list[i:]
}

// A writtenMark is the place in a log before which all bytes are written, or 0 if that is unknown. To fit into the
// table of ends, it has only the low 31 bits of the segment's base offset, and then the position in 32 bits.
type writtenMark uint64

const markIsKnown writtenMark = 1 << 63

func markAt(base, position int64) writtenMark {
	return markIsKnown | writtenMark(base)<<32 | writtenMark(uint32(position))
}

func (m writtenMark) position() int64      { return int64(uint32(m)) }
func (m writtenMark) isIn(base int64) bool { return m == markAt(base, m.position()) }

func (l *Log) writtenMark() writtenMark {
	s := l.unwrittenSegments()[0]
	return markAt(s.base, s.written.size.Load())
}

// A log without flush.messages may get no sync for days. So the disk is also asked in the background. That finds an
// error soon, and leaves little for a start after a kill to compare.
const (
	// askInterval is for logs with a writeBackStep of new bytes, whose write-back has begun anyway.
	askInterval = 5 * time.Second
	// askAllEvery is the number of those intervals for other logs. Linux would write their pages about as often.
	askAllEvery = 6
)

// grownLogs has the logs of a dir that have grown since the disk was last asked about them.
type grownLogs struct {
	mu   sync.Mutex // guards logs; a leaf lock
	logs map[*Log]struct{}
}

func (g *grownLogs) add(l *Log) {
	if l.hasGrown.Load() || l.staged { // the owner of a staged log syncs it
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.logs == nil {
		g.logs = map[*Log]struct{}{}
	}
	g.logs[l] = struct{}{}
	l.hasGrown.Store(true)
}

// take empties the set, and returns its logs sorted by partition.
func (g *grownLogs) take() []*Log {
	g.mu.Lock()
	taken := g.logs
	g.logs = nil
	g.mu.Unlock()
	return slices.SortedFunc(maps.Keys(taken), func(a, b *Log) int { return a.tp.Compare(b.tp) })
}

// watchWrites asks the disk about the logs that grow, until ctx ends.
func (d *logDir) watchWrites(ctx context.Context) {
	for round := 1; wait.Sleep(ctx, askInterval); round++ {
		for _, l := range d.grownLogs.take() {
			if ctx.Err() != nil {
				return
			}
			l.hasGrown.Store(false)
			if l.usable() != nil {
				continue
			}
			isDue := round%askAllEvery == 0 || l.active().unwritten() >= writeBackStep
			if !isDue || l.future.Load() || l.ioError(l.awaitWritten()) != nil { // a Move syncs its copy itself
				d.grownLogs.add(l)
			}
		}
	}
}

// awaitWritten waits until the present bytes of the log are written, and notes that in the table of ends.
func (l *Log) awaitWritten() error {
	for _, s := range l.unwrittenSegments() {
		if s.unwritten() == 0 || s.acquire() != nil {
			continue
		}
		wasIdle := s.written.unwatched.Load() == s.written.issued.Load()
		err := s.askDisk((*segmentFile).awaitWriteBack)
		s.release()
		if wasIdle {
			s.suspendFiles()
		}
		if err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.usable() == nil {
		l.noteEnd(l.LogEndOffset())
	}
	return nil
}
