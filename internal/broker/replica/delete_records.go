package replica

import (
	"slices"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
	"klamm/internal/storage/commitlog"
)

// DeleteRecordsPartition asks for the deletion of the records before Offset; -1 is the high watermark.
type DeleteRecordsPartition struct {
	TP     cluster.TopicPartition
	Offset int64
}

// DeleteRecordsResult is the result for one partition: the low watermark that all live replicas have reached, -1 on
// error.
type DeleteRecordsResult struct {
	Err          cluster.ErrorCode
	LowWatermark int64
}

// DeleteRecords moves the log start offsets of partitions that this broker leads. It calls done when all live followers
// have moved theirs, with REQUEST_TIMED_OUT for partitions whose followers did not do so in time. done receives one
// result per partition, in order.
func (m *Manager) DeleteRecords(timeout time.Duration, internalTopicsAllowed bool, parts []DeleteRecordsPartition, done func([]DeleteRecordsResult)) {
	op := &deleteRecordsOp{m: m, results: make([]DeleteRecordsResult, len(parts)), done: done}
	moved := make([]openDelete, len(parts))
	for i, part := range parts {
		p, target, code := m.deleteOne(part, internalTopicsAllowed, &op.results[i])
		if code != cluster.None {
			op.results[i] = DeleteRecordsResult{Err: code, LowWatermark: -1}
			continue
		}
		moved[i] = openDelete{p: p, target: target}
	}
	m.saveDeletes(moved, op.results)
	for i, part := range parts {
		r, p, target := &op.results[i], moved[i].p, moved[i].target
		if r.Err != cluster.None {
			continue
		}
		m.wakeFetches(part.TP) // the log start offset has changed
		if r.LowWatermark < target {
			op.open = append(op.open, openDelete{p: p, target: target, at: i})
		}
	}
	if len(op.open) == 0 {
		done(op.results)
		return
	}
	op.left = len(op.open)
	m.deletes.add(op, len(op.open), func(i int) cluster.TopicPartition { return op.open[i].p.tp }, time.Now().Add(timeout))
}

// saveDeletes writes the new log start offsets to disk before they are reported, so that deleted records do not return
// after a crash. (Kafka writes them once a minute.)
func (m *Manager) saveDeletes(moved []openDelete, results []DeleteRecordsResult) {
	logs := make([]*commitlog.Log, len(moved)) // nil if nothing was deleted, or if the replica was stopped in the meantime
	for i := range moved {
		if p := moved[i].p; p != nil {
			logs[i] = p.Log()
		}
	}
	if m.logs.SaveLogStarts(slices.DeleteFunc(slices.Clone(logs), func(l *commitlog.Log) bool { return l == nil })) == nil {
		return
	}
	for i, log := range logs {
		if log == nil {
			continue
		}
		// The error may concern another log dir, or be over.
		if err := m.logs.SaveLogStarts([]*commitlog.Log{log}); err != nil {
			m.log.Error("cannot write the start offset of a log, deleted records may return after a crash", "topic", log.TopicPartition().Topic,
				"partition", log.TopicPartition().Partition, "dir", log.Dir(), "err", err)
			results[i] = DeleteRecordsResult{Err: cluster.KafkaStorageError, LowWatermark: -1}
		}
	}
}

func (m *Manager) deleteOne(part DeleteRecordsPartition, internalTopicsAllowed bool, r *DeleteRecordsResult) (*Partition, int64, cluster.ErrorCode) {
	if e := internaltopic.Check(part.TP.Topic, internaltopic.Records{Trusted: internalTopicsAllowed}, m.ownsSchemas); e.Failed() {
		return nil, 0, e.Code
	}
	p, code := m.lookup(part.TP)
	if code != cluster.None {
		return nil, 0, code
	}
	target, low, code := p.deleteRecords(part.Offset)
	r.LowWatermark = low
	return p, target, code
}

// deleteRecords moves the log start offset. It returns the new offset and the present low watermark.
func (p *Partition) deleteRecords(offset int64) (target, low int64, code cluster.ErrorCode) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if target, code = p.deletionTargetLocked(offset); code != cluster.None {
		return 0, 0, code
	}
	if err := p.mu.log.MaybeIncrementLogStartOffset(target, "client record deletion"); err != nil {
		return 0, 0, commitlog.Code(err)
	}
	return target, p.lowWatermarkLocked(), cluster.None
}

func (p *Partition) deletionTargetLocked(offset int64) (int64, cluster.ErrorCode) {
	switch log := p.mu.log; {
	case !p.servesClientsLocked():
		return 0, cluster.NotLeaderOrFollower
	case !log.Config().Delete:
		return 0, cluster.PolicyViolation
	case offset == -1:
		return log.HighWatermark(), cluster.None
	case offset < 0 || offset > log.HighWatermark():
		return 0, cluster.OffsetOutOfRange
	}
	return offset, cluster.None
}

// CheckDeleteRecords returns the log and the offset to which DeleteRecords would move its start, or the error.
func (m *Manager) CheckDeleteRecords(part DeleteRecordsPartition) (*commitlog.Log, int64, cluster.ErrorCode) {
	p, code := m.lookup(part.TP)
	if code != cluster.None {
		return nil, 0, code
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	target, code := p.deletionTargetLocked(part.Offset)
	return p.mu.log, target, code
}

// Leads reports whether this broker serves the clients of a partition.
func (m *Manager) Leads(tp cluster.TopicPartition) bool {
	p, state := m.Partition(tp)
	if state != HostedOnline {
		return false
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.servesClientsLocked()
}

// StartMoved tells followers and waiting consumers that the start of a leader's log has changed.
func (m *Manager) StartMoved(tp cluster.TopicPartition) { m.wakeFetches(tp) }

// deleteRecordsOp waits for followers (Kafka: DelayedDeleteRecords).
type deleteRecordsOp struct {
	m       *Manager
	results []DeleteRecordsResult
	open    []openDelete
	left    int
	done    func([]DeleteRecordsResult)
}

type openDelete struct {
	p       *Partition
	target  int64
	at      int
	settled bool
}

func (op *deleteRecordsOp) check(i int) bool {
	if i >= 0 {
		op.checkOne(&op.open[i])
	} else {
		for i := range op.open {
			op.checkOne(&op.open[i])
		}
	}
	return op.left == 0
}

func (op *deleteRecordsOp) checkOne(d *openDelete) {
	if d.settled {
		return
	}
	p, code := op.m.lookup(d.p.tp)
	result := DeleteRecordsResult{Err: code, LowWatermark: -1}
	switch {
	case code != cluster.None:
	case p != d.p:
		result.Err = cluster.NotLeaderOrFollower
	default:
		low, led := p.lowWatermark()
		if led && low < d.target {
			return
		}
		if result.LowWatermark = low; !led {
			result = DeleteRecordsResult{Err: cluster.NotLeaderOrFollower, LowWatermark: -1}
		}
	}
	d.settled = true
	op.left--
	op.results[d.at] = result
}

// lowWatermark returns the low watermark of a partition that this broker leads.
func (p *Partition) lowWatermark() (low int64, led bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.servesClientsLocked() {
		return -1, false
	}
	return p.lowWatermarkLocked(), true
}

func (op *deleteRecordsOp) complete(bool) {
	for i := range op.open {
		if d := &op.open[i]; !d.settled {
			op.results[d.at].Err = cluster.RequestTimedOut
		}
	}
	op.done(op.results)
}

// InSync returns the ISR of a partition that this broker leads, with a replica that is about to join it.
func (m *Manager) InSync(tp cluster.TopicPartition) []cluster.BrokerID {
	p, state := m.Partition(tp)
	if state != HostedOnline {
		return nil
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	return slices.DeleteFunc(slices.Clone(p.mu.assignment.Replicas), func(id cluster.BrokerID) bool {
		return !p.mu.isr.inMaximal(id)
	})
}
