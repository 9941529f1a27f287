package topics

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/config"
	"klamm/internal/config/topicrule"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/internaltopic"
)

// internalTopics has a row for each topic that the brokers keep for themselves.
var internalTopics = map[string]struct {
	factorKey string // the setting of its replication factor
	minISRKey string // the setting of its min.insync.replicas, if it has one of its own
	// layout is nil if the creator of the topic names its partitions and settings.
	layout func(*config.Broker) layout
}{
	cluster.GroupOffsetsTopic:     {config.OffsetsFactorKey, "", offsetsLayout},
	cluster.TransactionStateTopic: {config.TransactionFactorKey, config.TransactionMinISRKey, transactionStateLayout},
	cluster.ShareStateTopic:       {config.ShareStateFactorKey, config.ShareStateMinISRKey, shareStateLayout},
	cluster.SchemasTopic:          {factorKey: config.OffsetsFactorKey},
	cluster.AuditTopic:            {config.OffsetsFactorKey, "", auditLayout},
}

// layout is how an internal topic is created.
type layout struct {
	partitions int
	settings   map[string]any // besides the required ones
}

// fillDefaults fills in the replication factor that a creation leaves open, and the layout of an internal topic.
func (v *creationValidator) fillDefaults(t *NewTopic) cluster.APIError {
	row := internalTopics[t.Name]
	isOpen := t.ReplicationFactor == -1 && len(t.Assignment) == 0
	if row.factorKey == "" || row.layout == nil && !t.Essential { // a client may keep its own _schemas
		row.factorKey = config.DefaultFactorKey
	}
	if isOpen {
		factor, e := v.factor(row.factorKey)
		if e.Failed() {
			return e
		}
		if t.Name == cluster.AuditTopic { // it must not wait for brokers, and gets its other replicas when they run
			factor = min(factor, len(v.image.Brokers()))
		}
		t.ReplicationFactor = int16(v.manager.fit(t, topicrule.ReplicasMin, factor))
	}
	if row.layout == nil {
		return cluster.APIError{}
	}
	dynamic := v.manager.Config
	l, settings := row.layout(dynamic.Broker()), internaltopic.Of(t.Name).Complete(nil)
	if t.Partitions == -1 && len(t.Assignment) == 0 {
		t.Partitions = int32(l.partitions)
	}
	if isOpen { // min.insync.replicas only suits these replicas
		replicas := int(t.ReplicationFactor)
		switch {
		case row.minISRKey == "":
		case dynamic.FollowsCluster(row.minISRKey) && replicas < config.SafeReplicas:
			delete(l.settings, config.MinISRKey) // the default then rises with the replicas
		case t.Name == cluster.ShareStateTopic && replicas < dynamic.Broker().Factor(row.factorKey):
			l.settings[config.MinISRKey] = min(dynamic.Broker().ShareState.MinISR, max(replicas-1, 1)) // one may still fail
		}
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
	return cluster.APIError{}
}

// factor returns the replication factor for which a setting asks.
func (v *creationValidator) factor(key string) (int, cluster.APIError) {
	dynamic := v.manager.Config
	if dynamic.FollowsCluster(key) {
		return v.members.defaultFactor()
	}
	factor := dynamic.Broker().Factor(key)
	if key != config.ShareStateFactorKey {
		return factor, cluster.APIError{}
	}
	// The files of small clusters seldom name __share_group_state. The live brokers may be few because others are down,
	// so the replicas of __consumer_offsets count as brokers, too.
	brokers, e := v.factor(config.OffsetsFactorKey)
	if p, ok := v.image.Partition(cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic}); ok {
		brokers = len(p.Replicas)
	}
	return min(factor, max(brokers, len(v.image.Brokers()))), e
}

func offsetsLayout(b *config.Broker) layout {
	return layout{b.OffsetsTopicNumPartitions, map[string]any{
		"compression.type": "producer", "segment.bytes": b.OffsetsTopicSegmentBytes,
	}}
}

func transactionStateLayout(b *config.Broker) layout {
	return layout{b.TransactionStateLogNumPartitions, map[string]any{
		"compression.type": "uncompressed", "unclean.leader.election.enable": false,
		config.MinISRKey: b.TransactionStateLogMinISR, "segment.bytes": b.TransactionStateLogSegmentBytes,
	}}
}

func shareStateLayout(b *config.Broker) layout {
	return layout{b.ShareState.NumPartitions, map[string]any{
		"compression.type": "producer", "unclean.leader.election.enable": false,
		config.MinISRKey: b.ShareState.MinISR, "segment.bytes": b.ShareState.SegmentBytes,
	}}
}

// auditLayout keeps entries for 90 days, up to 256 MiB. It sets all that a default of the brokers could break.
func auditLayout(*config.Broker) layout {
	return layout{1, map[string]any{
		"retention.ms": (90 * 24 * time.Hour).Milliseconds(), "retention.bytes": 256 << 20,
		"segment.bytes": 16 << 20, "max.message.bytes": 1 << 20,
	}}
}
