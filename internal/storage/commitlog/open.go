package commitlog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/clock"
	"klamm/internal/base/memory"
	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// Open checks and writes meta.properties, and locks and loads all log dirs. It fails if a dir belongs to another
// cluster or broker (*MetaMismatchError), or is locked by another process (*vfs.LockedError), or has a file of a later
// release (*logfile.VersionError). A dir that cannot be read or written stays offline, if another one works. So does a
// partition that is in two dirs (but see Options.Deleted).
func Open(ctx context.Context, o Options) (*Manager, error) {
	o.setDefaults()
	m := &Manager{
		o: o, log: o.Log, steady: clock.NewSteady(), topics: map[string][]*Log{}, ids: map[cluster.TopicID]int{}, withoutID: map[*Log]struct{}{},
		logs: map[cluster.TopicPartition]*Log{}, futures: map[cluster.TopicPartition]*Log{}, preferred: map[cluster.TopicPartition]string{},
	}
	m.age = clock.NewCompared(o.Clock, lastWrite(o.Dirs), func(step time.Duration) {
		m.log.Warn("the clock of this machine was set forward. If it is wrong, set it back within a day: until then no records are deleted earlier because of it", "step", step)
	})
	m.files = segment.NewOpenFiles(o.MaxOpenFiles)
	m.untraced.start.Dirs, m.untraced.deleted = integrity.DirsNotCompared, map[logfile.Replica]cluster.MissingRecords{}
	m.retainer.m, m.retainer.erasures = m, wait.NewSignal()
	m.queue.init()
	m.removal.init()
	for _, spec := range o.Dirs {
		d := &logDir{m: m, path: spec.Path, fs: spec.FS, volume: spec.Volume,
			flushes: newFlushQueue(), rounds: newJournalQueue(), grown: make(chan *segment.Segment, writeBackBacklog)}
		if d.fs != nil && d.volume == nil {
			d.volume = volume.New(d.path, d.fs.Usage, nil)
			d.volume.Refresh()
		}
		d.checkpoints.written = map[string][]byte{}
		d.marksMoved.Store(true)
		if d.fs == nil {
			d.failure.Store(&StorageError{Dir: d.path, Err: spec.Err})
			m.log.Error("cannot open a log dir, its partitions are offline", "dir", d.path, "err", spec.Err)
		}
		m.dirs = append(m.dirs, d)
	}
	if err := m.openDirs(ctx); err != nil {
		for _, d := range m.dirs {
			err = errors.Join(err, d.closeHandles())
		}
		return nil, err
	}
	return m, nil
}

// lastWrite returns the time at which the broker last wrote to its log dirs, or zero if that is unknown.
func lastWrite(dirs []DirSpec) (last time.Time) {
	for _, d := range dirs {
		if d.FS == nil {
			continue
		}
		for _, name := range []string{logfile.CleanShutdown, logfile.HighWatermarks, logfile.RecoveryPoints, logfile.Replicas} {
			if fi, err := d.FS.Stat(name); err == nil && fi.ModTime().After(last) {
				last = fi.ModTime()
			}
		}
	}
	return last
}

func (m *Manager) openDirs(ctx context.Context) error {
	for _, d := range m.dirs { // before any dir changes
		if err := d.refuseUnknown(); err != nil {
			return err
		}
	}
	for _, d := range m.dirs {
		if err := m.claim(d); err != nil {
			return err
		}
	}
	var g errgroup.Group
	for _, d := range m.dirs {
		if d.online() {
			g.Go(func() error { return m.loadDir(ctx, d) })
		}
	}
	if err := g.Wait(); err != nil {
		return err
	}
	var offline []error
	for _, d := range m.dirs {
		if e := d.failure.Load(); e != nil {
			offline = append(offline, e)
		}
	}
	if len(offline) == len(m.dirs) {
		return fmt.Errorf("no log dir can be used: %w", errors.Join(offline...))
	}
	return m.placeLoaded()
}

// refuseUnknown returns an error if the dir has something that a start would destroy or take for lost: a file of a
// later release, or a symbolic link in the place of a partition's directory. It leaves other errors to those who use
// the files.
func (d *logDir) refuseUnknown() error {
	if !d.online() {
		return nil
	}
	for _, name := range logfile.Versioned() {
		var later *logfile.VersionError
		if _, err := d.readOwn(name); errors.As(err, &later) {
			return err
		}
	}
	entries, _ := d.fs.ReadDir(".")
	for _, e := range entries {
		name := path.Join(d.path, e.Name())
		if err := logfile.CheckDirVersion(name); err != nil {
			return err
		}
		if e.Type()&fs.ModeSymlink == 0 {
			continue
		}
		if _, suffix, ok := logfile.ParseDir(e.Name()); ok && suffix == "" {
			return fmt.Errorf("%s is a symbolic link, and klamm does not follow links in a log dir. "+
				"Replace it with the directory that it points to. To keep the partition on that disk, remove the link and add the directory's parent to log.dirs", name)
		}
	}
	return nil
}

// claim locks a dir and checks that it belongs to this broker.
func (m *Manager) claim(d *logDir) error {
	if !d.online() {
		return nil
	}
	var err error
	if d.lock, err = d.fs.Lock(logfile.Lock); err == nil {
		err = claimMeta(d.fs, m.o.ClusterID, m.o.BrokerID, d.openRegister)
	}
	return m.orOffline(d, err)
}

// orOffline takes a dir offline after an error of the file system. It returns any other error, which stops the start.
func (m *Manager) orOffline(d *logDir, err error) error {
	if err == nil {
		return nil
	}
	var pe *fs.PathError
	var le *os.LinkError
	var locked *vfs.LockedError
	if errors.As(err, &locked) || !errors.As(err, &pe) && !errors.As(err, &le) {
		return err
	}
	d.fail(err)
	return nil
}

// loadDir loads all logs of a dir.
func (m *Manager) loadDir(ctx context.Context, d *logDir) error {
	began := time.Now()
	d.openJournal()
	clean := d.history.Clean
	if clean {
		if err := d.removeCleanMark(); err != nil {
			return m.orOffline(d, err)
		}
	}
	entries, err := d.fs.ReadDir(".")
	if err != nil {
		return m.orOffline(d, err)
	}
	d.readLeaderships()
	points, pointKnown := m.readCheckpoint(d, logfile.RecoveryPoints)
	starts, _ := m.readCheckpoint(d, logfile.LogStarts)
	marks, marksKnown := m.readCheckpoint(d, logfile.HighWatermarks)
	cleaned, _ := m.readCheckpoint(d, logfile.CleanerOffsets)

	var logs []unloadedLog
	found := map[cluster.TopicPartition]bool{}
	for _, e := range entries {
		tp, future, ok := m.partitionOf(d, e)
		if !ok {
			continue
		}
		found[tp] = true
		at := loadState{clean: clean, recoveryPoint: points[tp], pointKnown: pointKnown, start: starts[tp], highWatermark: marks[tp], cleaned: cleaned[tp]}
		at.journaled = d.journaled[e.Name()]
		logs = append(logs, unloadedLog{tp: tp, name: e.Name(), future: future, at: at})
	}
	d.journaled = nil
	d.examineCache(logs)
	err = m.loadLogs(ctx, d, logs)
	if err == nil {
		err = d.miss(found, points, marks, pointKnown || marksKnown)
	}
	if err == nil {
		err = errors.Join(d.prune(logfile.RecoveryPoints, points, found), d.prune(logfile.LogStarts, starts, found),
			d.prune(logfile.HighWatermarks, marks, found), d.prune(logfile.CleanerOffsets, cleaned, found))
	}
	if err == nil && !pointKnown && len(logs) == 0 {
		// From now on, a missing checkpoint means that it was removed, and not that the logs are new.
		err = vfs.WriteFileAtomic(d.fs, logfile.RecoveryPoints, logfile.EncodeOffsets(nil))
	}
	if err != nil {
		return m.orOffline(d, err)
	}
	if d.hadErrors.Load() {
		d.rewriteLostInTrash()
	}
	m.log.Info("loaded log dir", "dir", d.path, "logs", len(logs), "clean", clean, "duration", time.Since(began))
	return nil
}

// unloadedLog is a partition's directory that was found in a log dir.
type unloadedLog struct {
	tp     cluster.TopicPartition
	name   string // of the directory
	future bool
	at     loadState
}

// logLoadsMax limits the buffers of a recovery, because a small container may see all processors of a large machine.
const logLoadsMax = 64

// loadLogs loads logs of a dir, several at a time. Each goroutine loads many of them, because a new one for each log
// would have to grow its stack first.
func (m *Manager) loadLogs(ctx context.Context, d *logDir, logs []unloadedLog) error {
	g, ctx := errgroup.WithContext(ctx)
	var taken atomic.Int64
	for range max(m.o.RecoveryThreads, min(runtime.GOMAXPROCS(0), memory.Fit(logLoadsMax))) {
		g.Go(func() error {
			for {
				i := int(taken.Add(1)) - 1
				if i >= len(logs) {
					return nil
				}
				if err := ctx.Err(); err != nil {
					return err
				}
				u := logs[i]
				l := newLog(m, d, u.tp, cluster.TopicID{}, m.o.LogConfig(u.tp.Topic))
				l.name.Store(&u.name)
				l.future.Store(u.future)
				l.checkpointed.Store(inCheckpoints)
				noted := d.register.entryOf(u.tp).Missing
				l.learn(func(f *integrity.Facts) { f.Noted = noted })
				if err := m.loadLog(l, u.at); err != nil {
					return err
				}
			}
		})
	}
	return g.Wait()
}

// partitionOf reports whether an entry of a log dir is a partition to load, or a copy of one (future). It queues
// deleted directories for removal.
func (m *Manager) partitionOf(d *logDir, e fs.DirEntry) (tp cluster.TopicPartition, future, ok bool) {
	name := e.Name()
	if !e.IsDir() || name == config.EtcdInLogDir || logfile.IsAsideDir(name) {
		return tp, false, false
	}
	if strings.HasSuffix(name, logfile.DeleteDirSuffix) && logfile.IsSpecialDir(name, logfile.DeleteDirSuffix) {
		if !m.unfinished.add(d, name) {
			m.removeLater(d, name)
		}
		return tp, false, false
	}
	if tp, future = logfile.ParseFutureDir(name); future {
		return tp, true, true
	}
	if logfile.IsSpecialDir(name, logfile.StrayDirSuffix) {
		d.addStray(name)
	} else {
		tp, ok = logfile.ParsePartitionDir(name)
	}
	if !ok {
		m.log.Warn("ignoring a directory that does not belong to a partition", "dir", d.path, "name", name)
	}
	return tp, false, ok
}

// readCheckpoint reads a checkpoint. known is false if it is missing, empty or unreadable. Recovery then begins at the
// start of the logs.
func (m *Manager) readCheckpoint(d *logDir, name string) (offsets map[cluster.TopicPartition]int64, known bool) {
	offsets, known, err := readOffsets(d.fs, name)
	if err != nil {
		m.log.Warn("cannot read a checkpoint, recovering the logs from their start", "dir", d.path, "err", err)
		return nil, false
	}
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	d.checkpoints.written[name] = logfile.EncodeOffsets(offsets)
	return offsets, known
}

// breakOff takes a log offline that could not be loaded. Its values in the checkpoints do not change.
func breakOff(l *Log, at loadState, err error) {
	l.release()
	l.setSegments([]*segment.Segment{l.newSegment(0)})
	l.loadStart(at.start)
	l.recovery.Store(at.recoveryPoint)
	l.cleaned.Store(at.cleaned)
	l.marks.hw = OffsetMetadata{Offset: at.highWatermark, Position: -1}
	l.touched, l.metaDone = false, true
	l.broken.Store(&StorageError{Dir: l.dir.path, Err: err})
}

func (m *Manager) loadLog(l *Log, at loadState) error {
	err := load(l, at)
	if errors.Is(err, errOldMessages) {
		if err = convertOldMessages(l); err == nil {
			err = load(l, at)
		}
	}
	if err != nil {
		err = fmt.Errorf("load log %s/%s: %w", l.dir.path, *l.name.Load(), err)
		if vfs.OutOfFiles(err) || volumeError(err) || errors.Is(err, syscall.EIO) && !l.dir.outlives(err) {
			return err
		}
		breakOff(l, at, err)
		m.log.Error("cannot load a partition, it is offline on this broker. Repair its directory, or remove it to copy the partition from another replica, and restart the broker",
			"partition", l.tp.String(), "dir", l.dir.path, "errno", errno(err), "err", err)
	} else if at.isAheadOf(l) {
		l.dir.checkpointsAhead.Store(true)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.loaded = append(m.loaded, l)
	return nil
}
