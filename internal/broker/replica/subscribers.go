package replica

import (
	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
)

// Subscriber follows the partitions of this broker, as coordinators do. Each function may be nil. They are called in
// the order of the control requests, while the next one waits. So they must not block, and must not call
// HandleLeaderAndISR, HandleStopReplica or HandleUpdateMetadata.
type Subscriber struct {
	// LeadershipChanged lists partitions of the internal topics that this broker now leads, with their leader epochs,
	// and partitions that it does not lead any longer (Kafka: RequestHandlerHelper.onLeadershipChange).
	LeadershipChanged func(elected, resigned []PartitionEpoch)
	// PartitionsRemoved reports partitions that the controller announced as deleted, so that their committed offsets can
	// be removed.
	PartitionsRemoved func(metadata.Changes)
	// PartitionChanged is called when the records, the high watermark or the leadership of a partition may have changed.
	// Unlike the others it is called concurrently, after each append.
	PartitionChanged func(cluster.TopicPartition)
}

// Subscribe adds a subscriber. It must be called before the Manager runs or gets a request.
func (m *Manager) Subscribe(s Subscriber) { m.subscribers = append(m.subscribers, s) }

// AnnounceLeaderships calls LeadershipChanged of all subscribers.
func (m *Manager) AnnounceLeaderships(elected, resigned []PartitionEpoch) {
	for _, s := range m.subscribers {
		if s.LeadershipChanged != nil && len(elected)+len(resigned) > 0 {
			s.LeadershipChanged(elected, resigned)
		}
	}
}

// AnnounceRemovals calls PartitionsRemoved of all subscribers.
func (m *Manager) AnnounceRemovals(changes metadata.Changes) {
	for _, s := range m.subscribers {
		if s.PartitionsRemoved != nil && len(changes.Removed) > 0 {
			s.PartitionsRemoved(changes)
		}
	}
}

func (m *Manager) announceChange(tp cluster.TopicPartition) {
	for _, s := range m.subscribers {
		if s.PartitionChanged != nil {
			s.PartitionChanged(tp)
		}
	}
}
