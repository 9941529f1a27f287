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
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/journal"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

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
	wait.Place
	dir    *logDir
	name   string    // of the directory; "" if it is a list of files
	held   *heldName // not nil: do not remove the directory until LetGo
	log    *Log      // the log that the files belong to
	files  []string  // names in the log's directory
	since  time.Time
	due    time.Time
	tries  int
	purged bool         // see Free
	mark   journal.Mark // the journal may have copies of its records up to here
	err    error
}

// removals is the queue of directories and files to remove. Failed removals are retried without end, after increasing
// pauses. They delay nothing else.
type removals struct {
	mu  sync.Mutex // guards the fields below; not held during IO
	all map[*removal]struct{}
	due wait.Queue[*removal] // those that are neither held nor being removed
	// held has the directories that wait for LetGo, by topic and partition.
	held map[cluster.TopicID]map[int32][]*removal
	// deleted has the topics of DeleteForTopic since the last TakeDeleted.
	deleted map[cluster.TopicID]struct{}

	wake   wait.Signal
	holds  wait.Signal // the channel of HeldChanged
	crowds wait.Signal // the channel of TrashCrowds
	urgent wait.Signal // ends the initial delay
}

// Pauses between attempts to remove something.
const (
	removalRetryFirst = time.Second
	removalRetryMax   = 5 * time.Minute
	// After removalPace files there is a pause of removalPause, so that clients can use the disk.
	removalPace  = 128
	removalPause = 5 * time.Millisecond
	// removalShare is the share of the time in which a large file is freed while clients write.
	removalShare = 0.25
	// removalLagMax is the delay of an expired segment from which it is freed without pauses.
	removalLagMax = time.Minute
)

func (r *removals) init() {
	r.all, r.held, r.deleted = map[*removal]struct{}{}, map[cluster.TopicID]map[int32][]*removal{}, map[cluster.TopicID]struct{}{}
	r.wake, r.holds, r.crowds, r.urgent = wait.NewSignal(), wait.NewSignal(), wait.NewSignal(), wait.NewSignal()
}

func (r *removals) add(x *removal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addLocked(x)
}

func (r *removals) addLocked(x *removal) {
	r.all[x] = struct{}{}
	h := x.held
	if h == nil {
		r.due.Add(x, clock.NanosAt(x.due))
		r.wake.Set()
		return
	}
	if r.held[h.id] == nil {
		r.held[h.id] = map[int32][]*removal{}
	}
	r.held[h.id][h.partition] = append(r.held[h.id][h.partition], x)
}

// unholdLocked removes a held directory from the queue.
func (r *removals) unholdLocked(x *removal) {
	delete(r.all, x)
	h, ofTopic := x.held, r.held[x.held.id]
	if ofTopic[h.partition] = slices.DeleteFunc(ofTopic[h.partition], func(y *removal) bool { return x == y }); len(ofTopic[h.partition]) == 0 {
		delete(ofTopic, h.partition)
	}
	if len(ofTopic) == 0 {
		delete(r.held, h.id)
	}
}

// next returns a removal that is due, or the time until the first one. The caller must pass it to done or retry.
func (r *removals) next() (*removal, time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := clock.Nanos()
	if x, due := r.due.Take(now); due {
		return x, 0
	}
	if at, some := r.due.Next(); some {
		return nil, time.Duration(at - now)
	}
	return nil, wait.Idle
}

func (r *removals) done(x *removal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.all, x)
}

// isPurge reports whether a removal is of a whole log or of hidden records, and not the routine of retention.
func (r *removals) isPurge(x *removal) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return x.name != "" || x.purged
}

// retry schedules the next attempt of a failed removal.
func (r *removals) retry(x *removal, err error) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	wait := min(removalRetryFirst<<min(x.tries, 20), removalRetryMax)
	x.tries++
	x.err, x.due = err, time.Now().Add(wait)
	r.addLocked(x)
	return wait
}

// removeLater queues a "-delete" directory.
func (m *Manager) removeLater(d *logDir, name string) {
	now := time.Now()
	x := &removal{dir: d, name: name, since: now, due: now.Add(m.o.DeleteDelay()), mark: d.journal.Mark()}
	if h, ok := parseHeldName(name); ok {
		x.held = &h
	}
	m.removal.add(x)
}

// unlinkLater queues the files of a dropped segment, which are already renamed.
func (m *Manager) unlinkLater(l *Log, s *segment.Segment, delay time.Duration) {
	now := time.Now()
	x := &removal{dir: l.dir, log: l, since: now, due: now.Add(delay), mark: l.dir.journal.Mark()}
	for _, kind := range []string{logfile.LogSuffix, logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix} {
		x.files = append(x.files, logfile.Name(s.Base(), kind+logfile.DeletedSuffix))
	}
	m.removal.add(x)
}

// PendingDeletes lists the directories that wait for their removal, sorted by dir and name.
func (m *Manager) PendingDeletes() []PendingDelete {
	m.removal.mu.Lock()
	var out []PendingDelete
	for x := range m.removal.all {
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
	m.removal.urgent.Wait(ctx, max(m.o.InitialTaskDelay, time.Millisecond))
	if ctx.Err() != nil {
		return
	}
	pacer := &pacer{ctx: ctx}
	for {
		x, pause := m.removal.next()
		if x != nil {
			m.remove(x, pacer)
			if ctx.Err() != nil {
				return
			}
			continue
		}
		m.removal.wake.Wait(ctx, pause)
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
	p.isBehind = x.name == "" && time.Since(x.due) > removalLagMax
	var err error
	if x.name != "" {
		err = removeTree(x.dir, x.name, p)
	} else {
		for _, f := range x.files {
			err = errors.Join(err, removeIfThere(p.remove(x.dir, x.log.path(f))))
		}
	}
	if m.removal.isPurge(x) {
		x.dir.volume.NotePurge()
	}
	if err == nil { // last, because its syncs may need some of the space
		err = x.dir.eraseJournal(x.mark)
	}
	m.reportRemoval(x, err)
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
	ctx      context.Context
	n        int
	isBehind bool // segments expire faster than they are removed with pauses
}

func (p *pacer) remove(d *logDir, name string) error {
	if p.n++; p.n%removalPace == 0 && !wait.Sleep(p.ctx, removalPause) {
		return &fs.PathError{Op: "remove", Path: name, Err: os.ErrDeadlineExceeded}
	}
	if d.volume.Status().FreesLate { // the file system does this work in the background itself
		return d.fs.Remove(name)
	}
	pace := wait.NewPace(removalShare)
	return vfs.RemoveInSteps(d.fs, name, func() bool {
		return !d.m.needsSpace() && (p.isBehind || !d.isWritten() || pace.Pause(p.ctx))
	})
}
