package coordinator

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// LostEnds knows the partitions that have lost their ends. Its methods must not block.
type LostEnds interface {
	// AwaitsReset reports whether the groups of a partition of __consumer_offsets still need a ResetPositions for a
	// topic, or for any topic if that is "". Their requests wait like those for a restored topic.
	AwaitsReset(partition int32, topic string) bool
	// EndSince returns the lowest end at which a partition has continued since a time of day, if it has lost its end.
	EndSince(id cluster.TopicID, partition int32, ms int64) (end int64, lost bool)
}

// withinLogs lowers restored offsets that have missed a ResetPositions in the trash.
func (s *groups) withinLogs(c group.Commit) group.Commit {
	if s.c.o.LostEnds == nil {
		return c
	}
	c.Offsets = slices.Clone(c.Offsets)
	for i := range c.Offsets {
		o := &c.Offsets[i]
		end, lost := s.c.o.LostEnds.EndSince(o.TopicID, o.Partition, o.CommitTimestamp)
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
