package commitlog

import (
	"bytes"
	"errors"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/producer"
	"klamm/internal/storage/segment"
)

// producerState is the table of a log's producers, with its position in the log and its snapshot files. The log's mutex
// guards it.
type producerState struct {
	producer.Table
	log       *Log
	mapEnd    int64   // the table includes all batches below this offset
	snapEnd   int64   // offset of the newest snapshot
	snapshots []int64 // offsets of the snapshot files, ascending
}

// reset empties the table. The list of snapshot files stays.
func (p *producerState) reset(mapEnd int64) {
	p.Reset()
	p.mapEnd = mapEnd
}

// replay commits a stored batch during recovery or loading. The caller must then call EndTxns.
func (p *producerState) replay(b record.Batch) error {
	p.mapEnd = b.NextOffset()
	p.Begin()
	if !b.HasProducerID() {
		return nil
	}
	if err := p.Accept(b); err != nil {
		return err
	}
	p.Commit(time.Now().UnixMilli(), clock.Millis)
	return nil
}

// rebuild restores the producers' state as of an offset from the newest earlier snapshot and the batches after
// it (Kafka: UnifiedLog.rebuildProducerState). The caller holds mu, or is loading the log.
func (p *producerState) rebuild(offset int64) error {
	if err := p.loadSnapshot(offset); err != nil {
		return err
	}
	list := *p.log.segments.Load()
	for i := max(floorSegment(list, p.mapEnd), 0); i < len(list) && list[i].Base() < offset && p.mapEnd < offset; i++ {
		if err := p.replaySegment(list[i], offset); err != nil {
			return err
		}
	}
	p.mapEnd = offset
	return p.recallBatches(offset)
}

func (p *producerState) replaySegment(s *segment.Segment, below int64) error {
	l := p.log
	size := s.Size()
	from, found, err := s.Find(p.mapEnd, size)
	if err != nil || !found {
		return err
	}
	err = s.Scan(from.Position, size, false, func(b record.Batch) error {
		if b.BaseOffset >= below || b.NextOffset() <= p.mapEnd {
			return nil
		}
		if err := p.replay(b); err != nil {
			return err
		}
		return p.EndTxns(func(producer.Abort) error { return nil }) // the segment's index has it
	})
	if errors.Is(err, segment.ErrCorrupt) {
		l.m.log.Error("a segment that was already flushed is damaged. Check the disk", "partition", l.tp.String(), "dir", l.dir.path, "offset", p.mapEnd, "err", err)
		return nil
	}
	return err
}

// ActiveProducers lists the producers that the log has state for, sorted by id.
func (l *Log) ActiveProducers() []producer.State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.All()
}

// Producer returns an active producer of the log.
func (l *Log) Producer(id int64) (p producer.State, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Get(id)
}

// NextProducerID returns the lowest number above the plausible ids of all producers that the log has state for, or 0.
func (l *Log) NextProducerID() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.NextID()
}

// OldestOpenTxn returns the open transaction with the lowest offset, from which on readers with read_committed get no
// records. ok is false if no transaction is open.
func (l *Log) OldestOpenTxn() (txn producer.OpenTxn, ok bool) {
	if l.unstable.Load() < 0 { // the usual case, checked without the lock
		return txn, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.OldestOpenTxn(clock.Millis())
}

// OpenTxns returns all transactions without a marker, the oldest first.
func (l *Log) OpenTxns() []producer.OpenTxn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.OpenTxns(clock.Millis())
}

// GuardTxn returns the guard for a producer's transactional batch with this epoch and first sequence number. needed is
// false if the producer's transaction is already open in this log.
func (l *Log) GuardTxn(transactionalID string, producerID int64, epoch int16, firstSequence int32,
	nowMs int64) (guard producer.Guard, needed bool) {
	r := producer.GuardRequest{TopicID: l.TopicID(), TransactionalID: transactionalID, ProducerID: producerID,
		ProducerEpoch: epoch, FirstSequence: firstSequence}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Guard(r, nowMs)
}

// ChecksSequence reports whether the log knows the sequence number of a producer's next batch in a leader epoch.
// Otherwise it accepts any.
func (l *Log) ChecksSequence(producerID int64, now cluster.LeaderEpoch) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.ChecksSequence(producerID, now, l.epochAt)
}

// epochAt returns the leader epoch of an offset, or that of the floor if the log has given the offset up.
func (l *Log) epochAt(offset int64) (cluster.LeaderEpoch, bool) {
	return l.epochs.forOffset(max(offset, l.Floor()))
}

// expireProducers removes the state of inactive producers.
func (l *Log) expireProducers(nowMs int64, after time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers.Expire(nowMs, after.Milliseconds())
}

// duplicate returns the earlier append of a batch, if there was one. Across a restore, only equal records prove that.
// The caller holds mu.
func (l *Log) duplicate(b record.Batch, now cluster.LeaderEpoch) (earlier producer.Batch, found bool, err error) {
	earlier, found = l.producers.Duplicate(&b.BatchHeader)
	if found && earlier.MaybeRestored(now) {
		found, err = l.hasRecords(earlier.FirstOffset(), b)
	}
	return earlier, found, err
}

// hasRecords reports whether the batch at an offset has the records of b, with the same timestamps of the producer.
// The checksums cannot tell, because they include the append time.
func (l *Log) hasRecords(offset int64, b record.Batch) (bool, error) {
	if offset < l.Floor() {
		return false, nil
	}
	r, err := l.readOnce(offset, ReadOptions{MaxBytes: b.Size(), Hidden: true})
	if err != nil {
		return false, err
	}
	defer r.Records.Release()
	data := make([]byte, r.Records.Len())
	if _, err := r.Records.ReadInto(data); err != nil {
		return false, err
	}
	stored, _, err := record.NextBatch(data) // fails for a larger batch
	return err == nil && stored.BaseOffset == offset && stored.BaseTimestamp == b.BaseTimestamp &&
		bytes.Equal(stored.Raw[record.HeaderSize:], b.Raw[record.HeaderSize:]), nil
}
