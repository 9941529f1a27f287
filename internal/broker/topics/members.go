package topics

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Stopped returns the members of the cluster that are not live, sorted by id. It returns none while the cluster has the
// limits of ZooKeeper mode, where a broker that is not live does not exist.
func (m *Manager) Stopped(ctx context.Context, isLive func(cluster.BrokerID) bool) ([]cluster.Broker, error) {
	if m.LikeKafka4 == nil || !m.LikeKafka4() {
		return nil, nil
	}
	all, err := coord.ReadMembers(ctx, m.Store)
	return slices.DeleteFunc(all, func(b cluster.Broker) bool { return isLive(b.ID) }), err
}

// members are the brokers that one request can give replicas to. Each list is read when it is first needed.
type members struct {
	manager *Manager
	live    []cluster.BrokerRack
	stopped func() ([]cluster.Broker, error)
	retired func() ([]cluster.BrokerID, error)
	awaited func() ([]cluster.BrokerID, error) // see Manager.awaited
}

func (m *Manager) newMembers(ctx context.Context, live []cluster.BrokerRack) *members {
	b := &members{manager: m, live: live}
	b.stopped = sync.OnceValues(func() ([]cluster.Broker, error) { return m.Stopped(ctx, b.isLive) })
	b.retired = sync.OnceValues(func() ([]cluster.BrokerID, error) { return coord.ReadRetired(ctx, m.Store) })
	b.awaited = sync.OnceValues(func() ([]cluster.BrokerID, error) { return m.awaited(ctx) })
	return b
}

// awaited returns the brokers of etcd.cluster that have never started.
func (m *Manager) awaited(ctx context.Context) (ids []cluster.BrokerID, err error) {
	voters := m.Config.Broker().Etcd.Cluster
	if len(voters) < 2 {
		return nil, nil
	}
	started, err := coord.List(ctx, m.Store, coord.KlammBrokersPath)
	for _, v := range voters {
		if !slices.Contains(started, strconv.Itoa(int(v.ID))) {
			ids = append(ids, v.ID)
		}
	}
	return ids, err
}

// open returns the live brokers that are not retired.
func (b *members) open() ([]cluster.BrokerRack, error) {
	retired, err := b.retired()
	return withoutBrokers(b.live, retired), err
}

func withoutBrokers(all []cluster.BrokerRack, ids []cluster.BrokerID) []cluster.BrokerRack {
	return slices.DeleteFunc(slices.Clone(all), func(b cluster.BrokerRack) bool { return slices.Contains(ids, b.ID) })
}

// defaultFactor returns the replication factor that suits the cluster. A topic keeps its factor, so it must not depend
// on the moment of the creation. Stopped brokers count, and so do those of etcd.cluster that have yet to start. These
// cannot get replicas, so the creation fails until then.
func (b *members) defaultFactor() (int, cluster.APIError) {
	open, err := b.open()
	if err == nil && len(open) >= config.SafeReplicas {
		return config.SafeReplicas, cluster.APIError{}
	}
	retired, _ := b.retired()
	stopped, stoppedErr := b.stopped()
	awaited, awaitedErr := b.awaited()
	if err = cmp.Or(err, stoppedErr, awaitedErr); err != nil {
		b.manager.Log.Error("cannot count the brokers for a replication factor", "err", err)
		return 0, coord.APIError(err)
	}
	awaited = slices.DeleteFunc(slices.Clone(awaited), b.isLive)
	return config.DefaultFactor(len(open) + len(withoutBrokers(racksOf(stopped), retired)) + len(awaited)), cluster.APIError{}
}

func (b *members) isLive(id cluster.BrokerID) bool {
	return slices.ContainsFunc(b.live, func(l cluster.BrokerRack) bool { return l.ID == id })
}

// assign is cluster.AssignWithStopped without the retired brokers.
func (b *members) assign(partitions, factor int, at cluster.AssignmentStart) ([][]cluster.BrokerID, cluster.APIError) {
	retired, err := b.retired()
	open := withoutBrokers(b.live, retired)
	var stopped []cluster.Broker
	if err == nil && cluster.MayNeedStopped(open, factor) {
		stopped, err = b.stopped()
	}
	if err != nil {
		b.manager.Log.Error("cannot assign replicas", "err", err)
		return nil, coord.APIError(err)
	}
	if len(open) > 0 && at.Index > 0 {
		at.Index %= len(open)
	}
	spare := withoutBrokers(racksOf(stopped), retired)
	lists, e := cluster.AssignWithStopped(open, spare, partitions, factor, at, b.manager.Intn)
	if e.Code == cluster.InvalidReplicationFactor && len(open) < len(b.live) {
		e.Message += " These brokers are being removed and get no replicas: " + joinIDs(retired) + "."
	}
	if e.Code == cluster.InvalidReplicationFactor && factor > 0 {
		if awaited, err := b.awaited(); err == nil && len(awaited) > 0 {
			e.Message += " These brokers of etcd.cluster have never started: " + joinIDs(awaited) + "."
		}
	}
	return lists, e
}

// unknown returns the brokers of a client's assignment that are no members. If there are none, it refuses a partition
// without a live replica: that would have no leader, and be missing from all metadata.
func (b *members) unknown(lists [][]cluster.BrokerID) ([]cluster.BrokerID, cluster.APIError) {
	absent := unknownBrokers(lists, b.isLive)
	if len(absent) == 0 {
		return nil, cluster.APIError{}
	}
	stopped, err := b.stopped()
	if err != nil {
		return nil, coord.APIError(err)
	}
	ids := idsOf(stopped)
	absent = slices.DeleteFunc(absent, func(id cluster.BrokerID) bool { return slices.Contains(ids, id) })
	if len(absent) > 0 {
		return absent, cluster.APIError{}
	}
	for _, replicas := range lists {
		if len(replicas) > 0 && !slices.ContainsFunc(replicas, b.isLive) {
			return nil, cluster.Errorf(cluster.InvalidReplicaAssignment,
				"All replicas of a partition are on stopped brokers, such as %d. Start one, or add a live one.", replicas[0])
		}
	}
	return nil, cluster.APIError{}
}
