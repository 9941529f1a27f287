package topics

import (
	"context"
	"maps"
	"slices"

	"klamm/internal/broker/metadata"
	"klamm/internal/config"
	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// A cluster that began with one broker has one replica of its offsets and transactions. Nobody thinks of these topics
// when the cluster grows, and they are small, so klamm adds their replicas by itself. The users' topics may be large,
// and wait for `klamm cluster balance --replication-factor`.

// Growth is the change that gives an internal topic the replication factor of its cluster.
type Growth struct {
	Topic      string
	Factor     int
	Partitions []controller.PartitionReassignment
	// UnsetsMinISR is set if the topic has a min.insync.replicas that only suited its former replicas.
	UnsetsMinISR bool
}

// PlanGrowth returns the changes of the internal topics that have too few replicas for the live brokers. It leaves out
// topics whose replication factor is set, and partitions that have no leader or are being reassigned.
func (m *Manager) PlanGrowth(ctx context.Context) (plan []Growth, err error) {
	image := m.Cache.Image()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(internalTopics)), func(name string) bool {
		return !m.mayGrow(image, name)
	})
	if len(names) == 0 {
		return nil, nil
	}
	open, err := m.newMembers(ctx, racksOf(image.Brokers())).open()
	if err != nil {
		return nil, err
	}
	found, err := Read(ctx, m.Store, names)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		g, t := Growth{Topic: name, Factor: m.grownFactor(name, len(open))}, found[name]
		for _, index := range slices.Sorted(maps.Keys(t.Topic.Partitions)) {
			tp, a := cluster.TopicPartition{Topic: name, Partition: index}, t.Topic.Partitions[index]
			p, ok := image.Partition(tp)
			if ok && p.Leader != cluster.NoBroker && !t.Marked && !a.BeingReassigned() && len(a.Replicas) < g.Factor {
				target := withReplicas(a.Replicas, g.Factor, open, int(index))
				g.Partitions = append(g.Partitions, controller.PartitionReassignment{TopicPartition: tp, Target: target})
			}
		}
		if len(g.Partitions) > 0 {
			key := internalTopics[name].minISRKey
			g.UnsetsMinISR = key != "" && m.Config.FollowsCluster(key) && m.Config.TopicOverrides(name)[config.MinISRKey] != ""
			plan = append(plan, g)
		}
	}
	return plan, nil
}

// mayGrow reports, without reading the store, whether an internal topic may need more replicas.
func (m *Manager) mayGrow(image *metadata.Image, name string) bool {
	t, exists := image.Topic(name)
	isForeign := name == cluster.SchemasTopic && (m.HasRegistry == nil || !m.HasRegistry())
	factor := m.grownFactor(name, len(image.Brokers()))
	return exists && !isForeign &&
		slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return len(p.Replicas) < factor })
}

// grownFactor returns the replication factor to which an internal topic grows on a number of brokers, or 0.
func (m *Manager) grownFactor(name string, brokers int) int {
	switch key := internalTopics[name].factorKey; {
	case m.Config.FollowsCluster(key):
		return config.DefaultFactor(brokers)
	case name == cluster.AuditTopic: // only this topic is created with fewer replicas than are set
		return min(m.Config.Broker().Factor(key), brokers)
	}
	return 0
}

// withReplicas adds brokers of open to a partition's replicas until these are factor. It prefers racks without a
// replica, and otherwise lets the partitions take the brokers in turn.
func withReplicas(replicas []cluster.BrokerID, factor int, open []cluster.BrokerRack, partition int) []cluster.BrokerID {
	target := slices.Clone(replicas)
	isInNewRack := func(b cluster.BrokerRack) bool {
		return !slices.ContainsFunc(open, func(other cluster.BrokerRack) bool {
			return other.Rack == b.Rack && slices.Contains(target, other.ID)
		})
	}
	for len(target) < factor {
		rest := withoutBrokers(open, target)
		rest = slices.Concat(rest[partition%len(rest):], rest[:partition%len(rest)])
		target = append(target, rest[max(slices.IndexFunc(rest, isInNewRack), 0)].ID)
	}
	return target
}
