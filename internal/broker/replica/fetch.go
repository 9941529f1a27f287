package replica

import (
	"slices"
	"sync/atomic"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/commitlog"
)

// Isolation limits how far a client may read.
type Isolation int8

// The isolation levels, by their numbers in the protocol.
const (
	ReadUncommitted Isolation = 0 // up to the high watermark
	ReadCommitted   Isolation = 1 // up to the last stable offset
)

// FetchRequest reads partitions. ReplicaID is the id of a follower, which may read to the end of the log and whose
// progress is recorded. It is negative for consumers (-2 is Kafka's debug consumer).
type FetchRequest struct {
	ReplicaID    cluster.BrokerID
	ReplicaEpoch cluster.BrokerEpoch // of the follower's registration; -1 if unknown
	MaxWait      time.Duration
	MinBytes     int32
	MaxBytes     int32
	Isolation    Isolation
	// HardMaxBytes truncates a first batch that is larger than the limit, instead of returning all of it. Clients
	// before Fetch version 3 need it: they take a truncated batch as a sign to ask for more.
	HardMaxBytes bool
	// FollowersToo lets a consumer read from a partition that this broker follows, up to the high watermark known here.
	// It is set from Fetch version 11 on (KIP-392).
	FollowersToo bool
	// Direct is set if the caller can make use of FetchResult.Direct.
	Direct bool
	// Rack is the consumer's rack, or empty. Listener is the listener that the consumer uses.
	Rack, Listener string
	Partitions     []FetchPartition
	// Session is set if the request may skip partitions of its session. The fetch then also ends when one of these has
	// news, and the results are those of the session's Partitions at that time.
	Session *FetchContext
}

// FetchPartition is one partition of a fetch. The result is UNKNOWN_TOPIC_ID if it has an id but no topic name, and
// INCONSISTENT_TOPIC_ID if the id differs from that of the log.
type FetchPartition struct {
	TP                 cluster.TopicPartition
	TopicID            cluster.TopicID     // zero if the request uses names
	CurrentLeaderEpoch cluster.LeaderEpoch // -1: do not check
	FetchOffset        int64
	LastFetchedEpoch   cluster.LeaderEpoch // -1: do not check for divergence
	LogStartOffset     int64               // the follower's; -1 from consumers
	MaxBytes           int32
	// KnownHighWatermark is the high watermark in the last response of the fetch session, -1 if there was none. It has
	// no meaning outside sessions.
	KnownHighWatermark int64
	InSession          bool
}

// FetchResult is the result for one partition. The offsets are -1 on error.
type FetchResult struct {
	Err              cluster.ErrorCode
	HighWatermark    int64
	LastStableOffset int64
	LogStartOffset   int64
	// Diverging is the point where the follower's log diverges from the leader's. The follower must truncate there; the
	// result has no records.
	Diverging *EpochEndOffset
	// CurrentLeader is set with NOT_LEADER_OR_FOLLOWER and FENCED_LEADER_EPOCH if the leader is known.
	CurrentLeader *LeaderIDAndEpoch
	// AbortedTxns is set for ReadCommitted and nil otherwise.
	AbortedTxns []commitlog.AbortedTxn
	// PreferredReadReplica is the broker that the consumer should read from instead. The result then has no records.
	// NoBroker means this broker.
	PreferredReadReplica cluster.BrokerID
	// Records is nil if there are none. The receiver must call Release once.
	Records wire.RecordSource
	// Direct is set in all results if the present goroutine has just appended their records, and should send them, too.
	// See wire.FetchResponse.Direct.
	Direct bool

	sent *atomic.Int64 // counts the bytes of Records when they are sent
	more bool          // the log has records after the fetch offset
}

// isUnfinished reports whether the next request of the session must look at the partition even if it does not change.
func (r *FetchResult) isUnfinished() bool {
	return r.more || r.Records != nil || r.Err != cluster.None || r.Diverging != nil || r.PreferredReadReplica != cluster.NoBroker
}

// CountSent counts the records of a partition as sent to a consumer. Records for followers are already counted.
func (r *FetchResult) CountSent() {
	if r.Records != nil && r.sent != nil {
		r.sent.Add(int64(r.Records.Len()))
	}
}

func (r *FetchRequest) fromFollower() bool { return r.ReplicaID >= 0 }
func (r *FetchRequest) leaderOnly() bool   { return r.fromFollower() || !r.FollowersToo }

func (r *FetchRequest) isolation() commitlog.Isolation {
	switch {
	case r.fromFollower():
		return commitlog.LogEnd
	case r.Isolation == ReadCommitted:
		return commitlog.TxnCommitted
	default:
		return commitlog.HighWatermark
	}
}

// Fetch reads partitions in the order of the request and calls done with one result per partition. It does so at once
// if MinBytes are available, a partition has an error or has diverged, or the request must not wait. Otherwise it waits
// for more data or the end of MaxWait. done may run before Fetch returns.
//
// The returned function completes a waiting request at once with the data that is available, for instance when its
// connection is closed. It is nil if the request is complete. It may be called at any time and more than once.
func (m *Manager) Fetch(req FetchRequest, done func([]FetchResult)) (hurry func()) {
	op := &fetchOp{m: m, req: req, done: done}
	read := m.read(&op.req, true)
	if req.MaxWait <= 0 || m.leaving.Load() || len(req.Partitions) == 0 && req.Session == nil || read.bytes >= int64(req.MinBytes) || read.answerNow {
		op.answer(read.results)
	} else {
		releaseAll(read.results)
		op.from = read.from
		if req.Session != nil {
			op.req.Partitions, op.from = req.Session.skipQuiet(read.results, read.from)
		}
		op.bytes = make([]int64, len(op.req.Partitions))
		w := m.fetches.add(op, len(op.req.Partitions), func(i int) cluster.TopicPartition { return op.req.Partitions[i].TP }, time.Now().Add(req.MaxWait))
		if req.Session != nil {
			op.waiter = w
			m.changes.await(op)
		}
		if m.leaving.Load() {
			w.expire() // AnswerFetches may have run between the two checks
		}
		if !w.done.Load() {
			hurry = w.expire
		}
	}
	for _, mv := range read.moved {
		if mv.high {
			m.wakeAll(mv.tp)
		} else {
			m.deletes.wake(mv.tp)
			m.produces.wake(mv.tp)
		}
	}
	return hurry
}

// AnswerFetches completes all waiting fetches and makes later ones return at once. Otherwise a broker that stops would
// wait for the polls of its followers and consumers to end.
func (m *Manager) AnswerFetches() {
	m.leaving.Store(true)
	m.fetches.expireAll()
	m.changes.expireAll()
}

// watermarkMove names a partition whose high or low watermark moved because of a follower's fetch, or that is
// handed over.
type watermarkMove struct {
	tp   cluster.TopicPartition
	high bool
}

// readOutcome is the result of one pass over the partitions.
type readOutcome struct {
	results   []FetchResult
	from      []commitlog.OffsetMetadata // position of each partition's fetch offset in its log
	bytes     int64
	answerNow bool // an error, a diverging epoch, another replica to read from, or a high watermark that the follower needs
	moved     []watermarkMove
}

// read reads the partitions in order, up to the limits of the request and of each partition. It returns the first batch
// whole whatever the limits are, so that a consumer always makes progress. If note is set, it records the progress of a
// follower.
func (m *Manager) read(req *FetchRequest, note bool) readOutcome {
	out := readOutcome{results: make([]FetchResult, len(req.Partitions)), from: make([]commitlog.OffsetMetadata, len(req.Partitions))}
	now := time.Now()
	limit := int64(req.MaxBytes)
	for i := range req.Partitions {
		part := &req.Partitions[i]
		r := &out.results[i]
		p := m.readOne(req, part, r, readLimits{max: min(req.maxBytesOf(part), limit), minOne: out.bytes == 0 && !req.HardMaxBytes}, &out.from[i], note, now, &out.moved)
		if r.Err != cluster.None || r.Diverging != nil || r.PreferredReadReplica != cluster.NoBroker ||
			p.owesHighWatermark(req, part, r.HighWatermark) {
			out.answerNow = true
		}
		if r.Records == nil {
			continue
		}
		n := int64(r.Records.Len())
		out.bytes += n
		limit = max(0, limit-n)
		if r.sent = &p.stats.bytesOut; req.fromFollower() {
			r.sent = &p.stats.replicationOut
		}
	}
	return out
}

type readLimits struct {
	max    int64
	minOne bool
}

func (m *Manager) readOne(req *FetchRequest, part *FetchPartition, r *FetchResult, limits readLimits, from *commitlog.OffsetMetadata,
	note bool, now time.Time, moved *[]watermarkMove) *Partition {
	m.counters.fetchRequests.Add(1)
	*r = FetchResult{HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1, PreferredReadReplica: cluster.NoBroker}
	if part.TP.Topic == "" && !part.TopicID.IsZero() {
		r.Err = cluster.UnknownTopicID
		return nil
	}
	p, code := m.lookup(part.TP)
	if code != cluster.None {
		r.Err, r.CurrentLeader = code, m.leaderHint(code, part.TP)
		return nil
	}
	p.stats.fetchRequests.Add(1)
	fetch, code, err := p.read(req, part, r, limits, from)
	if code != cluster.None {
		r.Err, r.CurrentLeader = code, m.leaderHint(code, part.TP)
		if code == cluster.UnknownServerError || code == cluster.CorruptMessage {
			m.counters.failedFetch.Add(1)
			p.stats.failedFetch.Add(1)
			m.log.Error("cannot read records for a fetch", "topic", part.TP.Topic, "partition", part.TP.Partition, "offset", part.FetchOffset, "err", err)
		}
		return p
	}
	if note && req.fromFollower() && r.Diverging == nil {
		m.counters.followerFetches.Add(1)
		fetch.now = now
		high, low := p.noteFollowerFetch(fetch)
		// In a handover, producers can wait for this fetch although the high watermark stands.
		if high >= 0 || low || p.askedToHandOver.Load() || m.env.handsOverAll.Load() {
			*moved = append(*moved, watermarkMove{part.TP, high >= 0})
		}
		r.HighWatermark = max(r.HighWatermark, high)
	}
	return p
}

// read fills in r while it holds the partition's lock for reading. For followers it returns the progress to record.
func (p *Partition) read(req *FetchRequest, part *FetchPartition, r *FetchResult, limits readLimits, from *commitlog.OffsetMetadata) (followerFetch, cluster.ErrorCode, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	fetch := followerFetch{id: req.ReplicaID, brokerEpoch: req.ReplicaEpoch, offset: part.FetchOffset, startOffset: part.LogStartOffset,
		leaderEpoch: p.mu.leaderEpoch, full: req.isFull(part)}
	if p.mu.log != nil && !part.TopicID.IsZero() {
		if id := p.mu.log.TopicID(); !id.IsZero() && id != part.TopicID {
			return fetch, cluster.InconsistentTopicID, nil
		}
	}
	log, code := p.logForReadLocked(part.CurrentLeaderEpoch, req.leaderOnly(), req.ReplicaID == -1)
	if code != cluster.None {
		return fetch, code, nil
	}
	if req.fromFollower() && !p.hasFollowerLocked(req.ReplicaID) {
		// The follower knows the leader epoch, but is not a replica here yet: it learned of a reassignment first, so it
		// retries.
		if part.CurrentLeaderEpoch != cluster.NoLeaderEpoch {
			return fetch, cluster.UnknownLeaderEpoch, nil
		}
		return fetch, cluster.NotLeaderOrFollower, nil
	}
	if r.PreferredReadReplica, code = p.readElsewhereLocked(req, part.FetchOffset, log, time.Now()); code != cluster.None {
		return fetch, code, nil
	}
	if r.PreferredReadReplica != cluster.NoBroker {
		r.HighWatermark, r.LastStableOffset, r.LogStartOffset = log.HighWatermark(), log.LastStableOffset(), log.LogStartOffset()
		return fetch, cluster.None, nil
	}
	// Take the log's end before the read: appends after it must not keep a follower out of the ISR.
	fetch.leaderEndOffset = log.LogEndOffset()
	r.more = part.FetchOffset < fetch.leaderEndOffset
	hidden := p.readsHidden(req)
	if part.LastFetchedEpoch != cluster.NoLeaderEpoch {
		diverging, code := divergence(log, part, hidden)
		if code != cluster.None {
			return fetch, code, nil
		}
		if diverging != nil {
			r.HighWatermark, r.LastStableOffset, r.LogStartOffset = log.HighWatermark(), log.LastStableOffset(), log.LogStartOffset()
			r.Diverging = diverging
			return fetch, cluster.None, nil
		}
	}
	res, err := log.Read(part.FetchOffset, commitlog.ReadOptions{MaxBytes: int(limits.max), MinOneMessage: limits.minOne,
		Isolation: req.isolation(), Hidden: hidden})
	if err != nil {
		return fetch, commitlog.Code(err), err
	}
	r.HighWatermark, r.LastStableOffset, r.LogStartOffset = res.HighWatermark, res.LastStableOffset, res.LogStartOffset
	r.AbortedTxns, fetch.leaderStartOffset = res.Aborted, res.LogStartOffset
	*from = res.Fetch
	switch {
	case p.withholdsLocked(req, part), res.Records.Len() == 0 || res.FirstEntryIncomplete && !req.HardMaxBytes:
		res.Records.Release()
	default:
		r.Records = res.Records
	}
	return fetch, cluster.None, nil
}

func (p *Partition) readsHidden(req *FetchRequest) bool { return req.fromFollower() && p.env.undoes() }

// divergence compares the epoch of the reader's last record with this log. If the result is not nil, the reader's log
// has diverged from this one at or before that offset (KIP-595, Kafka: Partition.readRecords).
func divergence(log *commitlog.Log, part *FetchPartition, hidden bool) (*EpochEndOffset, cluster.ErrorCode) {
	epoch, end := log.OffsetForLeaderEpoch(part.LastFetchedEpoch)
	switch {
	case epoch == cluster.NoLeaderEpoch || end < 0 || part.FetchOffset < log.Floor(),
		part.FetchOffset < log.LogStartOffset() && !hidden:
		return nil, cluster.OffsetOutOfRange
	case epoch < part.LastFetchedEpoch || end < part.FetchOffset:
		return &EpochEndOffset{LeaderEpoch: epoch, EndOffset: end}, cluster.None
	default:
		return nil, cluster.None
	}
}

func releaseAll(results []FetchResult) {
	for i := range results {
		if r := results[i].Records; r != nil {
			r.Release()
			results[i].Records = nil
		}
	}
}

// fetchOp is a fetch that waits for more data (Kafka: DelayedFetch). It stores the number of bytes available in each
// partition, so that a change of one partition requires a check of that partition only.
type fetchOp struct {
	m     *Manager
	req   FetchRequest
	done  func([]FetchResult)
	from  []commitlog.OffsetMetadata
	bytes []int64
	total int64
	// waiter is set if the request has a Session.
	waiter *waiter
}

func (op *fetchOp) check(i int) bool {
	if i >= 0 {
		return op.checkOne(i)
	}
	for i := range op.req.Partitions {
		if op.checkOne(i) {
			return true
		}
	}
	return false
}

// checkOne checks one partition and reports whether the request can be answered. That is so if this broker no longer
// leads the partition, if its epoch or log has changed, if the offset is before the log's last segment, or if enough
// bytes are available in all partitions.
func (op *fetchOp) checkOne(i int) bool {
	part := &op.req.Partitions[i]
	p, code := op.m.lookup(part.TP)
	if code != cluster.None {
		return true
	}
	bytes, answer := p.available(&op.req, part, &op.from[i])
	if answer {
		return true
	}
	bytes = min(bytes, op.req.maxBytesOf(part))
	op.total += bytes - op.bytes[i]
	op.bytes[i] = bytes
	return op.total >= int64(op.req.MinBytes)
}

// available estimates the bytes that the partition can return from the offset whose position is from. The position is
// unknown until a record is stored at the offset. available then looks it up once.
func (p *Partition) available(req *FetchRequest, part *FetchPartition, from *commitlog.OffsetMetadata) (bytes int64, answer bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, code := p.logForReadLocked(part.CurrentLeaderEpoch, req.leaderOnly(), req.ReplicaID == -1)
	if code != cluster.None {
		return 0, code != cluster.UnknownLeaderEpoch // UNKNOWN_LEADER_EPOCH cannot occur later: leader epochs only grow
	}
	end, hidden := log.EndOffsetMetadata(), p.readsHidden(req)
	bound := end.Offset
	switch req.isolation() {
	case commitlog.HighWatermark:
		bound = log.HighWatermark()
	case commitlog.TxnCommitted:
		bound = log.LastStableOffset()
	}
	if part.LastFetchedEpoch != cluster.NoLeaderEpoch {
		if diverging, code := divergence(log, part, hidden); diverging != nil || code != cluster.None {
			return 0, true
		}
	}
	switch {
	case part.FetchOffset > end.Offset:
		return 0, true // the log was truncated below the offset: the client gets an error
	case p.owesHighWatermark(req, part, log.HighWatermark()):
		return 0, true
	case part.FetchOffset >= bound, p.withholdsLocked(req, part):
		return 0, false
	case from.Position < 0:
		res, err := log.Read(part.FetchOffset, commitlog.ReadOptions{MaxBytes: int(req.maxBytesOf(part)), MinOneMessage: true,
			Isolation: req.isolation(), Hidden: hidden})
		if err != nil {
			return 0, true
		}
		defer res.Records.Release()
		*from = res.Fetch
		return int64(res.Records.Len()), false
	case from.SegmentBase != end.SegmentBase:
		return 0, true
	}
	bytes = end.Position - from.Position
	if bound < end.Offset {
		// Only the position of the log's end is known. Subtract the bytes above the bound in proportion to their
		// offsets.
		bytes = bytes * (bound - part.FetchOffset) / (end.Offset - part.FetchOffset)
	}
	return max(bytes, 1), false
}

// complete reads the partitions again and returns the available data. The progress of a follower was recorded when its
// request arrived.
func (op *fetchOp) complete(bool) {
	if s := op.req.Session; s != nil {
		op.m.changes.remove(op)
		op.req.Partitions = append(slices.Clip(op.req.Partitions), s.takeChanged()...)
	}
	op.answer(op.m.read(&op.req, false).results)
}

// answer counts the bytes for followers and calls done.
func (op *fetchOp) answer(results []FetchResult) {
	if op.req.fromFollower() {
		throttle := op.m.env.throttle
		for i := range results {
			r := &results[i]
			if r.Records == nil {
				continue
			}
			if tp := op.req.Partitions[i].TP; throttle.Throttled(tp.Topic, tp.Partition) {
				throttle.Record(int64(r.Records.Len()), time.Now())
			}
			r.CountSent()
			r.sent = nil
		}
	}
	op.done(results)
}

// throttlesLocked reports whether a follower gets no records now, because the replica is throttled, the follower is not
// in sync, and throttled replicas have used up their quota (KIP-73, Kafka: ReplicaManager.shouldLeaderThrottle).
func (p *Partition) throttlesLocked(req *FetchRequest) bool {
	t := p.env.throttle
	return req.fromFollower() && t.Throttled(p.tp.Topic, p.tp.Partition) &&
		!contains(p.mu.isr.committed, req.ReplicaID) && t.Exceeded(time.Now())
}
