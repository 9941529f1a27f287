package commitlog

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/segment"
)

// The leader-epoch and index files of a log may be written late, so that a burst of first appends or of new leaders
// need not wait for them. They are written when no further log has asked for it for burstPause, but no later than after
// lateDelay.
const (
	burstPause = 250 * time.Millisecond
	lateDelay  = 2 * time.Second
)

// workQueue holds the work that appends and failures leave to Run. Each log is in a set at most once, so the number of
// logs limits its size.
type workQueue struct {
	mu       sync.Mutex // guards the fields below
	failed   []*logDir
	broken   []*Log
	late     map[*Log]struct{}
	repair   []wrongIndexes
	wake     wait.Signal // failed, broken or repair has grown
	lateWake wait.Signal
}

// wrongIndexes is a segment that waits for its repair.
type wrongIndexes struct {
	log *Log
	seg *segment.Segment
}

func (q *workQueue) init() {
	q.late = map[*Log]struct{}{}
	q.wake, q.lateWake = wait.NewSignal(), wait.NewSignal()
}

func (m *Manager) dirFailed(d *logDir) {
	m.queue.mu.Lock()
	m.queue.failed = append(m.queue.failed, d)
	m.queue.mu.Unlock()
	m.queue.wake.Set()
}

// later schedules a write of the log's leader-epoch file.
func (m *Manager) later(l *Log) {
	m.queue.mu.Lock()
	m.queue.late[l] = struct{}{}
	m.queue.mu.Unlock()
	m.queue.lateWake.Set()
}

// repairLater schedules the repair of a segment whose indexes contradict its batches.
func (m *Manager) repairLater(l *Log, s *segment.Segment) {
	m.log.Warn("an index contradicts its segment, rebuilding it; reads are slower until then", "partition", l.tp.String(), "dir", l.dir.path, "offset", s.Base())
	m.queue.mu.Lock()
	m.queue.repair = append(m.queue.repair, wrongIndexes{l, s})
	m.queue.mu.Unlock()
	m.queue.wake.Set()
}

func (q *workQueue) takeRepairs() []wrongIndexes {
	q.mu.Lock()
	defer q.mu.Unlock()
	repair := q.repair
	q.repair = nil
	return repair
}

func (q *workQueue) take() (failed []*logDir, broken []*Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	failed, broken = q.failed, q.broken
	q.failed, q.broken = nil, nil
	return failed, broken
}

func (q *workQueue) takeLate() map[*Log]struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	late := q.late
	q.late = map[*Log]struct{}{}
	return late
}

// Run does the background work until ctx ends: write-back, flushes, retention, checkpoints, removal of
// deleted directories and segments, compaction, and the handling of failed dirs. An error of a single log fails the log
// or its dir, but does not end Run.
func (m *Manager) Run(ctx context.Context) error {
	for _, d := range m.dirs {
		if e := d.failure.Load(); e != nil && d.fs == nil {
			m.o.OnDirFailure(d.path, e.Err)
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { m.serveQueue(ctx); return nil })
	g.Go(func() error { m.serveLate(ctx); return nil })
	g.Go(func() error { m.serveSettling(ctx); return nil })
	g.Go(func() error { m.serveRemovals(ctx); return nil })
	g.Go(func() error { cleaner{m}.serve(ctx); return nil })
	g.Go(func() error { m.serveAside(ctx); return nil })
	g.Go(func() error { m.serveSmallSegments(ctx); return nil })
	g.Go(func() error { m.files.ServeIdle(ctx); return nil })
	for _, d := range m.dirs {
		g.Go(func() error { d.serveWriteBack(ctx); return nil })
		g.Go(func() error { d.watchWrites(ctx); return nil })
		g.Go(func() error { d.serveRounds(ctx); return nil })
		g.Go(func() error { d.serveCheckpoints(ctx); return nil })
		for range flushesAtOnce {
			g.Go(func() error { d.flushes.serve(ctx); return nil })
		}
	}
	for _, v := range m.Volumes() {
		g.Go(func() error { m.serveSpace(ctx, v); return nil })
	}
	periodic := func(delay, interval time.Duration, logs func() []*Log, work func(*Log)) {
		g.Go(func() error { every(ctx, delay, interval, logs, work); return nil })
	}
	g.Go(func() error { m.retainer.serve(ctx); return nil })
	periodic(0, m.o.FlushInterval, m.active.list, func(l *Log) { l.report(timedFlushTask, l.flushIfDue()) })
	periodic(m.o.InitialTaskDelay, m.o.ProducerIDCheckInterval, m.liveLogs, func(l *Log) {
		l.expireProducers(min(m.steady.Millis(), m.age.Millis()), m.producerExpiry())
	})
	g.Go(func() error {
		m.checkpointEvery(ctx, recoveryTask, m.o.CheckpointInterval, m.checkpointRecoveryPoints)
		return nil
	})
	g.Go(func() error {
		m.checkpointEvery(ctx, logStartTask, m.o.LogStartCheckpointInterval, m.checkpointLogStarts)
		return nil
	})
	return g.Wait()
}

// every calls work for each of the logs, first after a delay and then at the interval.
func every(ctx context.Context, delay, interval time.Duration, logs func() []*Log, work func(*Log)) {
	for delay = max(delay, time.Millisecond); wait.Sleep(ctx, delay); delay = interval {
		for _, l := range logs() {
			if ctx.Err() != nil {
				return
			}
			work(l)
		}
	}
}

func (m *Manager) checkpointEvery(ctx context.Context, task background.Task, interval time.Duration,
	write func(*logDir, []*Log) error) {
	for delay := max(m.o.InitialTaskDelay, time.Millisecond); wait.Sleep(ctx, delay); delay = interval {
		for _, d := range m.dirs {
			m.reportDir(d, task, errors.Join(m.removeOutdated(d), write(d, m.logsIn(d)), d.setWhole()))
		}
	}
}

func (m *Manager) serveQueue(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.queue.wake:
		}
		failed, broken := m.queue.take()
		for _, d := range failed {
			m.leaveDir(d)
		}
		m.leaveLogs(broken)
		for _, w := range m.queue.takeRepairs() {
			w.log.reportFinal(indexTask, w.log.ioError(w.log.repair(w.seg)))
		}
	}
}

// leaveDir removes a failed dir's logs from the manager.
func (m *Manager) leaveDir(d *logDir) {
	cause := d.failure.Load().Err
	var dropped []*Log
	m.mu.Lock()
	for _, in := range []map[cluster.TopicPartition]*Log{m.logs, m.futures} {
		for tp, l := range in {
			if l.dir == d {
				dropped = append(dropped, l)
				delete(in, tp)
				m.indexLocked(tp)
			}
		}
	}
	d.logs = 0
	m.mu.Unlock()
	m.log.Error("a log dir failed, its replicas are offline. Check the disk, then restart the broker", "dir", d.path, "logs", len(dropped), "errno", errno(cause), "err", cause)
	for _, l := range dropped {
		for _, s := range *l.segments.Load() {
			s.Drop()
		}
	}
	if err := d.closeHandles(); err != nil {
		m.log.Warn("cannot close the files of a failed log dir", "dir", d.path, "err", err)
	}
	m.o.OnDirFailure(d.path, cause)
}

func (m *Manager) serveLate(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.queue.lateWake:
		}
		if !m.awaitBurst(ctx) {
			return
		}
		for l := range m.queue.takeLate() {
			l.report(epochsTask, l.ioError(l.saveLater()))
		}
		for _, d := range m.dirs {
			d.writeLeaderships()
		}
	}
}

// awaitBurst returns when no log has asked for a write of its late files for burstPause. It returns false if ctx ends
// first.
func (m *Manager) awaitBurst(ctx context.Context) bool {
	for end := time.Now().Add(lateDelay); time.Now().Before(end); {
		if !wait.Sleep(ctx, burstPause) {
			return false
		}
		select {
		case <-m.queue.lateWake:
		default:
			return true
		}
	}
	return true
}
