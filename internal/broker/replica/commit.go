package replica

import (
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// CommitOutcome is the fate of a coordinator's records.
type CommitOutcome int

// The outcomes of Commit.
const (
	Committed CommitOutcome = iota // every replica that can become leader has the records
	Refused                        // nothing was appended
	// LeadershipEnded: the next leader determines whether the records survive. The coordinator must stop too, and load
	// the log again if it is elected again.
	LeadershipEnded
)

// never is a timeout longer than any leadership.
const never = 100 * 365 * 24 * time.Hour

// Commit appends a coordinator's batch to an internal topic and calls done when the outcome is certain. Unlike Append
// it has no timeout: records whose append timed out may still be committed, and a coordinator that assumed otherwise
// could decide twice. done may run before Commit returns. Its error code is the reason if the records were refused.
func (m *Manager) Commit(tp cluster.TopicPartition, records []byte, done func(CommitOutcome, cluster.ErrorCode)) {
	req := AppendRequest{Acks: -1, Origin: record.Coordinator, InternalTopicsAllowed: true}
	result, note := m.appendOne(&req, &AppendPartition{TP: tp, Records: records})
	m.logs.BeginFlushes()
	switch {
	case result.Err == cluster.KafkaStorageError:
		done(LeadershipEnded, result.Err) // part of the batch may be on disk
		return
	case note.p == nil:
		done(Refused, result.Err)
		return
	}
	op := &commitOp{m: m, appended: note, done: done}
	if op.check(0) {
		op.complete(false)
	} else {
		m.produces.add(op, 1, func(int) cluster.TopicPartition { return tp }, time.Now().Add(never))
	}
	m.afterAppend(tp, note.hwMoved)
}

// AwaitCommit calls done when the high watermark has reached the present end of a log that this broker leads, or when
// the leadership has ended. A new leader needs it: it may have records that its successor would lack.
func (m *Manager) AwaitCommit(tp cluster.TopicPartition, done func(CommitOutcome)) {
	end, log := m.leaderEnd(tp)
	op := &commitOp{m: m, appended: end, done: func(o CommitOutcome, _ cluster.ErrorCode) { done(o) }}
	switch {
	case log == nil:
		done(LeadershipEnded)
	case op.check(0):
		op.complete(false)
	default:
		m.produces.add(op, 1, func(int) cluster.TopicPartition { return tp }, time.Now().Add(never))
	}
}

// leaderEnd returns the present end of a partition with its log. The log is nil unless this broker is the leader.
func (m *Manager) leaderEnd(tp cluster.TopicPartition) (appended, *commitlog.Log) {
	p, code := m.lookup(tp)
	if code != cluster.None {
		return appended{}, nil
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.isLeaderLocked() {
		return appended{}, nil
	}
	return appended{p: p, end: p.mu.log.LogEndOffset(), ledSince: p.mu.ledSince}, p.mu.log
}

// commitOp waits for the high watermark to pass a coordinator's records.
type commitOp struct {
	m *Manager
	appended
	outcome CommitOutcome
	done    func(CommitOutcome, cluster.ErrorCode)
}

// check ignores doubts about the leadership: they pass, and the records are still there.
func (op *commitOp) check(int) bool {
	if p, code := op.m.lookup(op.p.tp); code != cluster.None || p != op.p {
		op.outcome = LeadershipEnded
		return true
	}
	op.p.mu.RLock()
	defer op.p.mu.RUnlock()
	switch {
	case !op.p.isLeaderLocked(), op.p.mu.ledSince != op.ledSince:
		op.outcome = LeadershipEnded
		return true
	default:
		return op.p.mu.log.HighWatermark() >= op.end
	}
}

func (op *commitOp) complete(expired bool) {
	if expired { // the broker stops
		op.outcome = LeadershipEnded
	}
	code := cluster.None
	if op.outcome == LeadershipEnded {
		code = cluster.NotLeaderOrFollower
	}
	op.done(op.outcome, code)
}
