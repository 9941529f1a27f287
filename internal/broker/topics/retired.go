package topics

import (
	"context"
	"slices"
	"sync"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// assigner is cluster.AssignReplicas without the retired brokers.
type assigner func(live []cluster.BrokerRack, partitions, replicationFactor int, at cluster.AssignmentStart) ([][]cluster.BrokerID, cluster.APIError)

// newAssigner returns the assigner for one request. It reads the retired brokers when it is first called.
func (m *Manager) newAssigner(ctx context.Context) assigner {
	read := sync.OnceValues(func() ([]cluster.BrokerID, error) { return coord.ReadRetired(ctx, m.Store) })
	return func(live []cluster.BrokerRack, partitions, replicationFactor int, at cluster.AssignmentStart) ([][]cluster.BrokerID, cluster.APIError) {
		retired, err := read()
		if err != nil {
			m.Log.Error("cannot assign replicas", "err", err)
			return nil, coord.APIError(err)
		}
		open := slices.DeleteFunc(slices.Clone(live), func(b cluster.BrokerRack) bool { return slices.Contains(retired, b.ID) })
		if len(open) > 0 && at.Index > 0 {
			at.Index %= len(open)
		}
		lists, e := cluster.AssignReplicas(open, partitions, replicationFactor, at, m.Intn)
		if e.Code == cluster.InvalidReplicationFactor && len(open) < len(live) {
			e.Message += " These brokers are being removed and get no replicas: " + joinIDs(retired) + "."
		}
		return lists, e
	}
}
