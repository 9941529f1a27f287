package commitlog

import (
	"errors"
	"os"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/config"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// Flush makes all appended records durable.
func (l *Log) Flush() error {
	if err := l.usable(); err != nil {
		return err
	}
	return l.ioError(l.flushTo(l.LogEndOffset()))
}

// needsFlush reports whether the records before an offset must be durable before anybody confirms them, and are not.
//
// Whatever flush.messages is, that holds up to an abort marker. Its coordinator forgets the abort once the marker is
// confirmed. Before transaction.version 2, the producer's next commit has the same epoch, and would end the aborted
// records if a power cut had taken their marker.
func (l *Log) needsFlush(end int64, cfg *config.LogConfig) bool {
	durable := l.DurableEnd()
	return cfg.FlushMessages > 0 && end-durable >= cfg.FlushMessages || durable < min(end, l.abortEnd.Load())
}

// flushIfDue applies flush.ms. It also applies flush.messages to records for which nobody waits, as after a kill or a
// change of the setting.
func (l *Log) flushIfDue() error {
	end := l.LogEndOffset()
	waited := time.Duration(clock.Millis()-l.flushedMs.Load()) * time.Millisecond
	if l.usable() != nil || l.AwaitsFlush(end) || waited < l.cfg.Load().FlushMs {
		return nil
	}
	return l.ioError(l.flushTo(end))
}

// flushTo makes the present records below an offset durable, and raises the recovery point above them. Appends go on
// while it waits for the disk.
func (l *Log) flushTo(offset int64) error {
	// The offset may be from before a truncation. Records that take its place during the flush are not durable.
	l.mu.Lock()
	end, truncations := l.EndOffsetMetadata(), l.truncations.Load()
	l.mu.Unlock()
	if err := l.flushAsOf(min(offset, end.Offset), truncations); err != nil || offset < end.Offset {
		return err
	}
	l.journal.advance(end, truncations)
	return nil
}

// flushAsOf does the work of flushTo, with arguments that were read under mu. The caller may still hold mu.
func (l *Log) flushAsOf(offset, truncations int64) error {
	from := l.recovery.Load()
	list := *l.segments.Load()
	i := max(floorSegment(list, from), 0)
	// If the records of a segment were durable before it was sealed, because of a flush or the last shutdown, its
	// indexes may still not be.
	for i > 0 && !list[i-1].IsSynced() {
		i--
	}
	if offset <= from && (i == len(list)-1 || list[i].IsSynced()) {
		return nil
	}
	for ; i < len(list) && list[i].Base() < offset; i++ {
		if err := l.flushSegment(list[i], i < len(list)-1, from); err != nil {
			return err
		}
	}
	// The epochs must be durable before the recovery point passes their batches, and the file names before either.
	if err := l.saveCheckpoints(true); err != nil {
		return err
	}
	if err := l.syncNames(); err != nil {
		return err
	}
	l.flushedMs.Store(clock.Millis())
	l.marks.Lock()
	if l.truncations.Load() == truncations {
		l.recovery.Store(max(l.recovery.Load(), offset))
	}
	l.marks.Unlock()
	l.segmentList.update()
	return nil
}

func (l *Log) flushSegment(s *segment.Segment, sealed bool, from int64) error {
	// The flag of an active segment is from a flush that a truncation has overtaken.
	if sealed && s.IsSynced() || s.Size() == 0 {
		return nil
	}
	if !s.Acquire() {
		return l.usable() // a segment that retention or a truncation has deleted needs no flush
	}
	defer s.Release()
	err := s.Sync(sealed)
	if errors.Is(err, segment.ErrRemoved) {
		return l.usable()
	}
	if err != nil {
		return err
	}
	if sealed {
		s.SetSynced(true)
	}
	if s.Base() < from {
		return nil
	}
	return l.syncFile(logfile.Name(s.Base(), logfile.SnapshotSuffix))
}

// syncFile syncs a file of the partition's directory if it exists.
func (l *Log) syncFile(name string) error {
	f, err := l.dir.fs.OpenFile(l.path(name), os.O_RDWR, 0)
	if isNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	err = f.Sync()
	_ = f.Close() // already synced, so an error of Close does not matter
	return err
}

// fileNames counts the changes of the names in a partition's directory, and how many of them are durable. With a flag,
// a flush would take the unfinished sync of another one for its own.
type fileNames struct{ changes, synced atomic.Int64 }

func (n *fileNames) change()           { n.changes.Add(1) }
func (n *fileNames) areUnsynced() bool { return n.synced.Load() < n.changes.Load() }

// syncNames makes the names of the partition's files durable. The first call also does so for the directory's own name
// and partition.metadata.
func (l *Log) syncNames() error {
	if changes := l.names.changes.Load(); changes > l.names.synced.Load() {
		if err := l.dir.fs.SyncDir(*l.name.Load()); err != nil {
			return err
		}
		l.names.synced.Store(changes) // a slower flush may lower it, which only costs another sync
	}
	if l.metaSynced.Load() {
		return nil
	}
	if err := l.syncFile(logfile.PartitionMeta); err != nil {
		return err
	}
	if err := l.dir.fs.SyncDir("."); err != nil {
		return err
	}
	l.metaSynced.Store(true)
	return nil
}
