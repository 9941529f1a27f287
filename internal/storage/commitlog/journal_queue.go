package commitlog

import (
	"context"
	"runtime"
	"sync"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/storage/journal"
)

// journalLife is the longest time between a round and the erasure of its file. That raises the recovery points, and
// frees the journal's space. Linux writes the pages of the segments about as often anyway.
const journalLife = 30 * time.Second

// journalQueue has the logs of a dir that wait for the next round of its journal.
type journalQueue struct {
	wake wait.Signal
	used wait.Signal // a round was written
	full wait.Signal // the journal needs a checkpoint

	mu      sync.Mutex // guards the fields below; a leaf lock
	waiting []*Log
	done    chan struct{} // closed after their round; nil unless somebody waits for that
}

func newJournalQueue() *journalQueue {
	return &journalQueue{wake: wait.NewSignal(), used: wait.NewSignal(), full: wait.NewSignal()}
}

// openJournal follows the replay.
func (d *logDir) openJournal() {
	d.journal = journal.New(journal.Options{FS: d.fs, Start: d.history.Start, Full: d.rounds.full.Set,
		FileMax: min(d.m.o.JournalFileMax, d.volume.FileMax()),
		// Like the copy of a replica, the journal must not take the space of new records.
		Admit: func(n int) bool { return d.volume.Admit(volume.Copy, n) }})
}

// add puts a log into the next round. With isAwaited, it returns a channel that is closed after that.
func (q *journalQueue) add(l *Log, isAwaited bool) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !l.journal.isQueued {
		l.journal.isQueued, q.waiting = true, append(q.waiting, l)
	}
	if isAwaited && q.done == nil {
		q.done = make(chan struct{})
	}
	return q.done
}

// begin starts the next round as soon as possible, if a log waits.
func (q *journalQueue) begin() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) > 0 {
		q.wake.Set()
	}
}

// take returns the waiting logs, and collects the next ones in free.
func (q *journalQueue) take(free []*Log) (logs []*Log, done chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	logs, done, q.waiting, q.done = q.waiting, q.done, free[:0], nil
	for _, l := range logs {
		l.journal.isQueued = false
	}
	q.wake.Clear()
	return logs, done
}

// serveRounds writes one round after the other until ctx ends. All appends that arrive during one share the next.
func (d *logDir) serveRounds(ctx context.Context) {
	var logs []*Log
	var entries []journaled
	for d.rounds.wake.Await(ctx) {
		// The requests that are ready to run share this round. And the responses of the last one must not wait behind a
		// goroutine that keeps its processor during a sync.
		runtime.Gosched()
		var done chan struct{}
		logs, done = d.rounds.take(logs)
		for rest := logs; len(rest) > 0; {
			entries, rest = d.writeRound(entries[:0], rest)
			for _, e := range entries {
				d.m.afterFlush(e.log)
			}
			clear(entries)
		}
		if clear(logs); done != nil {
			close(done)
		}
	}
}

// writeRound makes the first logs durable, or orders their own flushes. It appends the former to entries.
func (d *logDir) writeRound(entries []journaled, logs []*Log) (_ []journaled, rest []*Log) {
	r := d.journal.Begin()
	for ; len(logs) > 0 && !r.IsFull(); logs = logs[1:] {
		if e, ok := logs[0].journal.addTo(r); ok {
			entries = append(entries, e)
		} else {
			d.flushes.add(logs[0], logs[0].LogEndOffset())
		}
	}
	err := r.Commit()
	d.rounds.used.Set()
	for _, e := range entries {
		if err == nil {
			e.log.journal.advance(e.end, e.truncations)
		} else {
			d.flushes.add(e.log, e.end.Offset)
		}
	}
	if err == nil {
		return entries, logs
	}
	if err != journal.ErrNoRoom {
		d.fail(err)
	}
	return entries[:0], logs
}

// serveCheckpoints gives the journal room while it is used, and erases it after journalLife, until ctx ends.
func (d *logDir) serveCheckpoints(ctx context.Context) {
	for d.rounds.used.Await(ctx) {
		for end := time.Now().Add(journalLife); time.Now().Before(end); {
			if d.rounds.full.Wait(ctx, time.Until(end)); ctx.Err() != nil || !d.online() {
				return
			}
			if err := d.journal.Checkpoint(); err != nil {
				d.ioError(err)
			}
		}
		if d.eraseJournal(d.journal.Mark()) != nil {
			d.rounds.used.Set()
		}
	}
}

// eraseJournal returns when the journal has no bytes from before a mark.
func (d *logDir) eraseJournal(upTo journal.Mark) error {
	if err := d.journal.Erase(upTo); err != nil {
		return d.ioError(err)
	}
	return nil
}
