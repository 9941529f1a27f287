package leader

import (
	"klamm/internal/broker/share/state"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// Deliveries reports on a group in the partitions of a topic that this broker leads. It loads no share partition, and
// keeps none in memory.
func (m *Manager) Deliveries(group, topic string) (out []klammapi.PartitionDeliveries) {
	t, ok := m.o.Cache.Image().Topic(topic)
	if !ok {
		return nil
	}
	for _, known := range t.Partitions {
		i := known.Index
		tp := cluster.TopicPartition{Topic: topic, Partition: i}
		_, epoch, code := m.log(tp, t.ID)
		if code != cluster.None {
			continue
		}
		key := state.Key{Group: group, Partition: state.Partition{TopicID: t.ID, Partition: i}}
		d := notLoaded
		if p := m.partition(key, tp, "", false); p != nil {
			d = p.deliveries()
		}
		out = append(out, klammapi.PartitionDeliveries{Topic: topic, Partition: i, LeaderEpoch: int32(epoch), Deliveries: d})
	}
	return out
}

// notLoaded describes a share partition that is not in memory. It has no locks, and its past is unknown.
var notLoaded = klammapi.Deliveries{Redelivered: -1, Archived: -1}

func (p *partition) deliveries() klammapi.Deliveries {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.core == nil {
		return notLoaded
	}
	return klammapi.Deliveries{
		InFlight:    klammapi.Count(p.core.Locked()),
		Redelivered: klammapi.Count(p.redelivered.Load()),
		Archived:    klammapi.Count(p.archived),
		Since:       p.loadedAt,
	}
}
