package commitlog

import (
	"errors"
	"slices"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// rollLocked seals the active segment and starts a new one at an offset. The sealed one is flushed in the background.
// The caller holds mu.
func (l *Log) rollLocked(base int64) (*segment.Segment, error) {
	list := *l.segments.Load()
	old := list[len(list)-1]
	replaced := old.Size() == 0 // the new segment replaces an empty one, whose range may not include the offset
	if replaced {
		if old.Base() == base {
			return old, nil
		}
		list = list[:len(list)-1]
	} else {
		if err := old.Seal(); err != nil {
			return nil, err
		}
		old.SetSynced(false) // see flushSegment
		l.producers.mapEnd = base
		if err := l.producers.takeSnapshot(); err != nil {
			return nil, err
		}
	}
	s := l.newSegment(base)
	if l.onDisk.Load() {
		if err := s.Create(); err != nil {
			return nil, err
		}
	}
	l.names.change()
	l.touch(time.Now().UnixMilli())
	l.setSegments(append(slices.Clone(list), s))
	if replaced { // not before: a log without any segment would begin at 0 after a power cut
		if err := l.discard([]*segment.Segment{old}); err != nil {
			return nil, err
		}
	}
	end := l.EndOffsetMetadata()
	l.setEnd(OffsetMetadata{Offset: end.Offset, SegmentBase: base})
	l.orderFlush(base)
	return s, nil
}

// saveCheckpoints writes outdated checkpoints in the partition's directory.
func (l *Log) saveCheckpoints(durably bool) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	if !l.onDisk.Load() {
		return nil
	}
	if err := l.abortedCounts.save(l, durably); err != nil {
		return err
	}
	return l.saveEpochs(durably)
}

// saveEpochs writes leader-epoch-checkpoint. The caller holds saving.
func (l *Log) saveEpochs(durably bool) error {
	data, version, want := l.epochs.pending(durably)
	if !want {
		return nil
	}
	name := l.path(logfile.LeaderEpochs)
	write := vfs.WriteFile
	if durably {
		write = vfs.WriteFileSync
	}
	if err := write(l.dir.fs, name+".tmp", data); err != nil {
		return err
	}
	if err := l.dir.fs.Rename(name+".tmp", name); err != nil {
		return err
	}
	l.names.change()
	l.epochs.wrote(version, durably)
	return nil
}

// saveLater writes files in the background: the epoch file, which must be durable if batches with these epochs do not
// need recovery any more, and the index files. Otherwise the index files would be created with their first entries, or
// at the latest when the log is closed. Creating two files for each of thousands of logs would then delay the shutdown.
func (l *Log) saveLater() error {
	if !l.onDisk.Load() || l.usable() != nil {
		return nil
	}
	if err := l.saveCheckpoints(l.recovery.Load() > 0); err != nil {
		return err
	}
	l.segmentList.update()
	l.saving.Lock()
	defer l.saving.Unlock()
	s := l.active()
	if !l.onDisk.Load() || l.gone.Load() || s.HasIndexes() {
		return nil
	}
	l.names.change()
	return s.MakeIndexes()
}

// discard removes segments from use. Their files get the suffix ".deleted" and are deleted after file.delete.delay.ms.
func (l *Log) discard(list []*segment.Segment) error {
	if err := l.segmentList.unlist(list, segment.Leaving); err != nil {
		return err
	}
	delay := l.cfg.Load().FileDeleteDelay
	for _, s := range list {
		switch {
		case !l.onDisk.Load():
		case l.staged: // it has no readers, and may need the space
			if err := s.RemoveFiles(); err != nil {
				return err
			}
		default:
			if err := s.Rename(logfile.DeletedSuffix); err != nil {
				return err
			}
			l.m.unlinkLater(l, s, delay)
		}
		s.Drop()
	}
	l.names.change()
	return nil
}

// discardDurably does the same for segments that must not return after a power cut. It begins with the last one, so
// that a power cut in between leaves a shorter log and not one with a hole.
func (l *Log) discardDurably(list []*segment.Segment) error {
	list = slices.Clone(list)
	slices.Reverse(list)
	if len(list) == 0 || !l.onDisk.Load() {
		return l.discard(list)
	}
	return errors.Join(l.discard(list), l.dir.fs.SyncDir(*l.name.Load()))
}

// complete ends the use of the log at shutdown. It writes the data that appends have left in memory, without a sync. It
// has nothing to do for a log without changes since the start or since it was settled. flushedAlone is set if
// flushRest follows. The checkpoints are then written durably at once, because it would write them again.
func (l *Log) complete(flushedAlone bool) error {
	l.lockSegments()
	defer l.unlockSegments()
	if l.gone.Load() {
		return nil
	}
	if flushedAlone && l.touched {
		if err := l.saveCheckpoints(true); err != nil {
			return err
		}
	}
	if l.onDisk.Load() {
		if err := l.writeRest(); err != nil {
			return err
		}
	}
	l.gone.Store(true)
	l.owedFiles.set(l.dir.volume, 0)
	return nil
}

// writeRest writes the data that appends have left in memory. The caller holds mu.
func (l *Log) writeRest() error {
	if l.touched {
		if err := l.active().Seal(); err != nil {
			return err
		}
		l.names.change()
		if l.producers.Len() > 0 || len(l.producers.snapshots) > 0 {
			if err := l.producers.takeSnapshot(); err != nil {
				return err
			}
		}
		l.touched, l.unsynced = false, true
	}
	if err := l.saveCheckpoints(false); err != nil {
		return err
	}
	return l.writePartitionMeta()
}

// flushRest makes a single completed log durable.
func (l *Log) flushRest() error {
	if !l.onDisk.Load() {
		return nil
	}
	if l.unsynced {
		if s := l.active(); s.Size() > 0 {
			if err := s.Sync(true); err != nil {
				return err
			}
		}
		if err := l.syncFile(logfile.Name(l.producers.mapEnd, logfile.SnapshotSuffix)); err != nil {
			return err
		}
	}
	if err := l.flushTo(l.LogEndOffset()); err != nil {
		return err
	}
	return l.saveCheckpoints(true)
}

// release closes the files of a completed log.
func (l *Log) release() {
	for _, s := range *l.segments.Load() {
		s.Drop()
	}
}
