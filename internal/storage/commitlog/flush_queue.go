package commitlog

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

// An append never syncs. Whoever would confirm its records asks AwaitsFlush, and waits without a lock. A few new bytes
// then go into the next round of the journal. Otherwise the log syncs its own segment, and all appends that arrive
// during that flush share the next one. Many logs are flushed at once, and share the flush of the disk's cache.
//
// One syncfs for all would also wait for the topics that need no sync, and before Linux 5.8 it reports no errors.

const (
	// flushesAtOnce is the number of logs that a log dir flushes at a time. Each takes a thread while it waits.
	flushesAtOnce = 32
	// flushRetry is the pause after a failure that leaves the log online, such as too many open files.
	flushRetry = 100 * time.Millisecond
)

// AwaitsFlush reports whether flush.messages or an abort marker forbids confirming the records below an offset yet: to
// a producer, by the high watermark or to a leader. It then orders a flush, whose end OnFlush reports.
func (l *Log) AwaitsFlush(end int64) bool {
	awaits := l.QueueFlush(end)
	if awaits {
		l.dir.rounds.begin()
	}
	return awaits
}

// QueueFlush is like AwaitsFlush, but a round of the journal waits for BeginFlushes. So all partitions of a request
// share one.
func (l *Log) QueueFlush(end int64) bool {
	if !l.needsFlush(end, l.cfg.Load()) {
		return false
	}
	if l.journal.takesPending() {
		l.dir.rounds.add(l, false)
	} else {
		l.orderFlush(end)
	}
	return true
}

// BeginFlushes must follow QueueFlush.
func (m *Manager) BeginFlushes() {
	for _, d := range m.dirs {
		d.rounds.begin()
	}
}

// FlushDue flushes the logs for whose ends AwaitsFlush is true, all at once. It returns after one attempt for each, or
// when ctx ends.
func FlushDue(ctx context.Context, logs []*Log) {
	for _, mayJournal := range []bool{true, false} { // a round may pass a log on to its own flush
		var few [8]<-chan struct{}
		ends := few[:0]
		for _, l := range logs {
			switch end := l.LogEndOffset(); {
			case !l.needsFlush(end, l.cfg.Load()):
			case mayJournal && l.journal.takesPending():
				ends = append(ends, l.dir.rounds.add(l, true))
			default:
				if o := l.orderFlush(end); o != nil {
					ends = append(ends, o.done)
				}
			}
		}
		if len(ends) == 0 {
			return
		}
		logs[0].m.BeginFlushes()
		for _, done := range slices.Compact(ends) {
			select {
			case <-done:
			case <-ctx.Done():
			}
		}
	}
}

// FlushSoon is like Flush in the background. RecoveryPoint shows the result.
func (l *Log) FlushSoon() { l.orderFlush(l.LogEndOffset()) }

// OnFlush sets a function that Run calls without locks after each ordered flush, also after one that has failed.
func (m *Manager) OnFlush(f func(cluster.TopicPartition)) { m.onFlush.Store(&f) }

// orderFlush schedules a flush up to an offset. It returns nil if there will be none.
func (l *Log) orderFlush(offset int64) *flushOrder {
	if l.future.Load() || l.usable() != nil { // a Move flushes its copy itself
		return nil
	}
	return l.dir.flushes.add(l, offset)
}

// flushOrder is the next flush of a log.
type flushOrder struct {
	log    *Log
	offset int64
	done   chan struct{}
}

// flushQueue has the flushes of a log dir. Those of one log run one after the other, so that no goroutine waits
// for the sync of another.
type flushQueue struct {
	wake wait.Signal

	mu      sync.Mutex           // guards the fields below, and the offsets of waiting orders; a leaf lock
	waiting map[*Log]*flushOrder // not begun
	running map[*Log]bool
	ready   []*flushOrder // those of waiting whose logs are not running, the oldest first
}

func newFlushQueue() *flushQueue {
	return &flushQueue{wake: wait.NewSignal(), waiting: map[*Log]*flushOrder{}, running: map[*Log]bool{}}
}

func (q *flushQueue) add(l *Log, offset int64) *flushOrder {
	q.mu.Lock()
	defer q.mu.Unlock()
	if o := q.waiting[l]; o != nil {
		o.offset = max(o.offset, offset)
		return o
	}
	o := &flushOrder{log: l, offset: offset, done: make(chan struct{})}
	q.waiting[l] = o
	if !q.running[l] {
		q.ready = append(q.ready, o)
		q.wake.Set()
	}
	return o
}

// next ends the caller's last order, if it had one, and returns another one or nil.
func (q *flushQueue) next(last *flushOrder) *flushOrder {
	q.mu.Lock()
	defer q.mu.Unlock()
	if last != nil {
		close(last.done)
		delete(q.running, last.log)
		if o := q.waiting[last.log]; o != nil {
			q.ready = append(q.ready, o)
		}
	}
	if len(q.ready) == 0 {
		return nil
	}
	o := q.ready[0]
	q.ready[0], q.ready = nil, q.ready[1:]
	delete(q.waiting, o.log)
	q.running[o.log] = true
	if len(q.ready) > 0 {
		q.wake.Set() // for another goroutine
	}
	return o
}

// serve runs one flush after the other until ctx ends.
func (q *flushQueue) serve(ctx context.Context) {
	var o *flushOrder
	for ctx.Err() == nil {
		if o = q.next(o); o != nil {
			o.run(ctx)
			continue
		}
		q.wake.Await(ctx)
	}
}

func (o *flushOrder) run(ctx context.Context) {
	l, offset := o.log, o.offset
	if offset > l.active().Base() {
		offset = math.MaxInt64 // the sync covers the later records anyway
	}
	if l.usable() == nil {
		err := l.ioError(l.flushTo(offset))
		l.report(flushTask, err)
		if err != nil && l.usable() == nil {
			wait.Sleep(ctx, flushRetry)
		}
	}
	l.m.afterFlush(l)
}

func (m *Manager) afterFlush(l *Log) {
	if notify := m.onFlush.Load(); notify != nil {
		(*notify)(l.tp)
	}
}
