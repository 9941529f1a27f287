package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// loadState is the information of a log dir about a log before it is loaded.
type loadState struct {
	clean         bool  // the last shutdown was clean
	recoveryPoint int64 // from the checkpoint; all records below are durable
	pointKnown    bool  // there was a readable checkpoint of recovery points
	start         int64 // from the checkpoint; 0 if it has no entry
	highWatermark int64
	cleaned       int64 // from the cleaner's checkpoint
	journaled     int64 // the end of its last entry in the journal, or 0
	cache         cacheState
}

// isAheadOf reports whether the loaded log ends before one of its checkpoints.
func (at loadState) isAheadOf(l *Log) bool {
	return max(at.recoveryPoint, at.highWatermark, at.cleaned) > l.LogEndOffset()
}

// loader reads one partition's directory (Kafka: LogLoader). No other goroutine uses the log before it is loaded.
type loader struct {
	l     *Log
	at    loadState
	files segment.FileSizes // names and sizes; -1 for checkpoints and the like
	// modifiedMs has the modification times of the segments, by their bases.
	modifiedMs map[int64]int64
	// recoveredFrom is the base of the first segment that recovery rebuilt.
	recoveredFrom int64
	stopped       bool               // original value of at.clean, which loading clears if it has to recover
	staleIndexes  []*segment.Segment // segments with an unusable index that recovery does not rebuild
	staleAborted  []*segment.Segment // the same for the transaction index
	beforeGaps    []beforeGap        // recovered segments that may have lost their last batches
	rewritten     int                // the number of files that the disk had lost writes to
	// skipped stands for the records between the end and the start of a log. It is nil if there are none.
	skipped *logfile.ListedSegment
}

// beforeGap is a segment whose records end before the next one begins.
type beforeGap struct {
	*segment.Segment
	end int64
}

// load opens the log from its files. After a clean shutdown it only reads the ends of the indexes and of the active
// segment. Otherwise it checks every batch from the recovery point on, cuts the log at the first bad one (see
// setAside), and rebuilds indexes, leader epochs and producer state. If an index is missing or damaged, it is rebuilt
// from its segment. That is no reason to doubt any record.
func load(l *Log, at loadState) error {
	ld := &loader{l: l, at: at, stopped: at.clean}
	l.onDisk.Store(true)
	if err := ld.list(); err != nil {
		return err
	}
	if err := ld.finishSwaps(); err != nil {
		return err
	}
	if err := ld.rewriteLost(); err != nil {
		return err
	}
	if err := ld.readPartitionMeta(); err != nil {
		return err
	}
	if err := ld.findOldMessages(); err != nil {
		return err
	}
	if err := ld.openSegments(); err != nil {
		return err
	}
	if err := ld.rebuildIndexes(); err != nil {
		return err
	}
	end, err := ld.findEnd()
	if err != nil {
		return err
	}
	ld.checkEnd(end)
	if end < at.start && ld.stopped {
		// After a clean shutdown the end of a log is never before its start.
		l.m.log.Warn("ignoring a log start offset beyond the end of a cleanly closed log",
			"partition", l.tp.String(), "start", at.start, "end", end, "file", logfile.LogStarts)
		ld.at.start = 0
		l.loadStart((*l.segments.Load())[0].Base())
	} else if end < at.start {
		if err := ld.skipToStart(end); err != nil {
			return err
		}
		end = at.start
	}
	ld.publish(end)
	if err := ld.checkSegments(); err != nil {
		return err
	}
	for _, s := range *l.segments.Load() {
		s.SuspendFiles()
	}
	return nil
}

// skipToStart continues a log that ends before its start with an empty segment there, so that it would use no offset
// twice as a leader. The records in between count as a lost segment. That happens after a crash while the log was
// emptied, or after a power cut under a program that saves a start without a sync.
func (ld *loader) skipToStart(end int64) error {
	l := ld.l
	if err := l.active().Seal(); err != nil {
		return err
	}
	s := l.newSegment(ld.at.start)
	if err := l.makeSegmentFile(s); err != nil {
		return err
	}
	l.setSegments(append(slices.Clone(*l.segments.Load()), s))
	l.epochs.truncateFromEnd(end)
	l.producers.mapEnd = s.Base()
	ld.skipped = &logfile.ListedSegment{Base: end, Size: 1, Lost: true}
	return nil
}

// list reads the directory and removes files that a crash has left unfinished.
func (ld *loader) list() error {
	ld.modifiedMs = map[int64]int64{}
	entries, err := ld.l.dir.fs.ReadDir(*ld.l.name.Load())
	if err != nil {
		return err
	}
	ld.files = make(map[string]int64, len(entries))
	minCleaned := int64(math.MaxInt64)
	for _, e := range entries {
		name := e.Name()
		if e.IsDir() {
			if strings.HasPrefix(name, logfile.CutPrefix) || strings.HasPrefix(name, logfile.LostPrefix) {
				if err := ld.foundAside(e); err != nil {
					return err
				}
			}
			continue
		}
		switch name {
		case logfile.MovedHere:
			ld.l.movedHere = true
		case logfile.HasGaps:
			ld.l.hasGaps = true
		case logfile.Filled:
			ld.l.filled.Store(true)
		case logfile.Keep:
			ld.l.kept.Store(true)
		}
		if logfile.IsSegmentList(name) {
			if err := ld.foundSegmentList(name); err != nil {
				return err
			}
			continue
		}
		if strings.HasSuffix(name, logfile.CleanedSuffix) {
			if offset, _, ok := logfile.ParseName(name); ok {
				minCleaned = min(minCleaned, offset)
			}
		}
		if strings.HasSuffix(name, logfile.DeletedSuffix) || strings.HasSuffix(name, logfile.CleanedSuffix) || strings.HasSuffix(name, ".tmp") {
			if err := ld.remove(name); err != nil {
				return err
			}
			continue
		}
		size := int64(-1)
		if base, suffix, ok := logfile.ParseName(name); ok { // the sizes of checkpoints are not needed
			fi, err := e.Info()
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return err
			}
			size = fi.Size()
			if strings.HasPrefix(suffix, logfile.LogSuffix) { // also a ".swap"
				ld.modifiedMs[base] = max(ld.modifiedMs[base], fi.ModTime().UnixMilli())
			}
		}
		ld.files[name] = size
	}
	// A ".swap" next to a later ".cleaned" belongs to an unfinished split. The original segments still exist.
	for name := range ld.files {
		if offset, _, ok := logfile.ParseName(name); ok && strings.HasSuffix(name, logfile.SwapSuffix) && offset >= minCleaned {
			if err := ld.remove(name); err != nil {
				return err
			}
		}
	}
	return nil
}

func (ld *loader) remove(name string) error {
	delete(ld.files, name)
	return removeIfThere(ld.l.dir.fs.Remove(ld.l.path(name)))
}

// finishSwaps replaces segments with the output of a finished compaction.
func (ld *loader) finishSwaps() error {
	if !ld.hasSwaps() {
		return nil
	}
	low, high := int64(math.MaxInt64), int64(math.MinInt64)
	for name, size := range ld.files {
		offset, suffix, ok := logfile.ParseName(name)
		if !ok || suffix != logfile.LogSuffix+logfile.SwapSuffix {
			continue
		}
		next, err := ld.nextOffset(name, offset, size)
		if err != nil {
			return err
		}
		low, high = min(low, offset), max(high, next)
	}
	for _, name := range slices.Sorted(maps.Keys(ld.files)) {
		offset, suffix, ok := logfile.ParseName(name)
		if !ok || strings.HasSuffix(suffix, logfile.SwapSuffix) || suffix == logfile.SnapshotSuffix || offset < low || offset >= high {
			continue
		}
		if err := ld.remove(name); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(ld.files)) {
		final, swap := strings.CutSuffix(name, logfile.SwapSuffix)
		if !swap {
			continue
		}
		if err := ld.l.dir.fs.Rename(ld.l.path(name), ld.l.path(final)); err != nil {
			return err
		}
		ld.files[final] = ld.files[name]
		delete(ld.files, name)
	}
	return nil
}

func (ld *loader) hasSwaps() bool {
	for name := range ld.files {
		if strings.HasSuffix(name, logfile.SwapSuffix) {
			return true
		}
	}
	return false
}

// nextOffset reads a .log file and returns the offset after its last batch.
func (ld *loader) nextOffset(name string, base, size int64) (int64, error) {
	f, err := ld.l.dir.fs.OpenFile(ld.l.path(name), 0, 0)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // opened for reading
	next := base
	_, err = segment.ScanFile(f, 0, size, false, func(_ int64, b record.Batch) error {
		next = b.NextOffset()
		return nil
	})
	if errors.Is(err, segment.ErrCorrupt) {
		err = nil
	}
	return next, err
}

// readPartitionMeta determines the topic id. partition.metadata is written in place and synced later, so a power cut
// may remove or damage it. The log dir's register has the id, too, and the file is then written again.
func (ld *loader) readPartitionMeta() error {
	l := ld.l
	var id cluster.TopicID
	if _, ok := ld.files[logfile.PartitionMeta]; ok {
		data, err := vfs.ReadFile(l.dir.fs, l.path(logfile.PartitionMeta))
		if err != nil {
			return err
		}
		if id, err = logfile.DecodePartitionMeta(data); err != nil {
			l.m.log.Warn("partition.metadata is damaged, reading the topic id from the log dir's list of replicas or the next LeaderAndIsr request",
				"partition", l.tp.String(), "dir", l.dir.path, "err", err)
			id = cluster.TopicID{}
		}
	}
	if !id.IsZero() {
		if held := l.dir.register.entryOf(l.tp).ID; held != id && !l.future.Load() {
			l.otherID = held
		}
		l.topicID.Store(&id)
		l.metaDone = true
		return nil
	}
	if id = l.TopicID(); id.IsZero() { // only Open uses the register's id
		id = l.dir.register.entryOf(l.tp).ID
	}
	if l.future.Load() || id.IsZero() {
		return nil
	}
	l.topicID.Store(&id)
	return l.writePartitionMeta()
}

// openSegments creates a segment for every .log file.
func (ld *loader) openSegments() error {
	l := ld.l
	aborted, err := ld.readAbortedCounts()
	if err != nil {
		return err
	}
	var list []*segment.Segment
	for _, name := range slices.Sorted(maps.Keys(ld.files)) {
		offset, suffix, ok := logfile.ParseName(name)
		if !ok {
			continue
		}
		switch suffix {
		case logfile.SnapshotSuffix:
			l.producers.snapshots = append(l.producers.snapshots, offset)
		case logfile.IndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix:
			if _, ok := ld.files[logfile.Name(offset, logfile.LogSuffix)]; !ok {
				if err := ld.remove(name); err != nil {
					return err
				}
			}
		case logfile.LogSuffix:
			s := l.newSegment(offset)
			s.Adopt(ld.files[name], ld.modifiedMs[offset]) // rewriteLost has made sure that the disk has the bytes
			list = append(list, s)
		}
	}
	l.savedStart = ld.at.start
	if len(list) == 0 {
		list = []*segment.Segment{l.newSegment(ld.at.start)}
		// The checkpoint of log starts only has offsets that differ from the first segment's name, so that name must be
		// durable.
		if err := l.makeSegmentFile(list[0]); err != nil {
			return err
		}
	}
	l.setSegments(list)
	l.loadStart(max(ld.at.start, list[0].Base()))
	slices.Sort(l.producers.snapshots)
	for _, s := range list[:ld.recoverFrom()] { // recovery builds the indexes of the others
		ld.openIndexesOf(s, aborted[s.Base()])
	}
	return nil
}

// openIndexesOf opens the indexes of a segment, or notes that they have to be rebuilt. aborted is the stored summary
// of its transaction index.
func (ld *loader) openIndexesOf(s *segment.Segment, aborted logfile.TxnSummary) {
	l := ld.l
	if err := s.LoadIndexes(ld.files, ld.at.clean); err != nil {
		if crashed := !ld.at.clean && errors.Is(err, segment.ErrIndexMissing); !crashed {
			l.m.log.Warn("an index is missing or damaged, rebuilding it from its segment", "partition", l.tp.String(), "offset", s.Base(), "err", err)
		}
		ld.staleIndexes = append(ld.staleIndexes, s)
	}
	if err := s.TxnIndex().Load(ld.hasTxnIndex(s), aborted); err != nil {
		l.m.log.Warn("a transaction index is missing or damaged, rebuilding it from its segment", "partition", l.tp.String(), "offset", s.Base(), "err", err)
		ld.staleAborted = append(ld.staleAborted, s)
	}
}

// hasTxnIndex reports whether the directory has a transaction index for a segment.
func (ld *loader) hasTxnIndex(s *segment.Segment) bool {
	_, ok := ld.files[logfile.Name(s.Base(), logfile.TxnIndexSuffix)]
	return ok
}

// recoverFrom returns the index of the first segment that recovery reads, or the number of segments if it reads none.
func (ld *loader) recoverFrom() int {
	list := *ld.l.segments.Load()
	if ld.at.clean {
		return len(list)
	}
	return max(floorSegment(list, ld.at.recoveryPoint), 0)
}

// rebuildIndexes rebuilds unusable indexes. The records of these segments are durable, so they stay unchanged even if
// they are damaged.
func (ld *loader) rebuildIndexes() error {
	for _, s := range ld.staleIndexes {
		if err := ld.reindex(s); err != nil {
			return fmt.Errorf("rebuild the indexes of %s/%s: %w", ld.l.dir.path, s.Path(logfile.LogSuffix), err)
		}
	}
	for _, s := range ld.staleAborted {
		if err := ld.findAborted(s); err != nil {
			return fmt.Errorf("rebuild the transaction index of %s/%s: %w", ld.l.dir.path, s.Path(logfile.LogSuffix), err)
		}
	}
	return nil
}

// reindex durably builds a segment's indexes from the headers of its batches.
func (ld *loader) reindex(s *segment.Segment) error {
	found, err := s.Reindex(ld.files, ld.l.cfg.Load().IndexIntervalBytes)
	if found.Damage != nil {
		ld.l.m.log.Error("a segment is damaged: its records from this offset on cannot be read. Check the disk", "partition", ld.l.tp.String(), "dir", ld.l.dir.path,
			"offset", found.End, "err", found.Damage)
	}
	if err != nil {
		return err
	}
	if found.HasMarkers && s.TxnIndex().Summary().Count == 0 && !slices.Contains(ld.staleAborted, s) {
		ld.staleAborted = append(ld.staleAborted, s) // the cause of the missing indexes may have removed this one, too
	}
	ld.l.names.change()
	return errors.Join(s.Seal(), s.Sync(true))
}

// findAborted builds a segment's transaction index from its batches and the producers' state before them.
func (ld *loader) findAborted(s *segment.Segment) error {
	if err := s.TxnIndex().Clear(ld.hasTxnIndex(s)); err != nil {
		return err
	}
	if err := ld.l.producers.rebuild(max(s.Base(), ld.l.floor.Load())); err != nil {
		return err
	}
	err := s.Scan(0, s.Size(), false, func(b record.Batch) error { return ld.replay(s, b) })
	if errors.Is(err, segment.ErrCorrupt) {
		return nil // reads report the damage, too
	}
	return err
}

// findEnd determines the log end offset, and restores epochs and producers.
func (ld *loader) findEnd() (int64, error) {
	l := ld.l
	if err := ld.loadEpochs(); err != nil {
		return 0, err
	}
	if ld.at.clean {
		tail, err := l.active().LoadTail()
		if err != nil {
			return 0, err
		}
		if tail.IsWhole {
			if err := ld.checkEpochs(tail); err != nil {
				return 0, err
			}
			return tail.End, ld.loadProducers(tail.End)
		}
		l.m.log.Warn("a log ends inside a batch after a clean shutdown, recovering its last segment", "partition", l.tp.String())
		ld.at.clean = false
		ld.at.recoveryPoint = min(ld.at.recoveryPoint, l.active().Base())
	}
	return ld.recover()
}

// checkEpochs rebuilds the leader epochs if the file contradicts the last batch, for example because it belongs to
// another partition. Followers would otherwise truncate their logs at wrong offsets.
func (ld *loader) checkEpochs(tail segment.Tail) error {
	l, end := ld.l, tail.End
	if known, ok := l.epochs.forOffset(end - 1); tail.Epoch < 0 || end <= l.floor.Load() || ok && known == tail.Epoch {
		return nil
	}
	l.m.log.Warn("leader-epoch-checkpoint contradicts the last batch, rebuilding it from the segments", "partition", l.tp.String(), "dir", l.dir.path)
	l.epochs.clear()
	return ld.rebuildEpochs()
}

func (ld *loader) loadEpochs() error {
	l := ld.l
	if _, ok := ld.files[logfile.LeaderEpochs]; ok {
		data, err := vfs.ReadFile(l.dir.fs, l.path(logfile.LeaderEpochs))
		if err != nil {
			return err
		}
		entries, err := logfile.DecodeEpochs(data)
		if err == nil && len(entries) > 0 {
			l.epochs.entries, l.loadedEpoch = entries, entries[len(entries)-1].Epoch
			return nil
		}
		if err != nil {
			l.m.log.Warn("leader-epoch-checkpoint is damaged, rebuilding it from the segments", "partition", l.tp.String(), "err", err)
		}
	}
	return ld.rebuildEpochs()
}

// rebuildEpochs reads the epochs from the headers of the batches that recovery does not read.
func (ld *loader) rebuildEpochs() error {
	for _, s := range *ld.l.segments.Load() {
		if !ld.at.clean && s.Base() >= ld.at.recoveryPoint {
			return nil
		}
		err := s.Headers(0, s.Size(), func(at segment.BatchAt) bool {
			ld.noteEpoch(&at.Header)
			return true
		})
		if err != nil && record.Code(err) == cluster.UnknownServerError {
			return err
		}
	}
	return nil
}

func (ld *loader) noteEpoch(h *record.BatchHeader) {
	if e := cluster.LeaderEpoch(h.PartitionLeaderEpoch); e >= 0 {
		ld.l.epochs.confirm(e, h.BaseOffset)
	}
}

// loadProducers restores the producers after a clean shutdown, which leaves a snapshot if there are any.
func (ld *loader) loadProducers(end int64) error {
	l := ld.l
	if err := l.producers.removeStraySnapshots(end); err != nil {
		return err
	}
	if len(l.producers.snapshots) == 0 {
		l.producers.reset(end)
		return nil
	}
	return l.producers.rebuild(end)
}

// publish sets the offsets of the loaded log.
func (ld *loader) publish(end int64) {
	l := ld.l
	active := l.active()
	l.loadStart(min(max(l.start.Load(), ld.at.start), end))
	if ld.at.clean {
		l.recovery.Store(end)
		l.marks.durable = OffsetMetadata{Offset: end, SegmentBase: active.Base(), Position: active.Size()}
	} else {
		l.recovery.Store(min(ld.at.recoveryPoint, end))
		l.names.change()
		l.touch(time.Now().UnixMilli())
		l.epochs.synced = -1 // the file was read, but may not be durable
	}
	l.metaSynced.Store(ld.at.clean)
	l.epochs.truncateFromEnd(end)
	l.epochs.truncateFromStart(l.floor.Load())
	l.marks.end = OffsetMetadata{Offset: end, SegmentBase: active.Base(), Position: active.Size()}
	l.leaderAcks = leaderAcks{end: end, isBound: true}
	l.marks.hw = OffsetMetadata{Position: -1}
	l.setHighWatermarkLocked(ld.at.highWatermark) // also makes the recovered transactions below it stable
	for _, s := range (*l.segments.Load())[:l.Segments()-1] {
		s.SetSynced(ld.at.clean || s.Base() < ld.recoveredFrom)
	}
	l.flushedMs.Store(clock.Millis())
	l.cleaned.Store(min(ld.at.cleaned, end))
	l.tombstones.knownFrom.Store(end)
}
