package commitlog

import (
	"fmt"
	"os"
	"path"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// This file describes held directories for a restoration, and keeps those that the metadata store cannot account
// for.

// prepareHold returns the logs of partitions that are about to be deleted. A log that may lack records gets a
// directory even if it is empty, because only the directory's name keeps that doubt.
func (m *Manager) prepareHold(tps []cluster.TopicPartition) (logs []*Log) {
	for _, tp := range tps {
		l, there := m.Get(tp)
		if !there {
			l, there = m.openDoubted(tp)
		}
		if !there {
			continue
		}
		if logs = append(logs, l); !l.Complete() {
			l.mu.Lock()
			if l.usable() == nil {
				_ = l.materialize() // the deletion reports a failed dir
			}
			l.mu.Unlock()
		}
	}
	return logs
}

// openDoubted opens a replica in doubt that only a register knows. A power cut may have taken its directory, and no
// controller names a replica to a starting broker once its topic is being deleted.
func (m *Manager) openDoubted(tp cluster.TopicPartition) (*Log, bool) {
	_, entry, _ := m.home(tp, cluster.TopicID{})
	isHeld := func(h HeldLog) bool { return h.Partition == tp.Partition }
	if entry.ID.IsZero() || entry.Missing == cluster.NothingMissing || slices.ContainsFunc(m.Held(entry.ID), isHeld) {
		return nil, false
	}
	if _, err := m.findOrAdd(tp, entry.ID, false); err != nil {
		return nil, false // its dir has just failed, and keeps the entry
	}
	return m.Get(tp)
}

// noteHeld remembers the ends of logs that were just deleted, so that Examine need not load them.
func (m *Manager) noteHeld(logs []*Log) {
	for _, l := range logs {
		if !l.gone.Load() || l.broken.Load() != nil || !l.onDisk.Load() {
			continue
		}
		report := l.Report()
		m.removal.mu.Lock()
		for _, x := range m.removal.held[l.TopicID()][l.tp.Partition] {
			if x.name == *l.name.Load() {
				x.held.report, x.held.unacked, x.held.written = &report, l.unacked.Load(), writtenMarkOf(*l.segments.Load())
			}
		}
		m.removal.mu.Unlock()
	}
}

// Examine describes the log in a held directory, as a replica does for an election. The first call after a start loads
// the log, because the directory may have lost records since it got its name.
func (m *Manager) Examine(h HeldLog) (cluster.ReplicaLog, error) {
	held := h.held
	held.loading.Lock()
	defer held.loading.Unlock()
	m.removal.mu.Lock()
	known := held.report
	m.removal.mu.Unlock()
	if known != nil {
		return *known, nil
	}
	l, err := m.loadToRead(h)
	if err != nil {
		return cluster.ReplicaLog{}, err
	}
	defer l.abandon()
	report := l.Report()
	m.removal.mu.Lock()
	held.report = &report
	m.removal.mu.Unlock()
	return report, nil
}

// OldestHeld returns the earliest timestamp of the first batches in held directories, without loading their logs. No
// retention by time removes a record before that timestamp has expired. It returns 0 if one is not known.
func (m *Manager) OldestHeld(held []HeldLog) (oldestMs int64) {
	for _, h := range held {
		ms, hasRecords := h.of.dir.firstTimestampIn(h.of.name)
		switch {
		case !hasRecords:
		case ms <= 0:
			return 0
		case oldestMs == 0 || ms < oldestMs:
			oldestMs = ms
		}
	}
	return oldestMs
}

// firstTimestampIn returns the timestamp of the first batch in a directory, or 0 if it cannot be read.
func (d *logDir) firstTimestampIn(name string) (ms int64, hasRecords bool) {
	entries, err := d.fs.ReadDir(name)
	if err != nil {
		return 0, true
	}
	for _, e := range entries { // their names sort by offset
		if _, suffix, ok := logfile.ParseName(e.Name()); !ok || suffix != logfile.LogSuffix {
			continue
		}
		f, err := d.fs.OpenFile(path.Join(name, e.Name()), os.O_RDONLY, 0)
		if err != nil {
			return 0, true
		}
		size, err := f.Size()
		first, _ := logfile.Segment{File: f, Size: size}.Summary(0) // zero after an error
		_ = f.Close()                                               // it was only read
		if err != nil || size > 0 {
			return first.MaxTimestamp, true
		}
	}
	return 0, false
}

// loadToRead loads the log in a directory that stays held. The caller holds loading, and must abandon the log.
func (m *Manager) loadToRead(h HeldLog) (*Log, error) {
	x := h.of
	m.removal.mu.Lock()
	isHeld := x.held != nil && !h.held.taken
	m.removal.mu.Unlock()
	if !isHeld {
		return nil, fmt.Errorf("%s was restored or removed", x.name)
	}
	l, err := m.openHeld(x, h.held, cluster.TopicPartition{Topic: h.Topic, Partition: h.Partition})
	if err != nil {
		l.abandon()
		return nil, fmt.Errorf("load %s: %w", x.name, err)
	}
	return l, nil
}

// abandon closes a log that was loaded and is not used. Its files stay.
func (l *Log) abandon() {
	l.mu.Lock()
	l.gone.Store(true)
	l.owedFiles.set(l.dir.volume, 0)
	l.dropEnd()
	l.mu.Unlock()
	l.release()
}

// KeepInTrash lets a log be held like that of any deleted topic, but with the mark of Keep. A restoration takes it back
// and removes the mark. LetGo sets it aside.
func (l *Log) KeepInTrash() error {
	err := l.Keep()
	if err == nil {
		l.kept.Store(false)
	}
	return err
}

// Kept reports whether a held directory may have the mark of Keep.
func (h HeldLog) Kept() bool {
	if h.of == nil {
		return false
	}
	_, err := h.of.dir.fs.Stat(path.Join(h.of.name, logfile.Keep))
	return !isNotExist(err)
}

// SetHeldAside gives held directories a name that ends in "-stray", so that they stay until a person removes them. It
// skips those that were restored in the meantime.
func (m *Manager) SetHeldAside(logs []HeldLog) {
	renamed := map[*logDir]bool{}
	for _, h := range logs {
		x := h.of
		m.removal.mu.Lock()
		isHeld := x.held != nil && !x.held.taken
		if isHeld {
			m.removal.take(x)
		}
		m.removal.mu.Unlock()
		if !isHeld {
			continue
		}
		tp := cluster.TopicPartition{Topic: h.Topic, Partition: h.Partition}
		name := logfile.SuffixedDirName(tp, logfile.StrayDirSuffix)
		if err := x.dir.fs.Rename(x.name, name); isNotExist(err) {
			continue // removed by hand
		} else if err != nil {
			m.removal.putBack(x)
			m.log.Warn("cannot set the log of a deleted topic aside, retrying later", "dir", x.dir.path, "name", x.name, "errno", errno(err), "err", err)
			continue
		}
		renamed[x.dir] = true
		x.dir.addStray(name)
		m.log.Warn("kept the log of a deleted replica: the metadata store was restored to an earlier state, and cannot tell whether its records are still needed",
			"partition", tp.String(), "id", h.TopicID, "dir", x.dir.path, "name", name)
	}
	for d := range renamed {
		if err := d.fs.SyncDir("."); err != nil {
			m.log.Error("cannot sync a log dir after setting logs aside", "dir", d.path, "err", d.ioError(err))
		}
	}
}

// take removes a held directory from the queue. The caller holds mu.
func (r *removals) take(x *removal) {
	r.unholdLocked(x)
	x.held.taken = true
}

// putBack undoes take.
func (r *removals) putBack(x *removal) {
	r.mu.Lock()
	x.held.taken = false
	r.mu.Unlock()
	r.add(x)
}
