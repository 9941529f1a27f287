package txn

import (
	"slices"

	"klamm/internal/protocol/cluster"
)

// A partition that has lost a marker asks for the outcome of a transaction that may have ended long ago. All it knows
// is the producer id and epoch. With transaction.version 2 they identify the transaction. Before that version, an epoch
// has many transactions, and only one without any abort proves a commit.

// epochs is the range of producer epochs from from up to, and without, to.
type epochs struct{ from, to int32 }

func (r epochs) has(epoch int16) bool { return r.from <= int32(epoch) && int32(epoch) < r.to }

// outcomes is what the statuses of a transactional id prove. It is in no record, so a load derives it from those that
// compaction has left.
type outcomes struct {
	committed epochs // each transaction of these epochs that has ended is committed
	previous  epochs // the same for status.previousID
	cleanFrom int32  // no transaction of this epoch or a later one has been aborted
}

// outcomesOf returns what a status proves without the ones before it.
func outcomesOf(s *status) outcomes {
	switch {
	case s.version >= 2 && s.isCommitted():
		return outcomes{cleanFrom: s.committedEpoch()}.after(s, s)
	case s.version >= 2, s.state == Empty:
		return outcomes{cleanFrom: int32(s.epoch)}
	}
	return outcomes{cleanFrom: int32(s.epoch) + 1}
}

// after returns the outcomes after a change of the status.
func (o outcomes) after(old, next *status) outcomes {
	switch {
	case next.producerID != old.producerID && next.previousID == old.producerID:
		return outcomes{previous: o.committed}
	case next.producerID != old.producerID:
		return outcomesOf(next)
	case next.isCommitted() && next.committedEpoch() >= o.cleanFrom:
		o.committed = epochs{o.cleanFrom, next.committedEpoch() + 1}
	case next.isRetired(), old.state == Ongoing && next.state == PrepareAbort:
		o.committed.to, o.cleanFrom = min(o.committed.to, int32(old.epoch)), int32(old.epoch)+1
	}
	return o
}

func (s *status) isCommitted() bool { return s.state == PrepareCommit || s.state == CompleteCommit }

// committedEpoch returns the epoch in which a committed transaction was open.
func (s *status) committedEpoch() int32 {
	if s.version >= 2 {
		return int32(s.epoch) - 1
	}
	return int32(s.epoch)
}

// Open is a transaction that is open in a partition.
type Open struct {
	Partition  Partition
	ProducerID int64
	Epoch      int16
	// BeforeLoss is set if the partition's log may have lost its end since the transaction began.
	BeforeLoss bool
	// InStandIn is set by a merge, whose question also aborts the transaction; see stand_in.go.
	InStandIn bool
}

// Verdict tells a leader what to do with an Open transaction.
type Verdict string

// The verdicts.
const (
	UnknownProducer Verdict = ""       // no transactional id here has the producer id
	Undecided       Verdict = "wait"   // its coordinator ends it, or decides soon
	MustCommit      Verdict = "commit" // its commit is proved
	MustAbort       Verdict = "abort"  // it was aborted, or nothing proves its commit
)

// judge answers a Judge request.
func (c *Core) judge(r Judge) JudgeResult {
	asked := map[int64][]int{}
	for i, o := range r.Transactions {
		asked[o.ProducerID] = append(asked[o.ProducerID], i)
		if o.InStandIn {
			c.abortInStandIn(o)
		}
	}
	result := JudgeResult{Verdicts: make([]Verdict, len(r.Transactions))}
	owners := make([]*entry, len(r.Transactions))
	for _, e := range c.entries {
		result.Partial = result.Partial || e.unreadable
		for _, id := range [...]int64{e.producerID, e.previousID, e.nextID} {
			for _, i := range asked[id] {
				owners[i] = e
			}
		}
	}
	for i, e := range owners {
		if e != nil {
			result.Verdicts[i] = c.judgeOne(e, r.Transactions[i])
		}
	}
	return result
}

func (c *Core) judgeOne(e *entry, o Open) Verdict {
	committed := e.outcomes.committed
	switch {
	case o.ProducerID == e.previousID:
		committed = e.outcomes.previous
	case o.ProducerID != e.producerID, e.writing, e.takingID, !o.BeforeLoss && e.mayEnd(o):
		return Undecided
	case !o.BeforeLoss && !e.isRetired():
		return MustAbort // the partition has had all markers, so these records were in no transaction
	case e.state == Ongoing && e.epoch == o.Epoch && e.mayInclude(o.Partition):
		// The partition has a part of this transaction, or an earlier one of the epoch. Neither may get its commit.
		e.reason = partitionLostEnd
		c.fence(e, true)
		return Undecided
	}
	if committed.has(o.Epoch) {
		return MustCommit
	}
	return MustAbort
}

// mayInclude reports whether a partition may belong to the unfinished transaction. Its topic may have been restored
// under another name.
func (s *status) mayInclude(p Partition) bool {
	return slices.ContainsFunc(s.partitions, func(tp cluster.TopicPartition) bool {
		id, known := s.topicIDs[tp.Topic]
		return tp.Partition == p.Partition && (tp.Topic == p.Topic || !known || id == p.TopicID)
	})
}
