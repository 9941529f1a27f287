package replica

import (
	"cmp"
	"errors"
	"time"

	"klamm/internal/broker/registry/validation"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/producer"
)

// AppendRequest appends records to partitions that this broker leads. Records alias the caller's buffer. Append changes
// them in place (offsets, leader epoch) and does not use them after it returns.
type AppendRequest struct {
	Acks    int16         // 0, 1 or -1
	Timeout time.Duration // how long to wait for followers with acks -1
	Origin  record.Origin
	// APIVersion is the version of the produce request, for error messages; 0 if there is no such request.
	APIVersion int16
	// InternalTopicsAllowed permits appends to __consumer_offsets and __transaction_state.
	InternalTopicsAllowed bool
	// FromTrash is set for the saved markers of a restored topic. AwaitsMarkers does not apply to them.
	FromTrash bool
	// EndsHanging is set for the markers of an operator or of this broker. They pass checkLostEnd.
	EndsHanging bool
	// Merged is set for the records of a stand-in. AwaitsMerge does not apply to them, and their sequence numbers
	// may have gaps. See also commitlog.AppendOptions.Accepted.
	Merged bool
	// Pace, if set, is called while a large batch is checked, without locks held. It may block.
	Pace func()
	// AdmitProducer, if set, is called before a log creates the state of a producer, without locks held.
	// If it returns false, the partition gets POLICY_VIOLATION.
	AdmitProducer func(*AppendPartition) bool
	// Schemas validates the batches of the topics that ask for it. The zero value accepts all.
	Schemas validation.Request
	// Refused, if set, is called for each index of Partitions that is not appended, before done and on this goroutine.
	Refused func(int)
	// Flush, if set, may be called after done and before Append returns. It sends the producer's response, and reports
	// whether the goroutine is then free to send those of consumers. See deliver.
	Flush      func() bool
	Partitions []AppendPartition
}

// AppendPartition holds one partition's records: one batch, or several from a coordinator.
type AppendPartition struct {
	TP      cluster.TopicPartition
	TopicID cluster.TopicID // may be zero; see commitlog.AppendOptions
	Records []byte
	Order   BatchOrder
	// Guard is the result of GuardTxn if the records begin a transaction.
	Guard producer.Guard
	// RaisesEpoch, Stamp and OnlyTxnAt are set for transaction markers; see commitlog.AppendOptions.
	RaisesEpoch bool
	Stamp       cluster.MarkerStamp
	OnlyTxnAt   *int64
}

// MarkerEpochs are the epochs in a transaction marker.
type MarkerEpochs struct {
	Producer    int16
	Coordinator int32
}

// LastEpochs returns the last epochs of a producer in a partition that this broker leads. Unknown ones are 0. Only a
// transaction coordinator may choose higher ones for a marker, because the partition refuses lower ones afterwards.
func (m *Manager) LastEpochs(tp cluster.TopicPartition, producerID int64) (MarkerEpochs, cluster.ErrorCode) {
	log, _, code := m.LeaderLog(tp)
	if code != cluster.None {
		return MarkerEpochs{}, code
	}
	p, _ := log.Producer(producerID)
	return MarkerEpochs{max(p.ProducerEpoch, 0), max(p.CoordinatorEpoch, 0)}, cluster.None
}

// GuardTxn returns the guard that a producer needs to begin its transaction in a partition that this broker leads. The
// transaction coordinator must have confirmed the partition; see commitlog.Log.GuardTxn.
func (m *Manager) GuardTxn(tp cluster.TopicPartition, transactionalID string, producerID int64, epoch int16, firstSequence int32) (guard producer.Guard, needed bool, code cluster.ErrorCode) {
	p, code := m.lookup(tp)
	if code != cluster.None {
		return guard, false, code
	}
	p.mu.RLock() // a log that moves to another dir must take the guard with it
	defer p.mu.RUnlock()
	if code := p.refusesAppendLocked(1); code != cluster.None {
		return guard, false, code
	}
	guard, needed = p.mu.log.GuardTxn(transactionalID, producerID, epoch, firstSequence, m.logs.Millis())
	return guard, needed, cluster.None
}

// AppendResult is the outcome for one partition.
type AppendResult struct {
	Err            cluster.ErrorCode
	ErrMessage     string // may be empty
	RecordErrors   []record.RecordError
	BaseOffset     int64 // -1 on error
	LogAppendTime  int64 // milliseconds; -1 if the records keep their own timestamps
	LogStartOffset int64 // -1 on error
	// CurrentLeader is set with NOT_LEADER_OR_FOLLOWER if the leader is known.
	CurrentLeader *LeaderIDAndEpoch
}

// LeaderIDAndEpoch names a partition's leader in responses to clients.
type LeaderIDAndEpoch struct {
	Leader cluster.BrokerID
	Epoch  cluster.LeaderEpoch
}

// appended describes an append to one partition, for the steps that follow it.
type appended struct {
	p         *Partition
	base      int64               // offset of the first record
	end       int64               // offset after the last record; 0 if nothing was appended
	ledSince  cluster.LeaderEpoch // the first epoch of the leadership that appended
	hwMoved   bool
	acksLeft  bool
	unflushed bool // the records had to wait for a flush
	isAlone   bool // the ISR had no other member
	// handsOver is set if the records wait for the ISR although they have acks=1; see handover.go.
	handsOver bool
}

// explainedMax is the number of refused records of a request that the results describe. A request can have thousands of
// small batches, each with thousands of records that a description of 100 bytes refuses.
const explainedMax = 1000

// Append appends to the logs and calls done when the requested acks have arrived. done receives one result per
// partition, in the order of the request. It may run before Append returns. With acks 1, Append can block for
// handoverPause. It can also wait for the schema registry.
func (m *Manager) Append(req AppendRequest, done func([]AppendResult)) {
	results := make([]AppendResult, len(req.Partitions))
	if req.Acks < -1 || req.Acks > 1 {
		for i := range results {
			results[i] = appendFailed(cluster.InvalidRequiredAcks, "")
		}
		done(results)
		return
	}
	if req.Acks == 1 {
		m.awaitHandovers(&req)
	}
	var few [4]appended
	notes := few[:0:len(few)]
	if len(results) > len(few) {
		notes = make([]appended, 0, len(results))
	}
	waiting, explained := 0, 0
	for i := range req.Partitions {
		var note appended
		results[i], note = m.appendOne(&req, &req.Partitions[i])
		if note.p == nil && req.Refused != nil {
			req.Refused(i)
		}
		if explained += len(results[i].RecordErrors); explained > explainedMax {
			results[i].RecordErrors, results[i].ErrMessage = nil, ""
		}
		if req.Acks == -1 && note.p != nil || req.Acks == 1 && (note.unflushed || note.handsOver) {
			code, reached := cluster.None, false
			if !note.unflushed {
				code, reached = note.acked(req.Acks)
			}
			if !reached {
				note.acksLeft = true
				waiting++
			} else if code != cluster.None {
				results[i].Err = code
			}
		}
		notes = append(notes, note)
	}
	m.logs.BeginFlushes()
	if waiting == 0 {
		done(results)
		m.deliver(&req, notes)
	} else {
		m.waitForAcks(&req, results, notes, waiting, done)
	}
	for i := 1; i < len(notes); i++ {
		if note := &notes[i]; note.p != nil {
			m.changes.record(note.p.tp) // so that the first wake below sends all records to the followers
		}
	}
	for i := range notes {
		if note := &notes[i]; note.p != nil {
			m.afterAppend(note.p.tp, note.hwMoved)
		}
	}
}

// afterAppend wakes the requests that the append may complete.
func (m *Manager) afterAppend(tp cluster.TopicPartition, hwMoved bool) {
	if hwMoved {
		m.wakeAll(tp)
		return
	}
	m.wakeFetches(tp) // followers read up to the log end
}

// appendOne appends to one partition. The caller must call BeginFlushes afterwards.
func (m *Manager) appendOne(req *AppendRequest, part *AppendPartition) (AppendResult, appended) {
	m.counters.produceRequests.Add(1)
	if e := internaltopic.Check(part.TP.Topic, internaltopic.Records{Trusted: req.InternalTopicsAllowed}, m.ownsSchemas); e.Failed() {
		return appendFailed(e.Code, e.Message), appended{}
	}
	p, code := m.lookup(part.TP)
	if code != cluster.None {
		r := appendFailed(code, "")
		r.CurrentLeader = m.leaderHint(code, part.TP)
		return r, appended{}
	}
	p.stats.produceRequests.Add(1)
	if !req.FromTrash && record.IsTransactional(part.Records) {
		if log, code := p.logToAppend(req.Acks); code == cluster.None && m.recovery.AwaitsMarkers(log.TopicID(), part.TP.Partition) {
			// All producers and coordinators retry after this code.
			return appendFailed(cluster.NotEnoughReplicas, "The broker is checking for transactions that ended while this topic was deleted. Try again."), appended{}
		}
	}
	if record.IsTransactional(part.Records) {
		if refusal := m.checkLostEnd(p, req, part); refusal != nil {
			return appendFailed(refusal.Code, refusal.Message), appended{}
		}
	}
	info, note, code, err := p.appendAsLeader(req, part)
	if code != cluster.None {
		r := m.appendError(p, code, err)
		r.CurrentLeader = m.leaderHint(code, part.TP)
		return r, appended{}
	}
	if !info.Duplicate {
		p.stats.bytesIn.Add(int64(len(part.Records)))
		p.stats.messagesIn.Add(int64(info.NumRecords))
	}
	return AppendResult{BaseOffset: info.FirstOffset, LogAppendTime: info.LogAppendTime, LogStartOffset: info.LogStartOffset}, note
}

func (m *Manager) leaderHint(code cluster.ErrorCode, tp cluster.TopicPartition) *LeaderIDAndEpoch {
	if code != cluster.NotLeaderOrFollower && code != cluster.FencedLeaderEpoch || m.hasWithdrawnFrom(tp) {
		return nil
	}
	return m.currentLeader(tp)
}

func appendFailed(code cluster.ErrorCode, message string) AppendResult {
	return AppendResult{Err: code, ErrMessage: message, BaseOffset: -1, LogAppendTime: -1, LogStartOffset: -1}
}

// appendError returns the result of a refused append. Errors that clients cause in normal operation do not count as
// failures, as in Kafka.
func (m *Manager) appendError(p *Partition, code cluster.ErrorCode, err error) AppendResult {
	r := appendFailed(code, "")
	var refused *commitlog.Error
	if errors.As(err, &refused) {
		r.RecordErrors = refused.Records
		r.ErrMessage = refused.Message
	}
	switch code {
	case cluster.NotLeaderOrFollower, cluster.LeaderNotAvailable, cluster.MessageTooLarge, cluster.RecordListTooLarge,
		cluster.CorruptMessage, cluster.KafkaStorageError:
		return r
	}
	m.counters.failedProduce.Add(1)
	p.stats.failedProduce.Add(1)
	if log := p.Log(); log != nil {
		r.LogStartOffset = log.LogStartOffset()
	}
	if code == cluster.UnknownServerError {
		m.log.Error("cannot append records", "topic", p.tp.Topic, "partition", p.tp.Partition, "err", err)
	}
	return r
}

// logToAppend returns the log, or an error if producers may not append to it now.
func (p *Partition) logToAppend(acks int16) (*commitlog.Log, cluster.ErrorCode) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.log, p.refusesAppendLocked(acks)
}

func (p *Partition) refusesAppendLocked(acks int16) cluster.ErrorCode {
	switch {
	case !p.servesClientsLocked():
		return cluster.NotLeaderOrFollower
	case acks == -1 && len(p.mu.isr.committed) < p.minISRLocked():
		return cluster.NotEnoughReplicas
	}
	return cluster.None
}

// errNoRoom is not an error that producers retry.
var errNoRoom = &commitlog.Error{Code: cluster.PolicyViolation, Message: "The broker has no room for another producer: klamm.state.memory.max is reached."}

// KnowsProducer reports whether the log of a partition has the state of a producer.
func (m *Manager) KnowsProducer(tp cluster.TopicPartition, producerID int64) (known bool) {
	if p, code := m.lookup(tp); code == cluster.None {
		if log, _ := p.logToAppend(1); log != nil {
			_, known = log.Producer(producerID)
		}
	}
	return known
}

// appendAsLeader appends records if this broker is the leader. With acks -1 it fails if too few replicas are in sync.
func (p *Partition) appendAsLeader(req *AppendRequest, part *AppendPartition) (info commitlog.AppendInfo, note appended, code cluster.ErrorCode, err error) {
	o := commitlog.AppendOptions{Origin: req.Origin, APIVersion: req.APIVersion, TopicID: part.TopicID, Guard: part.Guard,
		RaisesEpoch: part.RaisesEpoch, Stamp: part.Stamp, OnlyTxnAt: part.OnlyTxnAt,
		KnownProducersOnly: req.AdmitProducer != nil, Pace: req.Pace,
		ValidatesSchemas: req.validatesSchemas(p.tp.Topic)}
	moves := p.logMoves.Load()
	log, code := p.logToAppend(req.Acks)
	if code != cluster.None {
		return info, note, code, nil
	}
	if req.Merged {
		o.Origin, o.Accepted = record.Coordinator, true
	} else if req.Origin == record.Client && p.awaitsMerge(log) {
		return info, note, errAwaitsMerge.Code, errAwaitsMerge
	} else if req.Origin == record.Client && p.env.budget != nil {
		if e := p.env.budget(p.tp.Topic, len(part.Records)); e.Failed() {
			return info, note, e.Code, &commitlog.Error{Code: e.Code, Message: e.Message}
		}
	}
	if err := p.admit(log.Volume(), req.Origin, len(part.Records)); err != nil {
		return info, note, commitlog.Code(err), err
	}
	// Check the records before taking the lock. The check may take seconds, and a change of leadership that waited for
	// it would block all users of the partition.
	checked, err := log.Check(part.Records, &o)
	if err != nil {
		return info, note, commitlog.Code(err), err
	}
	req.validateSchemas(part, &checked)
	info, note, code, err = p.appendChecked(part, log, moves, &checked, req.Acks, &o)
	if !errors.Is(err, commitlog.ErrNewProducer) {
		return info, note, code, err
	}
	if !req.AdmitProducer(part) {
		return info, note, errNoRoom.Code, errNoRoom
	}
	o.KnownProducersOnly = false
	return p.appendChecked(part, log, moves, &checked, req.Acks, &o)
}

// appendChecked appends a batch that the log has checked. moves is the value of logMoves before the check.
func (p *Partition) appendChecked(part *AppendPartition, log *commitlog.Log, moves uint32, checked *commitlog.Checked,
	acks int16, o *commitlog.AppendOptions) (info commitlog.AppendInfo, note appended, code cluster.ErrorCode, err error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if code := p.refusesAppendLocked(acks); code != cluster.None {
		return info, note, code, nil
	}
	if p.logMoves.Load() != moves && p.mu.log.TopicID() == log.TopicID() { // it is in another log dir now
		log = p.mu.log
	}
	if p.mu.log != log { // the replica was deleted and created again during the check
		return info, note, cluster.NotLeaderOrFollower, nil
	}
	if p.mayOvertakeLocked(part) {
		return info, note, errOvertakes.Code, errOvertakes
	}
	// In a handover the high watermark covers what is acknowledged, unless it stands.
	o.LeaderEpoch = p.mu.leaderEpoch
	o.LeaderAcks = acks == 1 && (!p.handsOverLocked() || len(p.mu.isr.committed) < p.minISRLocked())
	info, err = log.AppendChecked(checked, *o)
	if err != nil {
		return info, note, commitlog.Code(err), err
	}
	note = appended{p: p, base: info.FirstOffset, end: info.LastOffset + 1, ledSince: p.mu.ledSince}
	note.unflushed, note.isAlone = log.QueueFlush(note.end), p.mu.isr.maximalSize() == 1
	now := time.Now()
	note.handsOver = acks == 1 && !p.promiseLocked(note.end, now)
	note.hwMoved = !note.unflushed && p.advanceHighWatermarkLocked(now) // otherwise afterFlush does that
	return info, note, cluster.None, nil
}

// acked reports whether all in-sync replicas have the records before the offset, and returns the error code for a
// request with acks -1. Enough replicas must be in sync now, too, because the ISR may have shrunk since the append. If
// this broker lost the leadership and won it again in the meantime, the log may hold other records at these offsets.
// (Kafka only checks the present leader.) With acks 1, only this replica counts, except in a handover.
func (a *appended) acked(acks int16) (code cluster.ErrorCode, reached bool) {
	p, end, ledSince := a.p, a.end, a.ledSince
	p.mu.RLock()
	defer p.mu.RUnlock()
	switch {
	case p.mu.ledSince == ledSince && end <= p.mu.ackedAtClose:
		return cluster.None, true
	case !p.servesClientsLocked(), p.mu.ledSince != ledSince:
		return cluster.NotLeaderOrFollower, true
	case a.handsOver && !p.promiseLocked(end, time.Now()):
		return cluster.None, false
	case acks == 1:
		return cluster.None, !p.mu.log.AwaitsFlush(end)
	case p.mu.log.HighWatermark() < end:
		return cluster.None, false
	case p.mu.isr.maximalSize() < p.minISRLocked():
		return cluster.NotEnoughReplicasAfterAppend, true
	default:
		return cluster.None, true
	}
}

// produceOp is a produce request that waits for followers or for a flush (Kafka: DelayedProduce).
type produceOp struct {
	acks    int16
	m       *Manager
	results []AppendResult
	open    []openAck
	left    int
	done    func([]AppendResult)
}

// openAck is a partition whose records cannot be acknowledged yet.
type openAck struct {
	appended
	at      int // index in the results
	settled bool
}

func (m *Manager) waitForAcks(req *AppendRequest, results []AppendResult, notes []appended, waiting int, done func([]AppendResult)) {
	op := &produceOp{m: m, acks: req.Acks, results: results, open: make([]openAck, 0, waiting), left: waiting, done: done}
	timeout := req.Timeout
	for i, note := range notes {
		if note.acksLeft {
			op.open = append(op.open, openAck{appended: note, at: i})
		}
		// In Kafka the timeout only concerns the wait for followers, so a client that expects none may send 0.
		if req.Acks == 1 || note.unflushed && note.isAlone {
			timeout = max(timeout, flushTimeout)
		}
	}
	m.produces.add(op, waiting, func(i int) cluster.TopicPartition { return op.open[i].p.tp }, time.Now().Add(timeout))
}

func (op *produceOp) check(i int) bool {
	if i >= 0 {
		op.checkOne(&op.open[i])
	} else {
		for i := range op.open {
			op.checkOne(&op.open[i])
		}
	}
	return op.left == 0
}

func (op *produceOp) checkOne(ack *openAck) {
	if ack.settled {
		return
	}
	tp := ack.p.tp
	_, code := op.m.lookup(tp)
	if code != cluster.KafkaStorageError && !op.m.hasWithdrawnFrom(tp) { // a bad disk can hold the partition's lock
		var reached bool
		if code, reached = ack.acked(op.acks); !reached {
			return // if the partition has left the map, it is closed next
		}
		// A closed partition only knows that it does not lead. The map knows why, such as a failed disk. It is asked
		// after the partition, which leaves the map before it is closed, and may have done both since the first lookup.
		if code != cluster.None {
			_, stopped := op.m.lookup(tp)
			code = cmp.Or(stopped, code)
		}
	}
	ack.settled = true
	op.left--
	op.results[ack.at].Err = code
}

func (op *produceOp) complete(bool) {
	for i := range op.open {
		if ack := &op.open[i]; !ack.settled {
			op.results[ack.at].Err = cluster.RequestTimedOut
		}
	}
	op.done(op.results)
}
