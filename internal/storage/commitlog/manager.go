package commitlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/clock"
	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// Manager manages all logs of a broker (Kafka: LogManager). Safe for concurrent use.
type Manager struct {
	o    Options
	log  *slog.Logger
	dirs []*logDir

	mu        sync.RWMutex // guards the fields below and logDir.logs; not held during IO
	logs      map[cluster.TopicPartition]*Log
	topics    map[string][]*Log                 // the same logs by topic, sorted by partition
	ids       map[cluster.TopicID]int           // number of these logs by topic id
	withoutID map[*Log]struct{}                 // those whose topic id is unknown
	sorted    atomic.Pointer[[]*Log]            // see sortedLogs; nil after a change of topics
	futures   map[cluster.TopicPartition]*Log   // copies that are moving to another dir
	preferred map[cluster.TopicPartition]string // desired dirs of logs that do not exist yet
	loaded    []*Log                            // filled by Open, emptied by placeLoaded

	onFlush atomic.Pointer[func(cluster.TopicPartition)]

	closed atomic.Bool
	named  atomic.Bool    // a controller has named replicas of this broker
	ahead  sync.WaitGroup // the syncs that SyncAhead has started
	// steady measures the inactivity of producers. With the wall clock, a jump forward would remove their state, and
	// repeated batches would be written twice.
	steady   clock.Steady
	retainer Retainer
	age      *clock.Compared // see AgeMillis
	queue    workQueue
	active   activeLogs
	removal  removals
	files    *segment.OpenFiles
	small    smallSegments
	untraced untraced

	unfinished unfinishedLogs
}

// Millis returns the time of the clock that measures the inactivity of producers.
func (m *Manager) Millis() int64 { return m.steady.Millis() }

// AgeMillis returns the time of the clock for deletions by age; see clock.Compared.
func (m *Manager) AgeMillis() int64 { return m.age.Millis() }

// Clock returns the broker's clock for all that expires.
func (m *Manager) Clock() *clock.Compared { return m.age }

// DirStatus describes a log dir.
type DirStatus struct {
	Path   string
	Online bool
	Err    error     // the reason if it is offline
	Usage  vfs.Usage // of its volume; -1 if unknown
	Logs   int       // number of logs in it
	// History describes the dir at this start. It is zero if the dir was offline.
	History DirHistory
}

// Get returns a partition's log. It does not find logs in a failed dir.
func (m *Manager) Get(tp cluster.TopicPartition) (*Log, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	l, ok := m.logs[tp]
	if !ok || l.gone.Load() || l.broken.Load() != nil || !l.dir.online() {
		return nil, false
	}
	return l, true
}

// GetOrCreate returns the partition's log, or creates one. The dir of a new log is the one that PreferDir has set,
// otherwise the one whose register lists the replica, otherwise the dir with room and the fewest logs.
//
// If the replica is not new (isNew is false) and no register lists it, GetOrCreate returns a *StorageError while a dir
// is offline, since the replica may be there. Otherwise the new log is not Complete if a log dir of the broker's last
// start is missing.
//
// A log without a topic id adopts the given one, which may be zero if unknown. If the log has another id, the error is
// ErrInconsistentTopicID. No file changes before RecordReplicas and the first append. The replica of a deleted topic
// gets its directory back if that is still held.
func (m *Manager) GetOrCreate(tp cluster.TopicPartition, id cluster.TopicID, isNew bool) (*Log, error) {
	for {
		if err := m.takeBack(tp, id); err != nil {
			return nil, err
		}
		l, err := m.findOrAdd(tp, id, isNew)
		if err != nil {
			return nil, err
		}
		l.mu.Lock() // a running deletion holds mu until the name is free
		gone := l.gone.Load()
		l.mu.Unlock()
		if gone {
			m.forget(l)
			continue
		}
		if e := l.broken.Load(); e != nil {
			return nil, e
		}
		if err := m.dropOutdated(tp); err != nil {
			return nil, err
		}
		if !id.IsZero() {
			if err := l.AssignTopicID(id); err != nil {
				return nil, err
			}
		}
		return l, nil
	}
}

func (m *Manager) findOrAdd(tp cluster.TopicPartition, id cluster.TopicID, isNew bool) (*Log, error) {
	m.mu.RLock()
	l, ok := m.logs[tp]
	m.mu.RUnlock()
	if ok && l.dir.online() {
		return l, nil
	}
	home, held, whole := m.home(tp, id)
	m.mu.Lock()
	defer m.mu.Unlock()
	if l, ok = m.logs[tp]; ok && l.dir.online() {
		return l, nil
	}
	best := home
	for _, d := range m.dirs {
		if home != nil {
			break
		}
		if !d.online() {
			if !isNew {
				return nil, &StorageError{Dir: d.path, Err: fmt.Errorf("can't create log for %s because the log dir is offline and may hold it: %w", tp, d.failure.Load().Err)}
			}
			continue
		}
		if best == nil || m.prefers(d, best) {
			best = d
		}
	}
	if d := m.dirOf(m.preferred[tp]); d != nil && d.online() {
		best = d
	}
	if best == nil {
		return nil, &StorageError{Dir: m.dirs[0].path, Err: fmt.Errorf("no log dir is online")}
	}
	delete(m.preferred, tp)
	l = newLog(m, best, tp, id, m.configLocked(tp.Topic))
	l.isActive = false
	if isNew {
		best.led.forget(tp)
	} else {
		l.learn(func(f *integrity.Facts) {
			*f = m.factsWithoutFiles(logfile.Replica{ID: id, Partition: tp.Partition}, home, held, whole)
		})
	}
	m.addLocked(l)
	return l, nil
}

// prefers reports whether a new log should go to one dir rather than to another.
func (m *Manager) prefers(d, other *logDir) bool {
	if cordoned := m.IsCordoned(d.path); cordoned != m.IsCordoned(other.path) {
		return !cordoned
	}
	return d.isBetterHome(other)
}

// IsCordoned reports whether a log dir is in cordoned.log.dirs.
func (m *Manager) IsCordoned(dir string) bool { return m.o.Cordoned(dir) }

// IgnoresCase reports whether a log dir takes names that differ only in case for the same, as on macOS.
func (m *Manager) IgnoresCase() bool {
	return slices.ContainsFunc(m.dirs, func(d *logDir) bool {
		if !d.online() {
			return false
		}
		_, err := d.fs.Stat(strings.ToUpper(logfile.Meta))
		return err == nil
	})
}

func (m *Manager) addLocked(l *Log) {
	m.logs[l.tp] = l
	m.indexLocked(l.tp)
	l.dir.logs++
}

// forget removes a log from the maps, unless another one has replaced it.
func (m *Manager) forget(l *Log) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, in := range []map[cluster.TopicPartition]*Log{m.logs, m.futures} {
		if in[l.tp] == l {
			delete(in, l.tp)
			m.indexLocked(l.tp)
			l.dir.logs--
		}
	}
}

// Logs returns all logs in online dirs, sorted by partition.
func (m *Manager) Logs() []*Log {
	return slices.DeleteFunc(slices.Clone(m.sortedLogs()), (*Log).isUnavailable)
}

// LogsOf is like Logs for some partitions. Its cost does not depend on the number of other logs.
func (m *Manager) LogsOf(want map[cluster.TopicPartition]bool) (out []*Log) {
	m.mu.RLock()
	for tp := range want {
		if l := m.logs[tp]; l != nil {
			out = append(out, l)
		}
	}
	m.mu.RUnlock()
	slices.SortFunc(out, func(a, b *Log) int { return a.tp.Compare(b.tp) })
	return slices.DeleteFunc(out, (*Log).isUnavailable)
}

func (l *Log) isUnavailable() bool { return l.broken.Load() != nil || l.gone.Load() || !l.dir.online() }

// Size returns the number of bytes in all logs in online dirs.
func (m *Manager) Size() int64 {
	var sum int64
	for _, l := range m.sortedLogs() {
		if !l.isUnavailable() {
			sum += l.Size()
		}
	}
	return sum
}

// Count returns the number of logs, with those that are offline.
func (m *Manager) Count() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.logs)
}

// liveLogs returns the same logs as Logs, unsorted, for frequent work.
func (m *Manager) liveLogs() []*Log {
	return slices.DeleteFunc(m.knownLogs(), func(l *Log) bool { return l.broken.Load() != nil })
}

// knownLogs returns the logs in online dirs, including those that could not be loaded.
func (m *Manager) knownLogs() []*Log {
	m.mu.RLock()
	out := slices.AppendSeq(make([]*Log, 0, len(m.logs)), maps.Values(m.logs))
	m.mu.RUnlock()
	return slices.DeleteFunc(out, func(l *Log) bool { return l.gone.Load() || !l.dir.online() })
}

// logsIn returns the logs that belong in the checkpoints of a dir. That includes copies that are moving into the dir
// and logs that could not be loaded. The copies come last, and the others are sorted by partition.
func (m *Manager) logsIn(d *logDir) []*Log {
	m.mu.RLock()
	logs := slices.AppendSeq(slices.Clone(m.sortedLogsLocked()), maps.Values(m.futures))
	m.mu.RUnlock()
	return slices.DeleteFunc(logs, func(l *Log) bool { return l.dir != d || l.gone.Load() || !d.online() })
}

// Dirs describes the log dirs in the configured order.
func (m *Manager) Dirs() []DirStatus {
	out := make([]DirStatus, 0, len(m.dirs))
	for _, d := range m.dirs {
		s := DirStatus{Path: d.path, Online: d.online(), Usage: vfs.Usage{Total: -1, Usable: -1}, History: d.history}
		if e := d.failure.Load(); e != nil {
			s.Err = e.Err
		} else {
			s.Usage = d.volume.Status().Usage
		}
		m.mu.RLock()
		s.Logs = d.logs
		m.mu.RUnlock()
		out = append(out, s)
	}
	return out
}

// IsDirOnline reports whether the log dir with that path is online.
func (m *Manager) IsDirOnline(path string) bool {
	d := m.dirOf(path)
	return d != nil && d.online()
}

// dirOf returns the log dir with that path, or nil.
func (m *Manager) dirOf(path string) *logDir {
	for _, d := range m.dirs {
		if d.path == path {
			return d
		}
	}
	return nil
}

// HasOfflineDir reports whether any log dir is offline. An unknown replica may then be in it.
func (m *Manager) HasOfflineDir() bool {
	return slices.ContainsFunc(m.dirs, func(d *logDir) bool { return !d.online() })
}

// configLocked returns the configuration for a log that the caller adds to the manager before it releases mu.
// UpdateConfig only reaches the logs that are added. So a configuration from before the lock could stay for ever, and
// its retention could remove records that the present one keeps.
func (m *Manager) configLocked(topic string) *config.LogConfig { return m.o.LogConfig(topic) }

// UpdateConfig reads the configuration of one topic's logs again.
func (m *Manager) UpdateConfig(topic string) {
	cfg := m.o.LogConfig(topic)
	m.mu.RLock()
	logs := slices.Clone(m.topics[topic])
	for _, l := range m.futures {
		if l.tp.Topic == topic {
			logs = append(logs, l)
		}
	}
	m.mu.RUnlock()
	for _, l := range logs {
		l.setConfig(cfg)
	}
}

// UpdateAllConfigs reads the configuration of all logs again, after a change of the broker's defaults.
func (m *Manager) UpdateAllConfigs() {
	for _, l := range append(m.liveLogs(), m.Futures()...) {
		l.setConfig(m.o.LogConfig(l.tp.Topic))
	}
}

func (m *Manager) producerExpiry() time.Duration { return m.o.ProducerIDExpiration() }

// SyncAhead starts to sync dirs with much unsynced data. A broker calls it before it stops, while it still serves
// clients, so that Close has less to sync. Close waits for the syncs and returns their errors.
func (m *Manager) SyncAhead() {
	for _, d := range m.dirs {
		if !d.online() {
			continue
		}
		behind := 0
		for _, l := range m.logsIn(d) {
			if l.recovery.Load() < l.LogEndOffset() {
				behind++
			}
		}
		if behind < manyLogs {
			continue
		}
		m.ahead.Go(func() {
			if err := d.fs.SyncAll(); err != nil && !errors.Is(err, errors.ErrUnsupported) {
				d.ahead.Store(&err)
			}
		})
	}
}

// Close makes all records durable, completes the files and writes the clean-shutdown mark in every dir where that
// succeeded. Call it after Run has returned. If ctx ends first, the remaining logs stay as they are, and their dirs get
// no mark.
func (m *Manager) Close(ctx context.Context) error { return m.CloseBeside(ctx, func() {}) }

// CloseBeside is like Close, while another goroutine still writes to the log dirs. They stay open and locked until
// await returns.
func (m *Manager) CloseBeside(ctx context.Context, await func()) error {
	if m.closed.Swap(true) {
		return nil
	}
	var errs []error
	for _, d := range m.dirs {
		if d.online() {
			errs = append(errs, m.closeDir(ctx, d))
		}
	}
	await()
	for _, d := range m.dirs {
		errs = append(errs, d.closeHandles())
	}
	return errors.Join(errs...)
}

// manyLogs is the number of unflushed logs above which one sync of the volume is cheaper than a sync of each file.
const manyLogs = 16

func (m *Manager) closeDir(ctx context.Context, d *logDir) error {
	logs := m.logsIn(d)
	defer func() {
		for _, l := range logs {
			l.release()
		}
	}()
	// A start that ends before its verdicts leaves the evidence as it has found it: the ends, the checkpoints, and a mark
	// only if there was one.
	isUnjudged := m.o.AwaitsVerdicts && d.former != nil
	if isUnjudged && !d.history.Clean {
		return nil
	}
	sound := slices.DeleteFunc(slices.Clone(logs), func(l *Log) bool { return l.broken.Load() != nil })
	few := len(sound) < manyLogs
	if err := forEachLog(ctx, sound, "close", func(l *Log) error { return l.complete(few) }); err != nil {
		return err
	}
	m.ahead.Wait()
	if err := flushCompleted(ctx, d, sound); err != nil {
		d.noteStorageError()
		return err
	}
	if err := d.eraseJournal(d.journal.Mark()); err != nil {
		return err
	}
	if isUnjudged {
		return d.writeCleanMark(d.former.table(d.history.Start))
	}
	for _, l := range sound {
		l.segmentList.update()
	}
	d.writeLeaderships()
	if err := errors.Join(m.checkpointAll(d, logs), d.setWhole()); err != nil {
		return err
	}
	if slices.ContainsFunc(logs, func(l *Log) bool { return l.broken.Load() != nil && (l.brokeInUse.Load() || !d.history.Clean) }) {
		return nil // a log that has failed, or could not be loaded after a crash, still needs recovery
	}
	return d.writeCleanMark(d.tableOfEnds(sound))
}

// flushCompleted makes the logs durable.
func flushCompleted(ctx context.Context, d *logDir, logs []*Log) error {
	if err := d.ahead.Load(); err != nil {
		return *err // the system reports a failed write-back only once
	}
	dirty := slices.DeleteFunc(slices.Clone(logs), func(l *Log) bool { return l.recovery.Load() >= l.LogEndOffset() && !l.unsynced })
	if len(dirty) >= manyLogs {
		err := d.fs.SyncAll()
		if err == nil {
			for _, l := range dirty {
				l.recovery.Store(max(l.recovery.Load(), l.LogEndOffset()))
			}
			return nil
		}
		if !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	return forEachLog(ctx, dirty, "flush", (*Log).flushRest)
}

// forEachLog calls work for the logs in parallel, because it mostly waits for the disk.
func forEachLog(ctx context.Context, logs []*Log, what string, work func(*Log) error) error {
	var g errgroup.Group
	g.SetLimit(4 * runtime.GOMAXPROCS(0))
	for _, l := range logs {
		g.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := work(l); err != nil {
				return fmt.Errorf("%s log %s: %w", what, l.tp, err)
			}
			return nil
		})
	}
	return g.Wait()
}
