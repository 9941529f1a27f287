package commitlog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// Delete deletes the logs of partitions. It renames each directory to "<topic>-<p>.<uuid>-delete", which is removed
// after the delete delay. The directory of a log that is marked by Keep is renamed to "<topic>-<p>.<uuid>-stray" and
// stays. The renames are durable when Delete returns.
//
// The result has the partitions whose rename failed. Their logs remain in use. A partition without a log is not an
// error here. The caller checks HasOfflineDir, since the replica may be in a failed dir.
//
// The copy of a log that moves to another dir is deleted first. After a crash in between, the log still exists and is
// deleted when the controller repeats its request. In the other order the copy would remain alone.
func (m *Manager) Delete(tps []cluster.TopicPartition) map[cluster.TopicPartition]error {
	return m.deleteAll(tps, false)
}

func (m *Manager) deleteAll(tps []cluster.TopicPartition, hold bool) map[cluster.TopicPartition]error {
	failed := map[cluster.TopicPartition]error{}
	renamed := map[*logDir]int{} // number of renames
	left := make([]cluster.TopicPartition, 0, len(tps))
	for _, tp := range tps {
		m.mu.RLock()
		logs := [...]*Log{m.futures[tp], m.logs[tp]}
		m.mu.RUnlock()
		for _, l := range logs {
			if l == nil {
				continue
			}
			if err := m.takeAway(l, renamed, hold); err != nil {
				failed[tp] = err
				break
			}
		}
		if failed[tp] == nil {
			left = append(left, tp)
		}
	}
	for _, d := range m.dirs {
		if err := d.leave(left); err != nil && d.online() {
			m.log.Warn("cannot remove replicas from a log dir's list", "dir", d.path, "err", err)
		}
	}
	m.settleRenames(renamed)
	return failed
}

// takeAway deletes one log. The caller must then call settleRenames.
func (m *Manager) takeAway(l *Log, renamed map[*logDir]int, hold bool) error {
	onDisk, err := l.renameAway(hold)
	if err != nil {
		m.log.Warn("cannot delete a log, leaving it in place", "partition", l.tp.String(), "dir", l.dir.path, "errno", errno(err), "err", err)
		return err
	}
	defer m.forget(l) // last, so that Inventory finds either the log or its held directory
	if !onDisk {
		if hold && !l.future.Load() {
			m.untraced.noteDeleted(l)
		}
		return nil
	}
	renamed[l.dir]++
	if l.kept.Load() {
		m.log.Warn("kept the log of a deleted replica: it may hold records that no other replica has", "partition", l.tp.String(), "dir", l.dir.path, "name", *l.name.Load())
		l.dir.addStray(*l.name.Load())
		return nil
	}
	m.removeLater(l.dir, *l.name.Load())
	return nil
}

func (m *Manager) settleRenames(renamed map[*logDir]int) {
	for d := range renamed {
		if err := m.settleDeletes(d); err != nil {
			m.log.Error("cannot sync a log dir after deletions", "dir", d.path, "err", err)
		}
	}
}

// settleDeletes makes the renames durable and removes the deleted logs from the checkpoints, once per dir and batch.
func (m *Manager) settleDeletes(d *logDir) error {
	if err := d.fs.SyncDir("."); err != nil {
		return d.ioError(err)
	}
	return m.checkpointAll(d, m.logsIn(d))
}

// renameAway ends the use of the log and renames its directory. It holds mu, so no append, roll or truncation is
// running. gone lets flushes and reads ignore that the files have disappeared (in Kafka they failed the log dir:
// KAFKA-15391). If hold is set, the new name allows the log to be restored (trash.go).
func (l *Log) renameAway(hold bool) (onDisk bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.renameAwayLocked(hold)
}

func (l *Log) renameAwayLocked(hold bool) (onDisk bool, err error) {
	if l.gone.Load() {
		return false, nil
	}
	if err := l.dir.usable(); err != nil {
		return false, err
	}
	l.gone.Store(true)
	if l.onDisk.Load() {
		if hold {
			_ = l.writeRest() // without it, a restoration rebuilds indexes and the state of producers
		}
		err := l.rename(l.awayName(hold))
		switch {
		case isNotExist(err): // removed by hand: nothing is left to delete
			l.onDisk.Store(false)
		case err != nil:
			l.gone.Store(false)
			if !outOfFiles(err) && !l.dir.outlives(err) {
				return false, l.dir.fail(err)
			}
			return false, &StorageError{Dir: l.dir.path, Err: err}
		}
	}
	l.dropEnd()
	for _, s := range *l.segments.Load() {
		s.drop()
	}
	return l.onDisk.Load(), nil
}

// awayName returns the directory's name after the deletion. The caller holds mu.
func (l *Log) awayName(hold bool) string {
	switch {
	case l.kept.Load():
		return logfile.SuffixedDirName(l.tp, logfile.StrayDirSuffix)
	case hold && !l.future.Load() && l.broken.Load() == nil && !l.TopicID().IsZero():
		return l.heldDirName()
	}
	return logfile.SuffixedDirName(l.tp, logfile.DeleteDirSuffix)
}

// PendingDelete is a directory that waits for its removal.
type PendingDelete struct {
	Dir   string // path of the log dir
	Name  string
	Since time.Time // time of the rename, or of the start that found it
	Err   error     // of the last attempt to remove it; nil before the first
	Held  bool      // not removed until LetGo
}

// removal is a directory, or a list of files, that will be removed.
type removal struct {
	dir   *logDir
	name  string    // of the directory; "" if it is a list of files
	held  *heldName // not nil: do not remove the directory until LetGo
	log   *Log      // the log that the files belong to
	files []string  // names in the log's directory
	since time.Time
	due   time.Time
	tries int
	err   error
}

// removals is the queue of directories and files to remove. Failed removals are retried without end, after increasing
// pauses. They delay nothing else.
type removals struct {
	mu   sync.Mutex // guards the fields below; not held during IO
	list []*removal
	wake wait.Signal
	// held is the number of directories that wait for LetGo. It changes while mu is held. holds is the channel of
	// HeldChanged.
	held  atomic.Int64
	holds wait.Signal
}

// Pauses between attempts to remove something.
const (
	removalRetryFirst = time.Second
	removalRetryMax   = 5 * time.Minute
	// After removalPace files there is a pause of removalPause, so that clients can use the disk.
	removalPace  = 128
	removalPause = 5 * time.Millisecond
)

func (r *removals) init() { r.wake, r.holds = wait.NewSignal(), wait.NewSignal() }

func (r *removals) add(x *removal) {
	r.mu.Lock()
	r.list = append(r.list, x)
	if x.held != nil {
		r.held.Add(1)
	}
	r.mu.Unlock()
	r.wake.Set()
}

// next returns a removal that is due, or the time of the first one.
func (r *removals) next(now time.Time) (*removal, time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	first := never
	for _, x := range r.list {
		if x.held != nil {
			continue
		}
		if !x.due.After(now) {
			return x, now
		}
		if x.due.Before(first) {
			first = x.due
		}
	}
	return nil, first
}

func (r *removals) done(x *removal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(y *removal) bool { return x == y })
}

// retry schedules the next attempt of a failed removal.
func (r *removals) retry(x *removal, err error) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	wait := min(removalRetryFirst<<min(x.tries, 20), removalRetryMax)
	x.tries++
	x.err, x.due = err, time.Now().Add(wait)
	return wait
}

// removeLater queues a "-delete" directory.
func (m *Manager) removeLater(d *logDir, name string) {
	now := time.Now()
	x := &removal{dir: d, name: name, since: now, due: now.Add(m.o.DeleteDelay())}
	if h, ok := parseHeldName(name); ok && m.o.HoldDeleted {
		x.held = &h
	}
	m.removal.add(x)
}

// unlinkLater queues the files of a dropped segment, which are already renamed.
func (m *Manager) unlinkLater(l *Log, s *segment, delay time.Duration) {
	now := time.Now()
	x := &removal{dir: l.dir, log: l, since: now, due: now.Add(delay)}
	for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix} {
		x.files = append(x.files, logfile.Name(s.base, kind+logfile.DeletedSuffix))
	}
	m.removal.add(x)
}

// PendingDeletes lists the directories that wait for their removal, sorted by dir and name.
func (m *Manager) PendingDeletes() []PendingDelete {
	m.removal.mu.Lock()
	var out []PendingDelete
	for _, x := range m.removal.list {
		if x.name != "" {
			out = append(out, PendingDelete{Dir: x.dir.path, Name: x.name, Since: x.since, Err: x.err, Held: x.held != nil})
		}
	}
	m.removal.mu.Unlock()
	slices.SortFunc(out, func(a, b PendingDelete) int {
		return slices.Compare([]string{a.Dir, a.Name}, []string{b.Dir, b.Name})
	})
	return out
}

func (m *Manager) serveRemovals(ctx context.Context) {
	if !wait.Sleep(ctx, max(m.o.InitialTaskDelay, time.Millisecond)) {
		return
	}
	pacer := &pacer{ctx: ctx}
	for {
		x, due := m.removal.next(time.Now())
		if x != nil {
			m.remove(x, pacer)
			if ctx.Err() != nil {
				return
			}
			continue
		}
		m.removal.wake.Wait(ctx, time.Until(due))
		if ctx.Err() != nil {
			return
		}
	}
}

// remove makes one attempt.
func (m *Manager) remove(x *removal, p *pacer) {
	if !x.dir.online() {
		m.removal.done(x) // the next start finds it again
		return
	}
	var err error
	if x.name != "" {
		err = removeTree(x.dir, x.name, p)
	} else {
		for _, f := range x.files {
			err = errors.Join(err, removeIfThere(p.remove(x.dir, x.log.path(f))))
		}
	}
	if err == nil {
		m.removal.done(x)
		return
	}
	wait := m.removal.retry(x, err)
	m.log.Warn("cannot remove the files of a deleted log, retrying", "dir", x.dir.path, "name", removalName(x), "errno", errno(err), "err", err, "wait", wait)
}

func removalName(x *removal) string {
	if x.name != "" {
		return x.name
	}
	return x.log.path(x.files[0])
}

// removeTree removes a partition's directory and its files.
func removeTree(d *logDir, name string, p *pacer) error {
	entries, err := d.fs.ReadDir(name)
	if isNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	var errs []error
	for _, e := range entries {
		inner := path.Join(name, e.Name())
		if e.IsDir() {
			errs = append(errs, removeTree(d, inner, p))
			continue
		}
		errs = append(errs, removeIfThere(p.remove(d, inner)))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("empty %s: %w", name, err)
	}
	return removeIfThere(p.remove(d, name))
}

// pacer limits the rate of removals.
type pacer struct {
	ctx context.Context
	n   int
}

func (p *pacer) remove(d *logDir, name string) error {
	if p.n++; p.n%removalPace == 0 && !wait.Sleep(p.ctx, removalPause) {
		return &fs.PathError{Op: "remove", Path: name, Err: os.ErrDeadlineExceeded}
	}
	return d.fs.Remove(name)
}
