package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/memory"
	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/producer"
)

// Origin is the source of a batch. It determines the checks that the batch must pass.
type Origin = record.Origin

// The origins.
const (
	Client      = record.Client      // a producer: all checks
	Coordinator = record.Coordinator // this broker's own batches, including control batches: no check of sequence numbers
)

// AppendOptions configure an append by a leader.
type AppendOptions struct {
	LeaderEpoch cluster.LeaderEpoch
	Origin      Origin
	APIVersion  int16 // of the produce request; 0 if there is none
	// TopicID, if set, makes the log of another topic with the same name refuse the append.
	TopicID cluster.TopicID
	// Guard is required for a batch that begins its producer's transaction in this log; see GuardTxn.
	Guard producer.Guard
	// RaisesEpoch is set if a marker has a later epoch than the transaction that it ends (KIP-890, transaction.version
	// 2).
	RaisesEpoch bool
	// Stamp, if set, makes the log refuse a marker that arrives late.
	Stamp cluster.MarkerStamp
	// OnlyTxnAt, if set, makes the log refuse a marker unless it ends the transaction with this first offset.
	OnlyTxnAt *int64
	// KnownProducersOnly makes the log return ErrNewProducer instead of creating the state of a producer.
	KnownProducersOnly bool
	// Accepted is set for batches that another topic has acknowledged. There may be several. This topic's compression
	// and its limits for sizes, keys and timestamps do not apply to them.
	Accepted bool
	// LeaderAcks is set if the producer's response does not wait for followers (acks=1).
	LeaderAcks bool
	// ValidatesSchemas lets Check collect the schemas of the batch, if the topic asks for that; see Checked.Schemas.
	ValidatesSchemas bool
	// Pace is called while a large batch is checked; see record.ProduceOptions.
	Pace func()
}

// ErrNewProducer is returned for AppendOptions.KnownProducersOnly. Nothing was written, and AppendChecked may be called
// with the batch again.
var ErrNewProducer = &Error{Code: cluster.UnknownProducerID, Message: "the log has no state of the producer"}

// AppendInfo describes appended batches.
type AppendInfo struct {
	FirstOffset     int64
	LastOffset      int64
	LastLeaderEpoch cluster.LeaderEpoch
	MaxTimestamp    int64
	LogAppendTime   int64 // in ms; -1 unless message.timestamp.type is LogAppendTime
	LogStartOffset  int64
	NumRecords      int // computed from the offsets
	Bytes           int
	// Duplicate is set if the batch was appended before. The offsets are the original ones, and nothing was written.
	Duplicate bool
}

// UnexpectedOffsetError is returned if a follower's append starts before the end of its log. If the log start is inside
// the leader's first batch, the follower can continue with TruncateFullyAndStartAt(First).
type UnexpectedOffsetError struct {
	TopicPartition    cluster.TopicPartition
	First, Last, Next int64
}

// Error returns a message with the three offsets.
func (e *UnexpectedOffsetError) Error() string {
	return fmt.Sprintf("unexpected offset in append to %s: first offset %d (last %d) is less than the next offset %d", e.TopicPartition, e.First, e.Last, e.Next)
}

// Checked is a batch that has passed Check.
type Checked struct {
	batch []byte
	info  record.ProduceInfo
	cfg   *config.LogConfig // the configuration that it was checked with
	now   int64

	schemas *record.SchemaRefs
	refusal error
}

// Schemas returns the schemas that the batch names, and the topic's settings for them. refs is nil unless the caller
// must validate them.
func (c *Checked) Schemas() (refs *record.SchemaRefs, _ *config.SchemaValidation) {
	return c.schemas, &c.cfg.Schemas
}

// Refuse makes AppendChecked return an error, unless the log has the batch already. Its producer must then learn that
// it was written, whatever has changed since.
func (c *Checked) Refuse(err *record.ValidationError) { c.refusal = refusal(err) }

// AppendAsLeader checks and appends a producer's batch.
func (l *Log) AppendAsLeader(b []byte, o AppendOptions) (AppendInfo, error) {
	c, err := l.Check(b, &o)
	if err != nil {
		return AppendInfo{}, err
	}
	return l.AppendChecked(&c, o)
}

// Check validates a producer's batch and compresses it as the topic requires. The caller must not hold locks, because
// Check may decompress gigabytes, which takes seconds. It modifies b in place. It returns an *Error if it refuses the
// batch; see Code. The result stays valid if the log moves to another dir.
func (l *Log) Check(b []byte, o *AppendOptions) (Checked, error) {
	cfg, now := l.cfg.Load(), time.Now().UnixMilli()
	if o.Accepted {
		info, err := record.ValidateAccepted(b, cfg.MessageTimestampType, now)
		if err != nil {
			return Checked{}, refuse(record.Code(err), "%s in topic partition %s", err, l.tp)
		}
		return Checked{batch: b, info: info, cfg: cfg, now: now}, nil
	}
	opts := record.ProduceOptions{
		TopicPartition: l.tp, Origin: o.Origin, APIVersion: o.APIVersion, MaxMessageBytes: cfg.MaxMessageBytes, Compacted: cfg.Compact,
		TimestampType: cfg.MessageTimestampType, NowMs: now, MaxRecordBytes: cfg.MaxDecompressedMessageBytes,
		TimestampBeforeMaxMs: cfg.TimestampBeforeMaxMs, TimestampAfterMaxMs: cfg.TimestampAfterMaxMs, Pace: o.Pace,
	}
	if cfg.Compact {
		opts.MaxDecompressed = heldBatchMax()
	}
	if o.Origin == Coordinator { // its time may be that of other brokers, or from before a step of the clock
		opts.TimestampAfterMaxMs = math.MaxInt64
	}
	if o.ValidatesSchemas && cfg.Schemas.IsOn() {
		opts.Schemas = &record.SchemaRefs{Keys: cfg.Schemas.Keys, Values: cfg.Schemas.Values}
	}
	info, err := record.ValidateProduce(b, &opts)
	if err != nil {
		return Checked{}, refusal(err)
	}
	if b, err = l.compressed(b[:info.Bytes], &info, cfg); err != nil {
		return Checked{}, err
	}
	if isMarker := o.Origin == Coordinator && info.Header.IsControl(); len(b) > cfg.SegmentBytes && !isMarker {
		return Checked{}, refuse(cluster.RecordListTooLarge, "Message batch size is %d bytes in append to partition %s, which exceeds the maximum configured segment size of %d.",
			len(b), l.tp, cfg.SegmentBytes)
	}
	return Checked{batch: b, info: info, cfg: cfg, now: now, schemas: opts.Schemas}, nil
}

// AppendChecked sets the offsets, the leader epoch and, if the topic requires it, the append time of a batch, and
// writes the batch with a single write. It does not retain the batch. It returns an *Error or a *StorageError if it
// refuses the batch; see Code. The caller must ask AwaitsFlush before it confirms the batch, also a duplicate.
func (l *Log) AppendChecked(c *Checked, o AppendOptions) (AppendInfo, error) {
	if !o.TopicID.IsZero() && o.TopicID != l.TopicID() && !l.TopicID().IsZero() {
		return AppendInfo{}, refuse(cluster.UnknownTopicOrPartition, "Partition %s belongs to topic id %s, not %s", l.TopicPartition(), l.TopicID(), o.TopicID)
	}
	b, info, cfg, now := c.batch, &c.info, c.cfg, c.now
	appendTime := int64(-1)
	if cfg.MessageTimestampType == record.LogAppendTime {
		appendTime = now
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return AppendInfo{}, err
	}
	first := l.LogEndOffset()
	next := record.Assign(b, first, int32(o.LeaderEpoch), -1) // validation has written the append time into the header
	out := AppendInfo{
		FirstOffset: first, LastOffset: next - 1, LastLeaderEpoch: o.LeaderEpoch, MaxTimestamp: info.MaxTimestamp, LogAppendTime: appendTime,
		LogStartOffset: l.start.Load(), NumRecords: int(next - first), Bytes: len(b),
	}
	dup, err := l.checkProducers(b, &o)
	if err != nil {
		return AppendInfo{}, refusal(err)
	}
	if dup != nil {
		out.FirstOffset, out.LastOffset, out.LogAppendTime, out.Duplicate = dup.FirstOffset(), dup.LastOffset, dup.Timestamp, true
		return out, nil
	}
	if c.refusal != nil {
		return AppendInfo{}, c.refusal
	}
	if o.KnownProducersOnly && l.producers.AddsProducer() {
		return AppendInfo{}, ErrNewProducer
	}
	l.noteEpoch(o.LeaderEpoch, first)
	if err := l.writeLocked(b, first, next, info.MaxTimestamp, 0, cfg); err != nil {
		return AppendInfo{}, l.ioError(err)
	}
	if o.LeaderAcks {
		l.noteLeaderAck(o.LeaderEpoch, next)
	}
	return out, nil
}

// refusal converts a validation error to an *Error.
func refusal(err error) error {
	var ve *record.ValidationError
	if errors.As(err, &ve) {
		return &Error{Code: ve.Code, Message: ve.Message, Records: ve.Records}
	}
	return err
}

// heldBatchMax limits the decompressed size of a batch that the broker holds in memory to rewrite it, for compaction or
// for another codec. That takes up to three times the size, and must fit beside the clients.
func heldBatchMax() int { return int(min(max(memory.Own()/16, 8<<20), record.DefaultMaxDecompressed)) }

// compressed applies compression.type. That is "producer" almost always, and compressed then returns b itself.
func (l *Log) compressed(b []byte, info *record.ProduceInfo, cfg *config.LogConfig) ([]byte, error) {
	target, change := cfg.TargetCompression(info.Header.Codec())
	if !change || info.Header.IsControl() {
		return b, nil
	}
	out, err := record.Recompress(b, target, heldBatchMax())
	if err != nil {
		return nil, refusal(err)
	}
	for rest := out; len(rest) > 0; {
		batch, after, err := record.NextBatch(rest)
		if err != nil {
			return nil, refusal(err)
		}
		if batch.Size() > cfg.MaxMessageBytes {
			return nil, refuse(cluster.MessageTooLarge, "Message batch size is %d bytes in append to partition %s which exceeds the maximum configured size of %d.",
				batch.Size(), l.tp, cfg.MaxMessageBytes)
		}
		rest = after
	}
	return out, nil
}

// checkProducers validates the batches of idempotent producers and prepares their new state. dup is set if the first
// batch was appended before (Kafka: analyzeAndValidateProducerState).
func (l *Log) checkProducers(b []byte, o *AppendOptions) (dup *producer.Batch, err error) {
	l.producers.Begin()
	for len(b) > 0 {
		batch, rest, err := record.NextBatch(b)
		if err != nil {
			return nil, err
		}
		b = rest
		if !batch.HasProducerID() {
			continue
		}
		if o.Origin == Client {
			m, found, err := l.duplicate(batch, o.LeaderEpoch)
			if err != nil {
				return nil, err
			}
			if found {
				return new(m), nil
			}
		}
		check := producer.CheckOptions{Partition: l.tp, LeaderEpoch: o.LeaderEpoch, Origin: o.Origin, Guard: o.Guard,
			RaisesEpoch: o.RaisesEpoch, Stamp: o.Stamp, OnlyTxnAt: o.OnlyTxnAt}
		if err := l.producers.Check(batch, &check, l.epochAt); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// writeLocked writes checked batches and makes them visible to readers. For appendedMs, see AppendCopy. The caller
// holds mu.
func (l *Log) writeLocked(b []byte, first, next, maxTimestamp, appendedMs int64, cfg *config.LogConfig) error {
	if err := l.materialize(); err != nil {
		return err
	}
	s, now := l.active(), time.Now().UnixMilli()
	if appendedMs <= 0 || appendedMs > now {
		appendedMs = now
	}
	roll, err := s.ShouldRoll(len(b), next-1, maxTimestamp, appendedMs, cfg)
	if err != nil {
		return err
	}
	roll = roll || s.Size() >= l.dir.volume.FileMax()
	// A roll cannot wait if the index cannot store the offset. It need not wait before a large batch.
	if roll && (!s.Fits(next-1) || len(b) >= smallSegmentBytes || l.admitRollLocked(s)) {
		if s, err = l.rollLocked(first); err != nil {
			return err
		}
	}
	l.touch(now)
	p := &l.producers
	if p.Aborts() {
		// Open the transaction index before the marker is written. If that failed afterwards, because of too many open
		// files, the next batch would get the marker's offset.
		if !s.Acquire() {
			return errLogGone
		}
		defer s.Release()
		if err := s.TxnIndex().Create(); err != nil {
			return err
		}
		l.abortEnd.Store(next)
	}
	if appendedMs < now && s.Size() > 0 {
		appendedMs = max(appendedMs, s.AppendTime())
	}
	s.NoteAppend(appendedMs)
	if err := appendTo(l, s, b, cfg.IndexIntervalBytes); err != nil {
		return err
	}
	l.appended.Add(int64(len(b)))
	if appendedMs < now {
		s.SetAppendTime(appendedMs)
	}
	p.Commit(l.m.steady.Millis(), clock.Millis)
	if err := p.EndTxns(s.TxnIndex().Append); err != nil {
		return err
	}
	p.mapEnd = next
	l.updateUnstable()
	l.setEnd(OffsetMetadata{Offset: next, SegmentBase: s.Base(), Position: s.Size()})
	return nil
}

// materialize creates the log's directory and partition.metadata before the first record. The write itself then creates
// the segment's .log, and the indexes and leader-epoch-checkpoint follow later. It syncs nothing. The caller holds mu.
func (l *Log) materialize() error {
	if l.onDisk.Load() {
		return nil
	}
	name := *l.name.Load()
	err := l.dir.fs.Mkdir(name, vfs.DirPerm)
	if errors.Is(err, fs.ErrExist) {
		// The directory was created by hand, or is that of a topic whose name differs only in case. An empty one is
		// fine. Otherwise only this log fails.
		if there, rerr := l.dir.fs.ReadDir(name); rerr != nil || len(there) > 0 {
			err = fmt.Errorf("%s exists and is not an empty directory: %w", name, err)
			ended := func() bool { return l.onDisk.Load() || l.hasEnded() }
			l.m.o.Failures.NoteFinal(creationTask.Of(l.tp.String(), l.tp.Topic), err, ended)
			return &StorageError{Dir: l.dir.path, Err: err}
		}
		err = nil
	}
	if err != nil {
		return err
	}
	l.names.change()
	if err := l.writePartitionMeta(); err != nil {
		return err
	}
	l.onDisk.Store(true)
	l.owedFiles.set(l.dir.volume, laterFiles)
	l.m.later(l) // writes leader-epoch-checkpoint
	return nil
}

// laterFiles follow the directory of a new log, at the latest with its first snapshot: the segment, its indexes, the
// epochs and that snapshot.
const laterFiles = 5

// owedFiles is the number of files for which a volume keeps inodes free. Log.mu guards it.
type owedFiles int64

func (o *owedFiles) set(v *volume.Volume, n owedFiles) {
	v.ExpectFiles(int64(n - *o))
	*o = n
}

// noteGap creates logfile.HasGaps, whose name is on disk before that of any later segment. The caller holds mu.
func (l *Log) noteGap() error {
	if l.hasGaps {
		return nil
	}
	if err := vfs.WriteFile(l.dir.fs, l.path(logfile.HasGaps), nil); err != nil {
		return err
	}
	l.hasGaps = true
	l.names.change()
	return nil
}

// AppendAsFollower appends a leader's batches with their offsets and epochs. It ignores a partial batch at the end of
// b, because a fetch ends at its size limit. It returns an *UnexpectedOffsetError if b starts before the end of the
// log.
func (l *Log) AppendAsFollower(b []byte) (AppendInfo, error) { return l.AppendCopy(b, 0) }

// AppendCopy is AppendAsFollower for batches whose retention has begun at an earlier time. 0 stands for now.
func (l *Log) AppendCopy(b []byte, appendedMs int64) (AppendInfo, error) {
	if err := l.usable(); err != nil {
		return AppendInfo{}, err
	}
	if record.OldMessageSize(b) > 0 { // from a leader that runs Kafka; see convertOldMessages
		converted, used, _, err := convertPiece(b)
		if err != nil {
			return AppendInfo{}, refusal(err)
		}
		if b = b[used:]; record.OldMessageSize(b) > len(b) {
			b = nil // the fetch ended inside this message
		}
		b = append(converted, b...)
	}
	out, whole, err := l.analyzeFetched(b)
	if err != nil {
		return AppendInfo{}, refusal(err)
	}
	if len(whole) == 0 {
		return out, nil
	}
	cfg := l.cfg.Load()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return AppendInfo{}, err
	}
	if next := l.LogEndOffset(); out.FirstOffset < next {
		return AppendInfo{}, &UnexpectedOffsetError{l.tp, out.FirstOffset, out.LastOffset, next}
	}
	for len(whole) > 0 {
		n, err := l.appendRun(whole, appendedMs, cfg)
		if err != nil {
			return AppendInfo{}, l.ioError(refusal(err))
		}
		whole = whole[n:]
	}
	out.LogStartOffset = l.start.Load()
	return out, nil
}

// analyzeFetched checks the complete batches at the start of b.
func (l *Log) analyzeFetched(b []byte) (out AppendInfo, whole []byte, err error) {
	out = AppendInfo{FirstOffset: -1, LastOffset: -1, LastLeaderEpoch: cluster.NoLeaderEpoch, MaxTimestamp: -1, LogAppendTime: -1, LogStartOffset: l.start.Load()}
	rest := b
	for len(rest) > 0 {
		batch, after, err := record.NextBatch(rest)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err == nil {
			err = batch.Validate()
		}
		if err != nil {
			return out, nil, fmt.Errorf("fetched batch for %s: %w", l.tp, err)
		}
		if out.FirstOffset < 0 {
			out.FirstOffset = batch.BaseOffset
		}
		if batch.BaseOffset <= out.LastOffset && out.LastOffset >= 0 {
			return out, nil, refuse(cluster.CorruptMessage, "Out of order offsets found in append to %s: %d after %d", l.tp, batch.BaseOffset, out.LastOffset)
		}
		out.LastOffset = batch.LastOffset()
		out.LastLeaderEpoch = cluster.LeaderEpoch(batch.PartitionLeaderEpoch)
		out.MaxTimestamp = max(out.MaxTimestamp, batch.MaxTimestamp)
		out.Bytes += batch.Size()
		rest = after
	}
	if out.FirstOffset >= 0 {
		out.NumRecords = int(out.LastOffset - out.FirstOffset + 1)
	}
	return out, b[:out.Bytes], nil
}

// appendRun writes the batches that fit into one segment, at least one, and returns their size. (Kafka refuses a fetch
// larger than segment.bytes. No follower could then copy from a leader with segments smaller than
// replica.fetch.max.bytes.)
func (l *Log) appendRun(b []byte, appendedMs int64, cfg *config.LogConfig) (int, error) {
	l.producers.Begin()
	n, first, next, maxTimestamp, end := 0, int64(-1), int64(0), int64(-1), l.LogEndOffset()
	gap := false
	for rest := b; len(rest) > 0; {
		batch, after, err := record.NextBatch(rest)
		if err != nil {
			return 0, err
		}
		if n > 0 && n+batch.Size() > cfg.SegmentBytes {
			break
		}
		if first < 0 {
			first = batch.BaseOffset
		}
		gap = gap || batch.BaseOffset > end
		if batch.SkipsOffsets(end) {
			l.tombstones.noteUnknown(batch.NextOffset())
		}
		end = batch.NextOffset()
		l.noteEpoch(cluster.LeaderEpoch(batch.PartitionLeaderEpoch), batch.BaseOffset)
		if batch.HasProducerID() {
			if err := l.producers.Accept(batch); err != nil {
				return 0, err
			}
		}
		n += batch.Size()
		next = batch.NextOffset()
		maxTimestamp = max(maxTimestamp, batch.MaxTimestamp)
		rest = after
	}
	if gap && !l.hasGaps {
		if err := l.materialize(); err != nil {
			return 0, err
		}
		if err := l.noteGap(); err != nil {
			return 0, err
		}
	}
	return n, l.writeLocked(b[:n], first, next, maxTimestamp, appendedMs, cfg)
}
