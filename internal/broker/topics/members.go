package topics

import (
	"context"
	"slices"
	"sync"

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
}

func (m *Manager) newMembers(ctx context.Context, live []cluster.BrokerRack) *members {
	b := &members{manager: m, live: live}
	b.stopped = sync.OnceValues(func() ([]cluster.Broker, error) { return m.Stopped(ctx, b.isLive) })
	b.retired = sync.OnceValues(func() ([]cluster.BrokerID, error) { return coord.ReadRetired(ctx, m.Store) })
	return b
}

func (b *members) isLive(id cluster.BrokerID) bool {
	return slices.ContainsFunc(b.live, func(l cluster.BrokerRack) bool { return l.ID == id })
}

// assign is cluster.AssignWithStopped without the retired brokers.
func (b *members) assign(partitions, factor int, at cluster.AssignmentStart) ([][]cluster.BrokerID, cluster.APIError) {
	retired, err := b.retired()
	isRetired := func(b cluster.BrokerRack) bool { return slices.Contains(retired, b.ID) }
	open := slices.DeleteFunc(slices.Clone(b.live), isRetired)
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
	spare := slices.DeleteFunc(racksOf(stopped), isRetired)
	lists, e := cluster.AssignWithStopped(open, spare, partitions, factor, at, b.manager.Intn)
	if e.Code == cluster.InvalidReplicationFactor && len(open) < len(b.live) {
		e.Message += " These brokers are being removed and get no replicas: " + joinIDs(retired) + "."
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
