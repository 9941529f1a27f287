package merge

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// withholdTimeout limits the wait for a coordinator, because the request that restores holds a worker meanwhile.
const withholdTimeout = 2 * time.Second

// Withhold passes a group.Withhold to all group coordinators, and returns the groups whose members may still have a
// partition of the topic, sorted. It leaves out coordinators that are offline. With an error, it returns
// the groups of the other coordinators.
func (s *Service) Withhold(ctx context.Context, topic string) (holding []string, _ error) {
	im := s.o.Topics.Image()
	offsets, hasGroups := im.Topic(cluster.GroupOffsetsTopic)
	if !hasGroups {
		return nil, nil
	}
	var brokers []cluster.BrokerID
	for _, p := range offsets.Partitions {
		if im.HasBroker(p.Leader) && !slices.Contains(brokers, p.Leader) {
			brokers = append(brokers, p.Leader)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, withholdTimeout)
	defer cancel()
	client := s.o.Peers.NewClient()
	defer client.Close()
	groups, errs := make([][]string, len(brokers)), make([]error, len(brokers))
	var requests sync.WaitGroup
	for i, broker := range brokers {
		requests.Go(func() { errs[i] = client.Call(ctx, broker, klammapi.MergeWithholdPath, topic, &groups[i]) })
	}
	requests.Wait()
	return slices.Sorted(slices.Values(slices.Concat(groups...))), cmp.Or(errs...)
}
