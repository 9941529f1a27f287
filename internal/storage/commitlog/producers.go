package commitlog

import (
	"cmp"
	"math"
	"slices"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// duplicateWindow is the number of a producer's last batches that are kept to detect duplicates.
const duplicateWindow = 5

// batchMeta describes one of a producer's last batches.
type batchMeta struct {
	lastSequence int32
	offsetDelta  int32 // last offset - first offset
	lastOffset   int64
	timestamp    int64
	leaderEpoch  cluster.LeaderEpoch // NoLeaderEpoch if the batch was deleted before the log was loaded
}

func metaOf(h *record.BatchHeader) batchMeta {
	epoch := cluster.LeaderEpoch(h.PartitionLeaderEpoch)
	return batchMeta{h.LastSequence(), h.LastOffsetDelta, h.LastOffset(), h.MaxTimestamp, epoch}
}

func (m batchMeta) firstOffset() int64 { return m.lastOffset - int64(m.offsetDelta) }

// firstSequence returns the sequence number of the first record. Sequence numbers continue at 0 after 2^31-1 (Kafka:
// DefaultRecordBatch.decrementSequence).
func (m batchMeta) firstSequence() int32 {
	if m.lastSequence < m.offsetDelta {
		return math.MaxInt32 - (m.offsetDelta - m.lastSequence) + 1
	}
	return m.lastSequence - m.offsetDelta
}

// producerEntry is the state of one producer id in one log (Kafka: ProducerStateEntry).
type producerEntry struct {
	id               int64
	epoch            int16  // -1: unknown
	n                int16  // number of batches in use
	coordinatorEpoch int32  // of the last transaction marker; -1 if there was none
	lastTimestamp    int64  // producer's timestamp of its last batch, in ms
	seenMs           int64  // when that batch was written or read here, by Manager.Millis; 0 if the snapshot has no time
	txnFirst         int64  // first offset of the ongoing transaction; -1 if there is none
	txnSinceMs       int64  // when that transaction began, by clock.Millis; by the wall clock until commit
	txnID            string // transactional id of that transaction; see OpenTxn
	batches          [duplicateWindow]batchMeta
	stamp            cluster.MarkerStamp // of the last marker that had one; it is in no file
	markerOffset     int64               // of the last marker, or 0 if it is unknown; it is in no file
}

func unknownProducer(id int64) producerEntry {
	return producerEntry{id: id, epoch: record.NoProducerEpoch, coordinatorEpoch: -1, lastTimestamp: record.NoTimestamp, txnFirst: -1}
}

func (e *producerEntry) lastSequence() int32 {
	if e.n == 0 {
		return record.NoSequence
	}
	return e.batches[e.n-1].lastSequence
}

// setEpoch sets the epoch. It removes the batches of another epoch.
func (e *producerEntry) setEpoch(epoch int16) {
	if e.epoch != epoch {
		e.epoch, e.n = epoch, 0
	}
}

func (e *producerEntry) addBatch(m batchMeta) {
	if e.n == duplicateWindow {
		copy(e.batches[:], e.batches[1:])
		e.n--
	}
	e.batches[e.n] = m
	e.n++
	e.lastTimestamp = m.timestamp
}

// duplicateOf returns the last batch with the same sequence numbers, if there is one. After a restore a producer may
// use its numbers again, so the batch that is due next is always new.
func (e *producerEntry) duplicateOf(h *record.BatchHeader) (batchMeta, bool) {
	if h.ProducerEpoch != e.epoch || h.BaseSequence == e.lastSequence()+1 {
		return batchMeta{}, false
	}
	for _, m := range slices.Backward(e.batches[:e.n]) {
		if m.firstSequence() == h.BaseSequence && m.lastSequence == h.LastSequence() {
			return m, true
		}
	}
	return batchMeta{}, false
}

// openTxn is a transaction with records in the log. last is the offset of its marker, or -1 while it is undecided.
type openTxn struct {
	producerID  int64
	first, last int64
}

// completedTxn is a transaction whose marker was just read or appended.
type completedTxn struct {
	producerID  int64
	first, last int64
	aborted     bool
}

// producerState holds a log's producers and transactions (Kafka: ProducerStateManager). The log's mutex guards it.
type producerState struct {
	entries      map[int64]*producerEntry
	ongoing      []openTxn // undecided, by first offset
	unreplicated []openTxn // decided, but with the marker at or above the high watermark; by first offset
	mapEnd       int64     // the state includes all batches below this offset
	snapEnd      int64     // offset of the newest snapshot
	snapshots    []int64   // offsets of the snapshot files, ascending

	guards    map[int64]*txnGuard // by producer
	lastGuard uint64

	prepared  []preparedProducer // buffer for one append
	completed []completedTxn     // buffer for one append
}

// preparedProducer is the state of a producer after the append.
type preparedProducer struct {
	producerEntry
	unknown bool // there was no state before this append
	resumed bool // the partition was restored since the producer's last batch, see allowJump
	inTxn   bool // this append has a transactional batch or a marker of the producer
	raised  bool // that marker has a later epoch than its transaction
	started int64
}

// ProducerState describes an active producer of a log (DescribeProducers).
type ProducerState struct {
	ProducerID            int64
	ProducerEpoch         int16
	LastSequence          int32
	LastTimestamp         int64 // ms
	CoordinatorEpoch      int32 // -1 if there was none
	CurrentTxnStartOffset int64 // -1 if there is none
}

// begin clears the buffers for a new append.
func (p *producerState) begin() {
	p.prepared, p.completed = p.prepared[:0], p.completed[:0]
}

func (p *producerState) prepare(id int64) *preparedProducer {
	for i := range p.prepared {
		if p.prepared[i].id == id {
			return &p.prepared[i]
		}
	}
	next := preparedProducer{started: -1}
	if e, ok := p.entries[id]; ok {
		next.producerEntry = *e
	} else {
		next.producerEntry, next.unknown = unknownProducer(id), true
	}
	p.prepared = append(p.prepared, next)
	return &p.prepared[len(p.prepared)-1]
}

// check validates a batch against its producer's state and prepares the new state. The header must have its final
// offsets (Kafka: ProducerAppendInfo).
func (p *producerState) check(tp cluster.TopicPartition, b record.Batch, origin record.Origin) error {
	e := p.prepare(b.ProducerID)
	e.inTxn = e.inTxn || b.IsTransactional()
	if b.IsControl() {
		return p.checkMarker(tp, e, b, origin)
	}
	if err := e.checkEpoch(tp, b.ProducerEpoch, b.BaseOffset, origin); err != nil {
		return err
	}
	if e.txnFirst >= 0 && b.ProducerEpoch > e.epoch && b.IsTransactional() && origin != replication {
		// One marker would end both transactions. Producers retry after this code, and an abort ends the old one.
		return refuse(cluster.NotEnoughReplicas, "Producer %d has a transaction of its earlier epoch %d open in partition %s. Try again.",
			e.id, e.epoch, tp)
	}
	if origin == record.Client {
		if err := e.checkSequence(tp, &b.BatchHeader); err != nil {
			return err
		}
	}
	e.setEpoch(b.ProducerEpoch)
	e.addBatch(metaOf(&b.BatchHeader))
	switch {
	case e.txnFirst >= 0 && !b.IsTransactional():
		if origin != replication {
			return refuse(cluster.InvalidTxnState, "Expected transactional write from producer %d at offset %d in partition %s", e.id, b.BaseOffset, tp)
		}
	case e.txnFirst < 0 && b.IsTransactional():
		e.txnFirst, e.started, e.txnSinceMs = b.BaseOffset, b.BaseOffset, math.MaxInt64
		if origin == replication && b.MaxTimestamp >= 0 {
			e.txnSinceMs = b.MaxTimestamp // the batch may be read long after it was written
		}
	}
	return nil
}

func (e *preparedProducer) checkEpoch(tp cluster.TopicPartition, epoch int16, offset int64, origin record.Origin) error {
	// A follower accepts all batches that its leader has accepted.
	if epoch >= e.epoch || origin == replication {
		return nil
	}
	return refuse(cluster.InvalidProducerEpoch, "Epoch of producer %d at offset %d in %s is %d, which is smaller than the last seen epoch %d", e.id, offset, tp, epoch, e.epoch)
}

// ChecksSequence reports whether the log knows the sequence number of a producer's next batch in a leader epoch.
// Otherwise it accepts any.
func (l *Log) ChecksSequence(producerID int64, now cluster.LeaderEpoch) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.producers.entries[producerID]
	return e != nil && e.epoch != record.NoProducerEpoch && !l.isRestoredSince(e, now)
}

func (e *preparedProducer) checkSequence(tp cluster.TopicPartition, h *record.BatchHeader) error {
	first := h.BaseSequence
	if e.resumed {
		return nil
	}
	if h.ProducerEpoch != e.epoch {
		// KIP-360: a producer without state may start with any sequence number, since its state may have expired or
		// been deleted with its records. A new epoch of a known producer starts at 0.
		if first == 0 || e.epoch == record.NoProducerEpoch {
			return nil
		}
		return refuse(cluster.OutOfOrderSequenceNumber, "Invalid sequence number for new epoch of producer %d at offset %d in partition %s: %d (request epoch), %d (seq. number), %d (current producer epoch)",
			e.id, h.BaseOffset, tp, h.ProducerEpoch, first, e.epoch)
	}
	last := e.lastSequence()
	if e.unknown || int64(first) == int64(last)+1 || first == 0 && last == math.MaxInt32 {
		return nil
	}
	return refuse(cluster.OutOfOrderSequenceNumber, "Out of order sequence number for producer %d at offset %d in partition %s: %d (incoming seq. number), %d (current end sequence number)",
		e.id, h.BaseOffset, tp, first, last)
}

func (p *producerState) checkMarker(tp cluster.TopicPartition, e *preparedProducer, b record.Batch, origin record.Origin) error {
	if b.NumRecords == 0 { // emptied by compaction
		return nil
	}
	marker, err := record.ParseEndTxnMarker(b)
	if err != nil {
		return err
	}
	if err := e.checkEpoch(tp, b.ProducerEpoch, b.BaseOffset, origin); err != nil {
		return err
	}
	if e.coordinatorEpoch > marker.CoordinatorEpoch && origin != replication {
		return refuse(cluster.TransactionCoordinatorFenced, "Invalid coordinator epoch for producerId %d at offset %d in partition %s: %d (zombie), %d (current)",
			e.id, b.BaseOffset, tp, marker.CoordinatorEpoch, e.coordinatorEpoch)
	}
	if e.txnFirst >= 0 {
		p.completed = append(p.completed, completedTxn{e.id, e.txnFirst, b.BaseOffset, marker.Type == record.Abort})
	}
	e.setEpoch(b.ProducerEpoch)
	e.coordinatorEpoch, e.txnFirst, e.lastTimestamp = marker.CoordinatorEpoch, -1, marker.TimestampMs
	e.markerOffset = b.BaseOffset
	return nil
}

// checkRaisedEpoch refuses a marker that has the epoch of the open transaction. It is a duplicate of the marker that
// ended the previous transaction.
func (p *producerState) checkRaisedEpoch(tp cluster.TopicPartition, h *record.BatchHeader) error {
	if !h.IsControl() {
		return nil
	}
	e := p.prepare(h.ProducerID)
	if e.txnFirst < 0 || e.epoch != h.ProducerEpoch {
		e.raised = true
		return nil
	}
	return refuse(cluster.InvalidProducerEpoch, "The transaction marker for producer %d in partition %s has epoch %d, in which another transaction is open",
		e.id, tp, h.ProducerEpoch)
}

// checkStamp refuses a marker that may belong to an earlier transaction of the producer. It does so without an open
// transaction, too: the marker would void the guard of the next one, or end its offsets in the group coordinator.
func (p *producerState) checkStamp(tp cluster.TopicPartition, producerID int64, o *AppendOptions) error {
	e := p.prepare(producerID)
	switch {
	case o.Stamp.LeaderEpoch != o.LeaderEpoch:
		return refuse(cluster.NotLeaderOrFollower, "The transaction marker for producer %d is for leader epoch %d of partition %s, which has %d",
			e.id, o.Stamp.LeaderEpoch, tp, o.LeaderEpoch)
	case o.Stamp.IsLate(e.stamp):
		return refuse(cluster.RequestTimedOut, "The transaction marker for producer %d in partition %s is late: it was written before", e.id, tp)
	}
	e.stamp = o.Stamp
	return nil
}

// commit adopts the prepared state after the bytes were written or read.
func (p *producerState) commit(nowMs int64) {
	for i := range p.prepared {
		n := &p.prepared[i]
		n.seenMs = nowMs
		if n.started >= 0 {
			n.txnSinceMs, n.txnID = began(n.txnSinceMs, nowMs), ""
			if g := p.guards[n.id]; g != nil {
				n.txnID = g.transactionalID
			}
		}
		if n.txnFirst < 0 {
			n.txnID = ""
		}
		// If a marker has raised the epoch, a guard with the new epoch belongs to the next transaction, which waits for
		// this marker.
		if g := p.guards[n.id]; g != nil && n.inTxn && !(n.raised && g.epoch >= n.epoch) {
			delete(p.guards, n.id)
		}
		if e, ok := p.entries[n.id]; ok {
			*e = n.producerEntry
		} else {
			if p.entries == nil {
				p.entries = map[int64]*producerEntry{}
			}
			e := n.producerEntry
			p.entries[n.id] = &e
		}
		if n.started >= 0 {
			p.ongoing = insertTxn(p.ongoing, openTxn{n.id, n.started, -1})
		}
	}
}

// began converts a time of the wall clock, which may be in the future, to clock.Millis.
func began(wallMs, nowMs int64) int64 { return clock.Millis() - max(nowMs-min(wallMs, nowMs), 0) }

// complete moves a decided transaction to the unreplicated ones.
func (p *producerState) complete(c completedTxn) {
	p.ongoing = slices.DeleteFunc(p.ongoing, func(t openTxn) bool { return t.first == c.first })
	p.unreplicated = insertTxn(p.unreplicated, openTxn{c.producerID, c.first, c.last})
}

// stableAfter returns the last stable offset after the transaction has completed. That is the start of the next
// undecided transaction of another producer, or the offset after the marker.
func (p *producerState) stableAfter(c completedTxn) int64 {
	for _, t := range p.ongoing {
		if t.producerID != c.producerID {
			return t.first
		}
	}
	return c.last + 1
}

func insertTxn(list []openTxn, t openTxn) []openTxn {
	i, _ := slices.BinarySearchFunc(list, t, func(a, b openTxn) int { return cmp.Compare(a.first, b.first) })
	return slices.Insert(list, i, t)
}

// replicated removes decided transactions whose marker is below the offset.
func (p *producerState) replicated(offset int64) {
	if len(p.unreplicated) > 0 {
		p.unreplicated = slices.DeleteFunc(p.unreplicated, func(t openTxn) bool { return t.last < offset })
	}
}

// firstUnstable returns the first offset of any transaction that is undecided or whose marker is not replicated. It
// returns -1 if there is none.
func (p *producerState) firstUnstable() int64 {
	first := int64(-1)
	for _, list := range [][]openTxn{p.ongoing, p.unreplicated} {
		if len(list) > 0 && (first < 0 || list[0].first < first) {
			first = list[0].first
		}
	}
	return first
}

// expire removes the state of producers that were inactive for that time and have no ongoing transaction.
func (p *producerState) expire(nowMs int64, after time.Duration) {
	p.entries = without(p.entries, func(e *producerEntry) bool { return e.expired(nowMs, after) })
	p.guards = without(p.guards, func(g *txnGuard) bool { return nowMs-g.seenMs >= after.Milliseconds() })
}

// lastActive returns the time of the producer's last activity. Kafka only uses the timestamps of the records. So it
// removes the state of an active producer whose records have old timestamps (a copy of a topic, last week's events),
// although that producer may still repeat its last batch.
//
// A timestamp that is further ahead than the expiry does not count. Otherwise a client could create state for ever.
func (e *producerEntry) lastActive(expiry time.Duration) int64 {
	if e.seenMs != 0 && e.isAhead(e.seenMs, expiry) {
		return e.seenMs
	}
	return max(e.lastTimestamp, e.seenMs)
}

// isAhead reports whether the producer's timestamp is further ahead of a time than the expiry.
func (e *producerEntry) isAhead(ofMs int64, expiry time.Duration) bool {
	return e.lastTimestamp > ofMs && e.lastTimestamp-ofMs > expiry.Milliseconds()
}

// storedTimestamp returns the timestamp for a snapshot. That is the producer's own, unless it is so old that the
// producer would expire when the snapshot is read.
func (e *producerEntry) storedTimestamp(expiry time.Duration) int64 {
	if e.seenMs-e.lastTimestamp >= expiry.Milliseconds() {
		return e.seenMs
	}
	return e.lastTimestamp
}

func (e *producerEntry) expired(nowMs int64, after time.Duration) bool {
	return e.txnFirst < 0 && nowMs-e.lastActive(after) >= after.Milliseconds()
}

// reset removes all state except the list of snapshot files.
func (p *producerState) reset(mapEnd int64) {
	clear(p.entries)
	p.ongoing, p.unreplicated = nil, nil
	p.mapEnd = mapEnd
}

// replay applies a stored batch during recovery or loading. It returns the transaction that the batch completes, if
// any.
func (p *producerState) replay(tp cluster.TopicPartition, b record.Batch) (c completedTxn, done bool, err error) {
	p.mapEnd = b.NextOffset()
	if !b.HasProducerID() {
		return c, false, nil
	}
	p.begin()
	if err := p.check(tp, b, replication); err != nil {
		return c, false, err
	}
	p.commit(time.Now().UnixMilli())
	if len(p.completed) == 0 {
		return c, false, nil
	}
	return p.completed[0], true, nil
}
