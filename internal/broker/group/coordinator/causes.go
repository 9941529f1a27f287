package coordinator

import (
	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// CauseSource has some of the causes of resets that the metadata store has. Its methods must not block.
type CauseSource interface {
	// LastCause and Causes are the methods Last and Of of group.Causes. id is that of the partition's topic.
	LastCause() (at, until group.Time)
	Causes(tp cluster.TopicPartition, id cluster.TopicID) []group.Cause
}

// causes implements group.Causes for a shard.
type causes struct{ s *groups }

func (v causes) Last() (at, until group.Time) {
	for _, source := range v.s.c.o.Recovery.Causes {
		a, u := source.LastCause()
		at, until = max(at, a), max(until, u)
	}
	return at, until
}

func (v causes) Of(tp cluster.TopicPartition) (all []group.Cause) {
	id := v.s.c.o.Cache.Image().TopicID(tp.Topic)
	for _, source := range v.s.c.o.Recovery.Causes {
		all = append(all, source.Causes(tp, id)...)
	}
	return all
}

func (v causes) IsRestoring(topic string) bool {
	return v.s.c.o.Recovery.IsRestoring(v.s.TP().Partition, topic)
}
