package config

import (
	"slices"
	"strconv"
)

// Kafka's defaults for replication are fixed numbers, so they are unsafe on three brokers or unusable on one. klamm's
// follow the cluster. Beside Kafka's brokers, which would apply other values to the same topics, Kafka's hold.

// The keys whose defaults follow the cluster.
const (
	DefaultFactorKey     = "default.replication.factor"
	OffsetsFactorKey     = "offsets.topic.replication.factor"
	TransactionFactorKey = "transaction.state.log.replication.factor"
	ShareStateFactorKey  = "share.coordinator.state.topic.replication.factor"
	MinISRKey            = "min.insync.replicas"
	TransactionMinISRKey = "transaction.state.log.min.isr"
	ShareStateMinISRKey  = "share.coordinator.state.topic.min.isr"
)

var (
	factorKeys = []string{DefaultFactorKey, OffsetsFactorKey, TransactionFactorKey, ShareStateFactorKey}
	minISRKeys = []string{MinISRKey, TransactionMinISRKey, ShareStateMinISRKey}
)

// SafeReplicas and SafeMinISR are the least numbers with which a partition takes writes while one broker is down, and
// has each acknowledged record on two.
const (
	SafeReplicas = 3
	SafeMinISR   = 2
)

// DefaultFactor returns the default replication factor in a cluster of the given size.
func DefaultFactor(brokers int) int { return min(max(brokers, 1), SafeReplicas) }

// DefaultMinISR returns the default min.insync.replicas of a partition. With two replicas, a minimum of two would stop
// its producers in each restart.
func DefaultMinISR(replicas int) int {
	if replicas < SafeReplicas {
		return 1
	}
	return SafeMinISR
}

// FollowCluster makes the defaults follow the cluster while onlyKlamm returns true. It must be called before other
// goroutines use d. onlyKlamm must not block.
func (d *Dynamic) FollowCluster(onlyKlamm func() bool) { d.onlyKlamm = onlyKlamm }

func (d *Dynamic) followsCluster() bool { return d.onlyKlamm != nil && d.onlyKlamm() }

// FollowsCluster reports whether the size of the cluster decides in place of one of the keys above.
func (d *Dynamic) FollowsCluster(key string) bool {
	_, isSet := d.Broker().explicit[key]
	return !isSet && d.followsCluster()
}

// Factor returns the replication factor that one of the keys above has, unless it follows the cluster.
func (b *Broker) Factor(key string) int {
	switch key {
	case OffsetsFactorKey:
		return int(b.OffsetsTopicReplicationFactor)
	case TransactionFactorKey:
		return int(b.TransactionStateLogReplicationFactor)
	case ShareStateFactorKey:
		return int(b.ShareState.ReplicationFactor)
	}
	return int(b.DefaultReplicationFactor)
}

// MinISR returns the min.insync.replicas of a partition, by its topic's configuration and its replication factor.
func (d *Dynamic) MinISR(c *LogConfig, replicas int) int {
	if c.hasDefaultMinISR && d.followsCluster() {
		return DefaultMinISR(replicas)
	}
	return c.MinInSyncReplicas
}

// DescribeReplication gives the defaults that follow the cluster their present values. Clients rely on them: Kafka's
// tools to find partitions below the minimum, and Debezium to create its topics. replicas is the replication factor of
// the described topic, or for a broker the default one.
func (d *Dynamic) DescribeReplication(entries []Entry, replicas int) {
	if !d.followsCluster() {
		return
	}
	for i := range entries {
		e, n := &entries[i], replicas
		isMinISR := slices.Contains(minISRKeys, e.Name)
		if isMinISR {
			n = DefaultMinISR(replicas)
		}
		if e.IsDefault() && (isMinISR || slices.Contains(factorKeys, e.Name)) {
			e.Value = new(strconv.Itoa(n))
			e.Synonyms = []Synonym{{e.Name, e.Value, DefaultConfig}}
		}
	}
}

// ReplicationDefaults returns what the defaults for the users' topics amount to in a cluster of the given size.
func ReplicationDefaults(brokers int) map[string]string {
	factor := DefaultFactor(brokers)
	return map[string]string{DefaultFactorKey: strconv.Itoa(factor), MinISRKey: strconv.Itoa(DefaultMinISR(factor))}
}
