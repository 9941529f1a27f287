package topics

import (
	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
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
	settings   map[string]any
}

func offsetsLayout(b *config.Broker, _ *metadata.Image) layout {
	return layout{b.OffsetsTopicNumPartitions, b.OffsetsTopicReplicationFactor, map[string]any{
		"cleanup.policy": "compact", "compression.type": "producer", "segment.bytes": b.OffsetsTopicSegmentBytes,
	}}
}

func transactionStateLayout(b *config.Broker, _ *metadata.Image) layout {
	return layout{b.TransactionStateLogNumPartitions, b.TransactionStateLogReplicationFactor, map[string]any{
		"cleanup.policy": "compact", "compression.type": "uncompressed", "unclean.leader.election.enable": false,
		"min.insync.replicas": b.TransactionStateLogMinISR, "segment.bytes": b.TransactionStateLogSegmentBytes,
	}}
}

// shareStateLayout has no retention, because the coordinator deletes the records before its checkpoints.
func shareStateLayout(b *config.Broker, im *metadata.Image) layout {
	replicas, minISR := shareStateReplicas(b, im), b.ShareState.MinISR
	if replicas < b.ShareState.ReplicationFactor { // one broker may still fail
		minISR = min(minISR, max(int(replicas)-1, 1))
	}
	return layout{b.ShareState.NumPartitions, replicas, map[string]any{
		"cleanup.policy": "delete", "retention.ms": -1, "retention.bytes": -1, "compression.type": "producer",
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
