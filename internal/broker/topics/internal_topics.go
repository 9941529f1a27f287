package topics

import (
	"fmt"
	"maps"
	"slices"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/internaltopic"
)

// internalTopics has a row for the topic of each coordinator.
var internalTopics = map[string]struct {
	replicationFactorKey string
	layout               func(*config.Broker, *metadata.Image) layout
}{
	cluster.GroupOffsetsTopic:     {"offsets.topic.replication.factor", offsetsLayout},
	cluster.TransactionStateTopic: {"transaction.state.log.replication.factor", transactionStateLayout},
	cluster.ShareStateTopic:       {"share.coordinator.state.topic.replication.factor", shareStateLayout},
}

// layout is how an internal topic is created.
type layout struct {
	partitions int
	replicas   int16
	settings   map[string]any // besides the required ones
}

// withLayout fills in what the creation of an internal topic leaves open. It returns other topics unchanged.
func (m *Manager) withLayout(t NewTopic) NewTopic {
	row, isInternal := internalTopics[t.Name]
	if !isInternal {
		return t
	}
	l, settings := row.layout(m.Config.Broker(), m.Cache.Image()), internaltopic.Of(t.Name).Complete(nil)
	if t.Partitions == -1 && len(t.Assignment) == 0 {
		t.Partitions = int32(l.partitions)
	}
	if t.ReplicationFactor == -1 && len(t.Assignment) == 0 { // min.insync.replicas only suits these replicas
		t.ReplicationFactor = l.replicas
		for key, value := range l.settings {
			settings[key] = fmt.Sprint(value)
		}
	}
	for _, s := range t.Settings {
		delete(settings, s.Name)
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		t.Settings = append(t.Settings, Setting{key, new(settings[key])})
	}
	return t
}

func offsetsLayout(b *config.Broker, _ *metadata.Image) layout {
	return layout{b.OffsetsTopicNumPartitions, b.OffsetsTopicReplicationFactor, map[string]any{
		"compression.type": "producer", "segment.bytes": b.OffsetsTopicSegmentBytes,
	}}
}

func transactionStateLayout(b *config.Broker, _ *metadata.Image) layout {
	return layout{b.TransactionStateLogNumPartitions, b.TransactionStateLogReplicationFactor, map[string]any{
		"compression.type": "uncompressed", "unclean.leader.election.enable": false,
		"min.insync.replicas": b.TransactionStateLogMinISR, "segment.bytes": b.TransactionStateLogSegmentBytes,
	}}
}

func shareStateLayout(b *config.Broker, im *metadata.Image) layout {
	replicas, minISR := shareStateReplicas(b, im), b.ShareState.MinISR
	if replicas < b.ShareState.ReplicationFactor { // one broker may still fail
		minISR = min(minISR, max(int(replicas)-1, 1))
	}
	return layout{b.ShareState.NumPartitions, replicas, map[string]any{
		"compression.type":    "producer",
		"min.insync.replicas": minISR, "segment.bytes": b.ShareState.SegmentBytes, "unclean.leader.election.enable": false,
	}}
}

// shareStateReplicas returns the replication factor of __share_group_state, which small clusters need not set. The live
// brokers may be few because others are down. So the replicas of __consumer_offsets count as brokers, too.
func shareStateReplicas(b *config.Broker, im *metadata.Image) int16 {
	brokers := int(b.OffsetsTopicReplicationFactor)
	if p, ok := im.Partition(cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic}); ok {
		brokers = len(p.Replicas)
	}
	return int16(min(int(b.ShareState.ReplicationFactor), max(brokers, len(im.Brokers()))))
}
