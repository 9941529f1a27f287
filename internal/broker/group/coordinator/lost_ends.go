package coordinator

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// withinLogs lowers restored offsets that have missed a ResetPositions in the trash.
func (s *groups) withinLogs(c group.Commit) group.Commit {
	c.Offsets = slices.Clone(c.Offsets)
	for i := range c.Offsets {
		o := &c.Offsets[i]
		end, lost := s.c.o.Recovery.EndSince(o.TopicID, o.Partition, o.CommitTimestamp)
		if lost && o.CommitTimestamp != group.NeverCommitted {
			o.Offset, o.LeaderEpoch = cluster.WithinLog(o.Offset, o.LeaderEpoch, end)
		}
	}
	return c
}

// EndTxnWith is EndTxn for a marker that no transaction coordinator waits for. write appends it, and reports whether it
// has. That happens between two requests of the groups, so that no offset of the next transaction can come first.
func (c *Coordinator) EndTxnWith(partition int32, e group.TxnEnded, write func() bool) {
	s, _ := c.shards.Find(partition)
	if s == nil {
		return
	}
	done := make(chan struct{})
	s.PostAwaited(func() {
		defer close(done)
		if s.loaded && !s.core.IsAppending(e.ProducerID) && write() {
			s.step(e)
		}
	}, func() { close(done) })
	<-done
}
