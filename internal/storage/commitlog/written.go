package commitlog

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/storage/segment"
)

// Each segment knows how many of its bytes the disk has taken without an error (segment.Segment.Written). The table of
// ends carries that through a kill, so that recovery only compares the later bytes with the disk (recover_cache.go).

// unwrittenSegments returns the segments from the first one with unwritten bytes on, and at least the active one.
func unwrittenSegments(list []*segment.Segment) []*segment.Segment {
	i := len(list) - 1
	for i > 0 && !list[i-1].IsSynced() {
		i--
	}
	for i < len(list)-1 && list[i].Unwritten() == 0 {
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

func writtenMarkOf(list []*segment.Segment) writtenMark {
	s := unwrittenSegments(list)[0]
	return markAt(s.Base(), s.Written())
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
			isDue := round%askAllEvery == 0 || l.active().Unwritten() >= writeBackStep
			if !isDue || l.future.Load() || l.ioError(l.awaitWritten()) != nil { // a Move syncs its copy itself
				d.grownLogs.add(l)
			}
		}
	}
}

// awaitWritten waits until the present bytes of the log are written, and notes that in the table of ends.
func (l *Log) awaitWritten() error {
	for _, s := range unwrittenSegments(*l.segments.Load()) {
		if err := s.AwaitWritten(); err != nil {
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
