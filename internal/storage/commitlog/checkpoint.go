package commitlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// readOffsets reads a checkpoint of a log dir. A missing or empty file has no entries, and found is false.
func readOffsets(fsys vfs.FS, name string) (offsets map[cluster.TopicPartition]int64, found bool, err error) {
	data, err := vfs.ReadFile(fsys, name)
	if isNotExist(err) || err == nil && len(data) == 0 {
		return map[cluster.TopicPartition]int64{}, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	if offsets, err = logfile.DecodeOffsets(data); err != nil {
		return nil, false, fmt.Errorf("checkpoint %s/%s: %w", fsys.Path(), name, err)
	}
	return offsets, true, nil
}

// writeCheckpoint durably replaces a checkpoint file, unless the contents are the same. The file has an entry for each
// log on disk for which offset returns one. The method reads the offsets while it holds the file's lock, so that older
// offsets never replace newer ones.
func (d *logDir) writeCheckpoint(name string, logs []*Log, offset func(*Log) (int64, bool)) error {
	if !d.online() {
		return nil
	}
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	var offsets []logfile.Offset
	for _, l := range slices.Concat(logs, d.unplaced) {
		if !l.onDisk.Load() {
			continue
		}
		if o, ok := offset(l); ok && l.enterCheckpoints() {
			offsets = append(offsets, logfile.Offset{TopicPartition: l.tp, Offset: o})
		}
	}
	slices.SortStableFunc(offsets, func(a, b logfile.Offset) int { return a.Compare(b.TopicPartition) })
	offsets = slices.CompactFunc(offsets, func(a, b logfile.Offset) bool { return a.TopicPartition == b.TopicPartition })
	data := logfile.EncodeSortedOffsets(offsets)
	if last, ok := d.checkpoints.written[name]; ok && bytes.Equal(last, data) {
		return nil
	}
	if err := vfs.WriteFileAtomic(d.fs, name, data); err != nil {
		return d.ioError(fmt.Errorf("write checkpoint %s: %w", name, err))
	}
	d.checkpoints.written[name] = data
	return nil
}

// CheckpointHighWatermarks writes the high watermarks of all logs to the replication-offset-checkpoint of their dirs.
// It has no work for a dir whose logs were idle since the last call.
func (m *Manager) CheckpointHighWatermarks() error {
	if m.closed.Load() {
		return nil // Close has written them
	}
	var errs []error
	for _, d := range m.dirs {
		if !d.marksMoved.Swap(false) {
			continue
		}
		if err := m.checkpointHighWatermarks(d, m.logsIn(d)); err != nil {
			d.marksMoved.Store(true)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// noteMovedMarks is called after a change of a log's high watermark or end.
func (d *logDir) noteMovedMarks() {
	if !d.marksMoved.Load() { // appends to different logs must not write to the same memory all the time
		d.marksMoved.Store(true)
	}
}

// isWritten reports whether a log of the dir has changed in the last seconds. Background work is only paced then.
func (d *logDir) isWritten() bool { return d.marksMoved.Load() }

func (m *Manager) checkpointHighWatermarks(d *logDir, logs []*Log) error {
	return d.writeCheckpoint(logfile.HighWatermarks, logs, func(l *Log) (int64, bool) { return l.HighWatermark(), true })
}

// checkpointAll writes all checkpoints of a dir.
func (m *Manager) checkpointAll(d *logDir, logs []*Log) error {
	return errors.Join(m.checkpointRecoveryPoints(d, logs), m.checkpointLogStarts(d, logs), m.checkpointHighWatermarks(d, logs), m.checkpointCleaned(d, logs))
}

// checkpointRecoveryPoints writes a dir's recovery points.
func (m *Manager) checkpointRecoveryPoints(d *logDir, logs []*Log) error {
	return d.writeCheckpoint(logfile.RecoveryPoints, logs, func(l *Log) (int64, bool) { return l.RecoveryPoint(), true })
}

// SaveLogStarts makes the start offsets of logs durable, with one write for each log dir, so that deleted records do
// not return. It first syncs the records below them; see durableStart.
func (m *Manager) SaveLogStarts(logs []*Log) error {
	unsynced := slices.DeleteFunc(slices.Clone(logs), func(l *Log) bool { return l.durableStart() >= l.LogStartOffset() })
	errs := []error{forEachLog(context.Background(), unsynced, "flush", (*Log).flushBelowStart)}
	for _, d := range m.dirs {
		if slices.ContainsFunc(logs, func(l *Log) bool { return l.dir == d }) {
			errs = append(errs, d.usable(), m.checkpointLogStarts(d, m.logsIn(d)))
		}
	}
	return errors.Join(errs...)
}

// flushBelowStart ignores a log that is deleted meanwhile.
func (l *Log) flushBelowStart() error {
	err := l.usable()
	if err == nil {
		err = l.ioError(l.flushTo(l.LogStartOffset()))
	}
	if l.gone.Load() {
		return nil
	}
	return err
}

// checkpointLogStarts writes the start offsets that differ from the first segment's name, or whose name may not be
// durable.
func (m *Manager) checkpointLogStarts(d *logDir, logs []*Log) error {
	return d.writeCheckpoint(logfile.LogStarts, logs, func(l *Log) (int64, bool) {
		if next := l.emptied.Load(); next != noOffset {
			return next, true
		}
		start, first := l.durableStart(), l.FirstStoredOffset()
		if lost := l.segmentList.lost(); len(lost) > 0 && lost[0].Base < first && start <= first {
			return 0, false // the next start would take the lost records for deleted ones
		}
		return start, start > first || start > 0 && l.names.areUnsynced()
	})
}

// A checkpoint lists all logs of its dir, so a deletion does not rewrite it. The entries of a deleted log stay until
// the next periodic checkpoint. They have no topic id, and a start would apply them to another log of the same name.
// So they are removed before such a log is used (dropOutdated), and by a start that finds no directory (prune).

// Values of Log.checkpointed.
const (
	notCheckpointed = iota
	inCheckpoints   // a checkpoint may have an entry of the log
	leftCheckpoints // the log is deleted, and gets no further entry
)

// enterCheckpoints reports whether the log may get an entry. A list of logs can be older than a deletion.
func (l *Log) enterCheckpoints() bool {
	return l.checkpointed.Load() == inCheckpoints || l.checkpointed.CompareAndSwap(notCheckpointed, inCheckpoints)
}

// outdatedEntries lists the deleted logs that the checkpoints of a dir may still have.
type outdatedEntries struct {
	removing sync.Mutex // held while the checkpoints are rewritten; taken before their lock

	mu   sync.Mutex                        // guards the fields below; a leaf lock
	of   map[cluster.TopicPartition]uint64 // the number of the partition's last deletion
	last uint64
}

// leaveCheckpoints marks the entries of a deleted log as outdated. The caller holds mu.
func (l *Log) leaveCheckpoints() {
	if l.checkpointed.Swap(leftCheckpoints) != inCheckpoints {
		return
	}
	o := &l.dir.outdated
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.of == nil {
		o.of = map[cluster.TopicPartition]uint64{}
	}
	o.last++
	o.of[l.tp] = o.last
}

func (o *outdatedEntries) has(tp cluster.TopicPartition) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.of[tp] > 0
}

// newest returns the number of the last deletion, or 0 if no entry is outdated.
func (o *outdatedEntries) newest() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.of) == 0 {
		return 0
	}
	return o.last
}

// removeOutdated rewrites the checkpoints of a dir if they have entries of deleted logs.
func (m *Manager) removeOutdated(d *logDir) error {
	o := &d.outdated
	o.removing.Lock()
	defer o.removing.Unlock()
	newest := o.newest()
	if newest == 0 {
		return nil
	}
	// The deletions must be durable first. A log that returned without its entries would have its deleted records again.
	if err := d.fs.SyncDir("."); err != nil {
		return d.ioError(err)
	}
	if err := m.checkpointAll(d, m.logsIn(d)); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if maps.DeleteFunc(o.of, func(_ cluster.TopicPartition, n uint64) bool { return n <= newest }); len(o.of) == 0 {
		o.of = nil
	}
	return nil
}

// dropOutdated removes the entries of a partition's deleted log from the checkpoints of all online dirs.
func (m *Manager) dropOutdated(tp cluster.TopicPartition) error {
	for _, d := range m.dirs {
		if !d.online() || !d.outdated.has(tp) {
			continue
		}
		if err := m.files.WithFreeFiles(func() error { return m.removeOutdated(d) }); err != nil && d.online() {
			return err
		}
	}
	return nil
}

// prune removes the partitions without a directory from a checkpoint that has just been read.
func (d *logDir) prune(name string, offsets map[cluster.TopicPartition]int64, found map[cluster.TopicPartition]bool) error {
	before := len(offsets)
	maps.DeleteFunc(offsets, func(tp cluster.TopicPartition, _ int64) bool { return !found[tp] })
	if len(offsets) == before {
		return nil
	}
	d.checkpoints.Lock()
	defer d.checkpoints.Unlock()
	d.checkpoints.written[name] = logfile.EncodeOffsets(offsets)
	return vfs.WriteFileAtomic(d.fs, name, d.checkpoints.written[name])
}
