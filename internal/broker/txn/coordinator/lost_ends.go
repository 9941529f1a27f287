package coordinator

import (
	"time"

	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
)

// doubtPoll is the interval at which a shard in doubt asks whether the doubt has ended.
const doubtPoll = 10 * time.Millisecond

// AskPartition passes a txn.Reconcile or a txn.Judge to the shard of a partition of __transaction_state.
func (c *Coordinator) AskPartition(partition int32, r txn.Request, done func(any)) {
	s, code := c.shards.FindServing(partition)
	if code != cluster.None {
		done(txn.Refusal(r, code))
		return
	}
	s.ask("", r, done)
}

func (s *ids) hasLostEnd() bool { return s.c.o.Recovery.HasLostEnd(s.TP().Partition) }

// followDoubt keeps the core in doubt as long as the loss of its log's end is not reconciled, and reports whether it
// is. If the broker learns of a loss late, the partition is loaded again.
func (s *ids) followDoubt() bool {
	switch lost := s.hasLostEnd(); {
	case !lost && s.core.InDoubt():
		s.step(txn.Reconciled{})
	case lost && s.core.IsServing():
		s.Abandon()
	}
	return s.core.InDoubt()
}
