package commitlog

import (
	"errors"
	"math/rand/v2"
	"path"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"klamm/internal/base/clock"
	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/integrity"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// OffsetMetadata is an offset and the position of its batch in the segment files.
type OffsetMetadata struct {
	Offset      int64
	SegmentBase int64
	Position    int64 // -1 if unknown
}

// noOffset is an unknown offset.
const noOffset = -1

// Log is one partition's log (Kafka: UnifiedLog). Safe for concurrent use.
//
// Invariants:
//  1. floor <= start <= high watermark <= end; last stable offset <= high watermark.
//  2. There is at least one segment. Segments are sorted by base offset. Only the last one, the active segment, grows.
//  3. The log has complete, validated batches with ascending offsets up to the end.
//  4. There is no file before the first append (onDisk is false), which creates the directory, partition.metadata and
//     the first .log.
type Log struct {
	tp  cluster.TopicPartition
	dir *logDir
	m   *Manager
	env segment.Env // shared by its segments

	cfg      atomic.Pointer[config.LogConfig]
	name     atomic.Pointer[string] // of the partition's directory in the log dir
	topicID  atomic.Pointer[cluster.TopicID]
	segments atomic.Pointer[[]*segment.Segment]
	start    atomic.Int64 // the first offset that clients see
	floor    atomic.Int64 // the first offset that followers see; an undo can lower start to it
	hidden   hiddenState
	recovery atomic.Int64 // the recovery point: all records below are durable in their segments
	durable  atomic.Int64 // the offset of marks.durable
	abortEnd atomic.Int64 // the offset after the last abort marker, up to which a flush precedes any confirmation
	unstable atomic.Int64 // first unstable offset; -1 if there is none
	epochs   epochCache
	endEntry *endEntry // the log's entry in its dir's table of ends, or nil; guarded by mu
	// leaderAcks tells a truncation which records it must keep. Guarded by mu.
	leaderAcks leaderAcks
	// gone is set, while mu is held, when the log is deleted or closed. All later operations return errLogGone.
	gone atomic.Bool
	// future is true for the copy of a log that moves to this dir. Only the Move writes and flushes it.
	future atomic.Bool
	staged bool // the log is a download that no replica uses yet
	// truncations is the number of truncations. A flush that overlaps with one does not raise the recovery point.
	truncations atomic.Int64
	flushedMs   atomic.Int64
	appended    atomic.Int64 // bytes since the log was opened
	cleaned     atomic.Int64 // all records below are compacted
	compacting  atomic.Int64 // the end of the records for whose sake the latest compaction removes older ones
	tombstones  tombstoneHistory
	rewriting   sync.Mutex  // held during a compaction or an erasure; taken first
	reshaping   sync.Mutex  // held while segments are removed, shortened or replaced; taken before mu
	filled      atomic.Bool // a Filling has begun since the log was last complete
	uncleanable atomic.Bool // compaction failed
	retained    retained
	unacked     atomic.Pointer[Unacked] // the end that its last leader has not acknowledged, noted before a deletion; or nil
	// found has the facts that cast doubt on the log (verdict.go), or is nil. The value is immutable.
	found atomic.Pointer[integrity.Facts]
	// broken is the reason why the log could not be loaded, or an error of one of its files. The log is then offline
	// while the dir works. Only its deletion uses its files.
	broken     atomic.Pointer[StorageError]
	brokeInUse atomic.Bool  // the log was loaded before
	emptied    atomic.Int64 // the log start while the log is being emptied, otherwise noOffset
	kept       atomic.Bool  // logfile.Keep exists, so no record is ever removed
	hasGrown   atomic.Bool  // the log is in its dir's grownLogs
	// checkpointed tells whether the checkpoints of the dir have the log, which must then leave them when it is deleted.
	checkpointed atomic.Int32

	owedFiles owedFiles

	onDisk        atomic.Bool // the partition's directory exists; set while mu is held
	saving        sync.Mutex  // held while a checkpoint or an empty index file is written in the background; taken after mu
	abortedCounts abortedCounts
	segmentList   segmentList
	journal       logJournal

	names      fileNames
	metaSynced atomic.Bool // partition.metadata and the directory's own name are durable

	marks struct {
		sync.Mutex // guards the fields below; a leaf lock
		end, hw    OffsetMetadata
		// durable is the end of the records that a flush or the journal has made durable. It may be below the recovery
		// point, and has no position unless the name of its segment is durable, too.
		durable OffsetMetadata
		// cut is the lowest offset of a truncation since a Move last asked, or noCut if there was none.
		cut int64
	}

	// mu orders appends, rolls, truncations and deletion. It is held during their file writes, because it also orders
	// those. Readers do not take it.
	mu        sync.Mutex
	metaDone  bool            // partition.metadata is written
	touched   bool            // Close has something to write
	isActive  bool            // the log need not be added to Manager.active; also set until the manager has the log
	touchedMs int64           // time when touched was last set
	unsynced  bool            // the last write of these files may not be durable
	settled   int             // number of times that the log was settled, at most settleDoublings
	movedHere bool            // logfile.MovedHere exists; only used while loading
	otherID   cluster.TopicID // in the log dir's register if partition.metadata has another one; set while loading
	hasGaps   bool            // logfile.HasGaps exists
	// loadedEpoch is the latest epoch in the file at the start, or NoLeaderEpoch. Set while loading.
	loadedEpoch cluster.LeaderEpoch
	// savedStart is the highest start offset that the checkpoint may hold, if that is above the log's own.
	savedStart int64
	producers  producerState
}

func newLog(m *Manager, dir *logDir, tp cluster.TopicPartition, id cluster.TopicID, cfg *config.LogConfig) *Log {
	l := &Log{tp: tp, dir: dir, m: m, loadedEpoch: cluster.NoLeaderEpoch, isActive: true}
	l.env = segment.Env{FS: dir.fs, LogDir: dir.path, Partition: tp, OpenFiles: m.files, Owner: segmentOwner{l}}
	l.segmentList.log, l.producers.log, l.journal.log = l, l, l
	name := tp.String()
	l.name.Store(&name)
	l.cfg.Store(cfg)
	l.topicID.Store(&id)
	l.unstable.Store(-1)
	l.marks.cut = noCut
	l.emptied.Store(noOffset)
	l.flushedMs.Store(clock.Millis())
	l.setSegments([]*segment.Segment{l.newSegment(0)})
	return l
}

func (l *Log) newSegment(base int64) *segment.Segment {
	return segment.New(&l.env, base, l.cfg.Load().RandomSegmentJitter(rand.Uint64()))
}

func (l *Log) setSegments(list []*segment.Segment) { l.segments.Store(&list) }

// lockSegments takes mu for work that removes, shortens or replaces segments, renames the directory, or must not see
// such work half done. Its holder may call besideAppends.
func (l *Log) lockSegments() {
	l.reshaping.Lock()
	l.mu.Lock()
}

func (l *Log) unlockSegments() {
	l.mu.Unlock()
	l.reshaping.Unlock()
}

// besideAppends gives mu up during work that waits for the disk. The caller has called lockSegments, so the log keeps
// its sealed segments and its name. It may grow and roll.
func (l *Log) besideAppends(work func() error) error {
	l.mu.Unlock()
	defer l.mu.Lock()
	return work()
}

// active returns the segment that appends use.
func (l *Log) active() *segment.Segment {
	list := *l.segments.Load()
	return list[len(list)-1]
}

// floorSegment returns the index of the segment that contains an offset, or -1 if the offset is before the first one.
func floorSegment(list []*segment.Segment, offset int64) int {
	return sort.Search(len(list), func(i int) bool { return list[i].Base() > offset }) - 1
}

// path returns the path of a file in the partition's directory, relative to the log dir.
func (l *Log) path(name string) string { return path.Join(*l.name.Load(), name) }

// TopicPartition returns the partition.
func (l *Log) TopicPartition() cluster.TopicPartition { return l.tp }

// TopicID returns the topic's id, or zero if it is unknown.
func (l *Log) TopicID() cluster.TopicID { return *l.topicID.Load() }

// Dir returns the path of the log dir, which contains the partition's directory.
func (l *Log) Dir() string { return l.dir.path }

// Config returns the effective configuration.
func (l *Log) Config() *config.LogConfig { return l.cfg.Load() }

// LogStartOffset returns the first offset that clients may read.
func (l *Log) LogStartOffset() int64 { return l.start.Load() }

// LogEndOffset returns the offset of the next record.
func (l *Log) LogEndOffset() int64 { return l.EndOffsetMetadata().Offset }

// EndOffsetMetadata returns the log end offset with its position.
func (l *Log) EndOffsetMetadata() OffsetMetadata {
	l.marks.Lock()
	defer l.marks.Unlock()
	return l.marks.end
}

// HighWatermark returns the offset below which all records are replicated.
func (l *Log) HighWatermark() int64 { return l.HighWatermarkMetadata().Offset }

// HighWatermarkMetadata returns the high watermark. Its position is -1 if it cannot be determined without IO.
func (l *Log) HighWatermarkMetadata() OffsetMetadata {
	l.marks.Lock()
	defer l.marks.Unlock()
	return l.marks.hw
}

// LastStableOffset returns the offset below which all records are replicated and all transactions decided.
func (l *Log) LastStableOffset() int64 {
	hw := l.HighWatermark()
	if u := l.unstable.Load(); u >= 0 && u < hw {
		return u
	}
	return hw
}

// RecoveryPoint returns the offset below which all records are durable in their segments.
func (l *Log) RecoveryPoint() int64 { return l.recovery.Load() }

// DurableEnd returns the offset below which all records survive a power cut, in their segments or in the journal.
func (l *Log) DurableEnd() int64 { return max(l.recovery.Load(), l.durable.Load()) }

// Size returns the number of bytes in all segments.
func (l *Log) Size() int64 { return sizeOf(*l.segments.Load()) }

// Segments returns the number of segments.
func (l *Log) Segments() int { return len(*l.segments.Load()) }

// LatestEpoch returns the latest leader epoch of the log.
func (l *Log) LatestEpoch() (cluster.LeaderEpoch, bool) {
	e, ok := l.epochs.latest()
	return e.Epoch, ok
}

// Epochs returns the first offset of each leader epoch.
func (l *Log) Epochs() []logfile.EpochStart {
	l.epochs.mu.Lock()
	defer l.epochs.mu.Unlock()
	return slices.Clone(l.epochs.entries)
}

// CompactedBelow returns an offset above all records for whose sake the latest compaction removes older ones.
func (l *Log) CompactedBelow() int64 { return max(l.compacting.Load(), l.cleaned.Load()) }

// HighestEpoch is like LatestEpoch, but includes a leadership without records from before this start.
func (l *Log) HighestEpoch() cluster.LeaderEpoch {
	latest, _ := l.LatestEpoch()
	return max(latest, l.loadedEpoch)
}

// OffsetForLeaderEpoch returns the largest epoch that is not above the given one, and the offset after its last record.
// It returns -1, -1 if there is none.
func (l *Log) OffsetForLeaderEpoch(e cluster.LeaderEpoch) (cluster.LeaderEpoch, int64) {
	return l.epochs.endOffset(e, l.LogEndOffset())
}

// AssignLeaderEpochStart records the start offset of a leader epoch.
func (l *Log) AssignLeaderEpochStart(e cluster.LeaderEpoch, startOffset int64) error {
	if e < 0 || startOffset < 0 {
		return refuse(cluster.InvalidRequest, "invalid leader epoch %d or start offset %d", e, startOffset)
	}
	if err := l.usable(); err != nil {
		return err
	}
	l.noteEpoch(e, startOffset)
	return nil
}

func (l *Log) noteEpoch(e cluster.LeaderEpoch, start int64) {
	if e >= 0 && l.epochs.assign(e, start) {
		l.m.later(l)
	}
}

// AssignTopicID sets the log's topic id. It returns ErrInconsistentTopicID if the log has another one. If the log dir's
// register and partition.metadata disagree, the log gets the id that is assigned, if it is one of the two.
// partition.metadata may be a copy from another partition, and the log must not be deleted because of it.
func (l *Log) AssignTopicID(id cluster.TopicID) error {
	if have := l.TopicID(); have == id {
		return nil
	} else if !have.IsZero() && (id.IsZero() || id != l.otherID) {
		return ErrInconsistentTopicID
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if have := l.TopicID(); !have.IsZero() && have != id {
		if id != l.otherID {
			return ErrInconsistentTopicID
		}
		l.m.log.Warn("partition.metadata has the id of another topic, correcting it", "partition", l.tp.String(), "dir", l.dir.path, "found", have, "id", id)
		l.metaDone = false
	}
	l.m.setTopicID(l, id)
	if !l.onDisk.Load() {
		return nil
	}
	return l.ioError(l.writePartitionMeta())
}

func (l *Log) writePartitionMeta() error {
	id := l.TopicID()
	if l.metaDone || id.IsZero() {
		return nil
	}
	// Write in place, without a rename: the file is written before the first record, and a partial one counts as
	// missing.
	if err := vfs.WriteFile(l.dir.fs, l.path(logfile.PartitionMeta), logfile.EncodePartitionMeta(id)); err != nil {
		return err
	}
	l.metaDone = true
	l.metaSynced.Store(false)
	l.names.change()
	return nil
}

// touch records that Close has something to write. The caller holds mu.
func (l *Log) touch(nowMs int64) {
	l.touched, l.touchedMs = true, nowMs
	l.activate()
}

// usable returns an error if the log was deleted, has failed, or is in an offline dir.
func (l *Log) usable() error {
	if l.gone.Load() {
		return errLogGone
	}
	if e := l.broken.Load(); e != nil {
		return e
	}
	return l.dir.usable()
}

// ioError converts an error of a file operation to the error that the log returns. It takes the log or its dir offline,
// unless the log was deleted or closed in the meantime, which removes files during operations (in Kafka that failed the
// dir: KAFKA-15391). It returns an *Error or *StorageError unchanged.
func (l *Log) ioError(err error) error {
	switch e := err.(type) {
	case nil:
		return nil
	case *Error, *StorageError:
		return e
	}
	if record.Code(err) != cluster.UnknownServerError {
		return err // an error of the data, not of the disk
	}
	if l.gone.Load() {
		return errLogGone
	}
	if e := l.broken.Load(); e != nil {
		return e
	}
	if errors.Is(err, segment.ErrRemoved) {
		return &StorageError{Dir: l.dir.path, Err: err} // a retry succeeds
	}
	if !vfs.OutOfFiles(err) && l.dir.outlives(err) {
		return l.breakDown(err)
	}
	return l.dir.ioError(err)
}

// setEnd sets the log end offset. It also moves the high watermark if that is at or above the new end.
func (l *Log) setEnd(end OffsetMetadata) {
	l.noteEnd(end.Offset)
	l.marks.Lock()
	defer l.marks.Unlock()
	l.marks.end = end
	if l.marks.hw.Offset >= end.Offset {
		l.marks.hw = end
	}
	l.dir.noteMovedMarks()
}

// SetHighWatermark sets the high watermark, limited to the range of the log, and returns the new value. It may
// decrease.
func (l *Log) SetHighWatermark(hw int64) (int64, error) {
	if hw < 0 {
		return 0, refuse(cluster.InvalidRequest, "negative high watermark %d", hw)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.setHighWatermarkLocked(hw), nil
}

func (l *Log) setHighWatermarkLocked(hw int64) int64 {
	hw = max(hw, l.start.Load())
	l.marks.Lock()
	if hw != l.marks.hw.Offset {
		l.dir.noteMovedMarks()
	}
	switch {
	case hw >= l.marks.end.Offset:
		l.marks.hw = l.marks.end
		hw = l.marks.end.Offset
	case hw != l.marks.hw.Offset:
		l.marks.hw = OffsetMetadata{Offset: hw, Position: -1}
	}
	l.marks.Unlock()
	l.producers.Replicated(hw)
	l.updateUnstable()
	return hw
}

// MaybeIncrementHighWatermark raises the high watermark, at most to the log's end. It returns the old value and whether
// it has changed.
func (l *Log) MaybeIncrementHighWatermark(hw int64) (old int64, advanced bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old = l.HighWatermark()
	if hw <= old {
		return old, false
	}
	return old, l.setHighWatermarkLocked(hw) > old
}

// updateUnstable recomputes the first unstable offset. The caller holds mu.
func (l *Log) updateUnstable() {
	first := l.producers.FirstUnstable()
	if first >= 0 {
		first = max(first, l.start.Load())
	}
	l.unstable.Store(first)
}
