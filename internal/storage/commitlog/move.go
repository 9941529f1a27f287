package commitlog

import (
	"errors"
	"io"
	"math"
	"slices"
	"syscall"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

// noCut is the value of Log.marks.cut for a log that was not truncated.
const noCut = math.MaxInt64

// unflushedMax limits the unflushed bytes of a copy. With more, the copy would push the pages of all clients out of the
// page cache.
const unflushedMax = 32 << 20

// Move copies a log to another dir and then replaces the log with the copy. Only one goroutine may use a Move at a
// time, and a log may only have one Move. Appends, truncations and retention of the log continue in the meantime.
// Compaction waits: between two steps it could remove a record and later its tombstone, and the copy would keep the
// record for ever.
//
// All records of the copy were in the log when they were read. A truncation of the log first sets marks.cut. The Move
// reads that under the log's mutex, after the truncation, and truncates the copy before it grows again.
type Move struct {
	from, to  *Log
	compacted int64 // the log was compacted below this offset when the copy began
	unflushed int64 // bytes
	buf       []byte
	carried   map[*SetAside]bool // see carryAside
}

// NewMove starts or continues the copy of a log. If the leader epochs show that the two have diverged, it truncates the
// copy.
func NewMove(from, to *Log) (*Move, error) {
	if from.HasLostSegments() { // the copy would look complete
		return nil, refuse(cluster.ReplicaNotAvailable, "partition %s has lost segments; move it again when it has a leader", from.tp)
	}
	if err := to.TruncateAtLostSegment(); err != nil {
		return nil, err
	}
	mv := &Move{from: from, to: to, compacted: from.cleaned.Load(), carried: map[*SetAside]bool{}}
	mv.takeCut()
	if err := mv.align(); err != nil {
		return nil, err
	}
	if to.LogEndOffset() > to.Floor() {
		mv.compacted = min(mv.compacted, to.cleaned.Load())
	}
	return mv, mv.follow()
}

// Behind returns the number of offsets that the copy lacks.
func (mv *Move) Behind() int64 { return max(mv.from.LogEndOffset()-mv.to.LogEndOffset(), 0) }

// takeCut returns and resets the log's lowest truncation. It waits for a running truncation.
func (mv *Move) takeCut() int64 {
	l := mv.from
	l.lockSegments()
	defer l.unlockSegments()
	l.marks.Lock()
	defer l.marks.Unlock()
	cut := l.marks.cut
	l.marks.cut = noCut
	return cut
}

// align truncates a copy that another Move has made, perhaps before a crash that removed the end of either log. It
// compares offsets and leader epochs, as brokers do (KIP-279).
func (mv *Move) align() error {
	if start := mv.from.Floor(); mv.to.Floor() > start {
		return mv.to.TruncateFullyAndStartAt(start) // only the copy's new start has survived the crash
	}
	if end := mv.to.LogEndOffset(); end > mv.to.Floor() && end < mv.from.CompactedBelow() {
		// While the copy's dir was offline, the log may have lost tombstones for the values in the copy.
		return mv.to.TruncateFullyAndStartAt(mv.from.Floor())
	}
	if end := mv.from.LogEndOffset(); mv.to.LogEndOffset() > end {
		if _, err := mv.to.TruncateTo(end); err != nil {
			return err
		}
	}
	for mv.to.LogEndOffset() > mv.to.Floor() {
		epoch, known := mv.to.LatestEpoch()
		common, end := mv.from.OffsetForLeaderEpoch(epoch)
		if !known || end < 0 {
			return mv.to.TruncateFullyAndStartAt(mv.from.Floor()) // it is unknown which records they have in common
		}
		own := mv.to.LogEndOffset()
		if common != epoch {
			if _, own = mv.to.OffsetForLeaderEpoch(common); own < 0 {
				own = mv.to.Floor()
			}
		}
		if _, err := mv.to.TruncateTo(min(own, end)); err != nil || common == epoch {
			return err
		}
	}
	return nil
}

// follow applies truncations and a new start of the log to the copy.
func (mv *Move) follow() error {
	from, to := mv.from, mv.to
	if cut := mv.takeCut(); cut < to.LogEndOffset() {
		if _, err := to.TruncateTo(cut); err != nil {
			return err
		}
	}
	start := from.Floor()
	if end := to.LogEndOffset(); end < start || to.Floor() == end && end != start {
		return to.TruncateFullyAndStartAt(start)
	}
	if _, err := to.SetHighWatermark(from.HighWatermark()); err != nil {
		return err
	}
	if start <= to.Floor() {
		return nil
	}
	return mv.dropBelow(start)
}

// dropBelow raises the floor of the copy, and deletes the segments before it.
func (mv *Move) dropBelow(floor int64) error {
	l := mv.to
	if err := l.MaybeIncrementLogStartOffset(floor, "the log that is moved starts there"); err != nil {
		return err
	}
	l.lockSegments()
	defer l.unlockSegments()
	if err := l.usable(); err != nil {
		return err
	}
	l.raiseFloor(floor)
	return l.ioError(l.deleteOldest(max(floorSegment(*l.segments.Load(), floor), 0)))
}

// Step copies about limit bytes, but at least one batch, and returns the number of bytes. done is true if the copy
// already had every record. An error of the file system has taken the log or its dir offline. After any other error the
// copy is unchanged.
func (mv *Move) Step(limit int) (n int, done bool, err error) {
	if err := mv.follow(); err != nil {
		return 0, false, err
	}
	n, appendedMs, done, err := mv.read(limit)
	if err != nil || n == 0 {
		return 0, done, err
	}
	cuts := mv.from.truncations.Load()
	err = mv.append(mv.buf[:n], appendedMs)
	if Code(err) == cluster.CorruptMessage && mv.from.truncations.Load() != cuts {
		return 0, false, nil // the bytes changed during the read
	}
	if err != nil {
		return 0, false, err
	}
	if mv.unflushed += int64(n); mv.unflushed >= unflushedMax {
		if err := mv.Flush(); err != nil {
			return 0, false, err
		}
	}
	return n, false, nil
}

// read reads the next batches into buf. If the log was truncated, or retention has deleted the records after the end of
// the copy, it returns no bytes, and done is false.
func (mv *Move) read(limit int) (n int, appendedMs int64, done bool, err error) {
	r, err := mv.from.Read(mv.to.LogEndOffset(), ReadOptions{MaxBytes: limit, Isolation: LogEnd, MinOneMessage: true, Hidden: true})
	if Code(err) == cluster.OffsetOutOfRange {
		return 0, 0, false, nil
	}
	if err != nil {
		return 0, 0, false, err
	}
	defer r.Records.Release()
	if n = r.Records.Len(); n == 0 {
		return 0, 0, true, nil
	}
	if cap(mv.buf) < n {
		mv.buf = make([]byte, n)
	}
	_, err = r.Records.ReadInto(mv.buf[:n])
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return 0, 0, false, nil
	}
	return n, r.Records.AppendTime(), false, err
}

func (mv *Move) append(b []byte, appendedMs int64) error {
	_, err := mv.to.AppendCopy(b, appendedMs)
	var unexpected *UnexpectedOffsetError
	if errors.As(err, &unexpected) && mv.to.Floor() == unexpected.Next {
		// The log starts inside its first batch.
		if err = mv.to.TruncateFullyAndStartAt(unexpected.First); err == nil {
			_, err = mv.to.AppendCopy(b, appendedMs)
		}
	}
	return err
}

// Flush makes the copied records durable, so that Finish has less to do.
func (mv *Move) Flush() error {
	mv.unflushed = 0
	if mv.to.onDisk.Load() {
		if err := mv.carryAside(); err != nil {
			return err
		}
	}
	return mv.to.Flush()
}

// Finish copies the rest and replaces the log with the copy. The log's old directory is deleted after the delete delay.
// During the call the caller must prevent appends to the log, truncations and new users. Afterwards from returns
// UNKNOWN_TOPIC_OR_PARTITION, and to is the partition's log. After an error the log stays in its dir, unless to is not
// a future any more.
func (mv *Move) Finish() error {
	for {
		_, done, err := mv.Step(1 << 20)
		if err != nil {
			return err
		}
		if done {
			return mv.swap()
		}
	}
}

// swap replaces the log. The copy is durable before its directory gets the partition's name, and the old directory
// loses that name afterwards. So a crash leaves either the log alone, or both directories with logfile.MovedHere in the
// one to keep.
func (mv *Move) swap() error {
	from, to, m := mv.from, mv.to, mv.from.m
	from.lockSegments()
	defer from.unlockSegments()
	to.lockSegments()
	defer to.unlockSegments()
	if err := errors.Join(from.usable(), to.usable()); err != nil {
		return err
	}
	mv.takeOver()
	if err := to.dir.enter([]*Log{to}); err != nil {
		return err
	}
	if err := mv.settle(); err != nil {
		return to.ioError(err)
	}
	if to.onDisk.Load() {
		if err := to.rename(to.tp.String()); err != nil && !volumeError(err) && !errors.Is(err, syscall.EIO) {
			return &StorageError{Dir: to.dir.path, Err: err} // the name is in use
		} else if err != nil {
			return to.ioError(err)
		}
		if err := to.dir.fs.SyncDir("."); err != nil {
			return to.ioError(err)
		}
	} else {
		name := to.tp.String()
		to.name.Store(&name)
	}
	m.exchange(from, to)
	m.giveUp(from, to)
	return nil
}

// takeOver gives the copy the state that cannot be read from the batches. The caller holds mu of both logs.
func (mv *Move) takeOver() {
	from, to := mv.from, mv.to
	to.topicID.Store(from.topicID.Load())
	to.found.Store(from.found.Load())
	if end := from.LogEndOffset(); to.LogEndOffset() < end { // it ends in a gap left by compaction, without records up to the log's end
		s := to.active()
		to.setEnd(OffsetMetadata{Offset: end, SegmentBase: s.Base(), Position: s.Size()})
	}
	to.floor.Store(max(to.floor.Load(), from.floor.Load()))
	to.start.Store(max(to.floor.Load(), from.start.Load()))
	to.hidden.copied.Store(from.hidden.copied.Load())
	to.epochs.copyOf(&from.epochs)
	to.leaderAcks = from.leaderAcks
	to.noteEnd(to.LogEndOffset())
	p := &to.producers
	p.Table = from.producers.Clone() // with the guards of batches that wait for their coordinator
	p.mapEnd, p.snapEnd = to.LogEndOffset(), -1
	to.cleaned.Store(min(mv.compacted, from.cleaned.Load()))
	to.tombstones.knownFrom.Store(to.LogEndOffset())
	to.setHighWatermarkLocked(from.HighWatermark())
}

// settle makes the copy durable, with its files, checkpoints and logfile.MovedHere. The caller holds mu of both logs.
func (mv *Move) settle() error {
	from, to, m := mv.from, mv.to, mv.from.m
	if from.onDisk.Load() {
		if err := to.materialize(); err != nil {
			return err
		}
		if err := to.active().Create(); err != nil {
			return err
		}
	}
	if !to.onDisk.Load() {
		return nil
	}
	if err := to.writePartitionMeta(); err != nil {
		return err
	}
	if err := mv.carryAside(); err != nil {
		return err
	}
	if to.producers.Len() > 0 || len(to.producers.snapshots) > 0 {
		if err := to.producers.takeSnapshot(); err != nil {
			return err
		}
		if err := to.syncFile(logfile.Name(to.producers.mapEnd, logfile.SnapshotSuffix)); err != nil {
			return err
		}
	}
	to.names.change()
	if err := to.flushAsOf(to.LogEndOffset(), to.truncations.Load()); err != nil {
		return err
	}
	if err := errors.Join(to.saveCheckpoints(true), to.syncNames()); err != nil {
		return err
	}
	if err := m.checkpointAll(to.dir, m.logsIn(to.dir)); err != nil {
		return err
	}
	return to.markDurably(logfile.MovedHere)
}

// rename renames the log's directory. The caller holds mu.
func (l *Log) rename(name string) error {
	l.saving.Lock() // otherwise the directory could disappear while the leader-epoch file is written
	defer l.saving.Unlock()
	if err := l.dir.fs.Rename(*l.name.Load(), name); err != nil {
		return err
	}
	l.name.Store(&name)
	return nil
}

// exchange makes the copy the partition's log.
func (m *Manager) exchange(from, to *Log) {
	to.future.Store(false)
	to.dir.noteMovedMarks()
	m.active.add(to)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.logs[to.tp] = to
	m.indexLocked(to.tp)
	delete(m.futures, to.tp)
	from.dir.logs--
}

// giveUp deletes the old directory. The caller holds mu of both logs. If that fails, the directory keeps its name and
// the new one its logfile.MovedHere, so that the next start deletes the old one.
func (m *Manager) giveUp(from, to *Log) {
	onDisk, err := from.renameAwayLocked(false)
	if err == nil {
		err = from.dir.leave([]cluster.TopicPartition{from.tp})
	}
	if err == nil && onDisk {
		m.removeLater(from.dir, *from.name.Load())
		err = m.settleDeletes(from.dir)
	}
	if err == nil && to.onDisk.Load() {
		err = to.unmarkMovedHere()
	}
	if err != nil {
		m.log.Error("moved a log, but cannot delete its old directory before the next start", "partition", from.tp.String(),
			"dir", from.dir.path, "errno", errno(err), "err", err)
	}
	from.gone.Store(true)
}

// copyOf replaces the cache's entries with those of another one.
func (c *epochCache) copyOf(other *epochCache) {
	other.mu.Lock()
	entries := slices.Clone(other.entries)
	other.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.entries, entries) {
		c.entries = entries
		c.version++
	}
}
