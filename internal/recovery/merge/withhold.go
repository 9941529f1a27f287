package merge

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"klamm/internal/protocol/cluster"
)

// withholdTimeout limits the wait for a coordinator, because the request that restores holds a worker meanwhile.
const withholdTimeout = 2 * time.Second

// Withhold passes a group.Withhold to all group coordinators, and returns the groups whose members may still have a
// partition of the topic, sorted. It leaves out coordinators that are offline or run an earlier release.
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
	peers := s.newPeers()
	defer peers.Close()
	groups, errs := make([][]string, len(brokers)), make([]error, len(brokers))
	var requests sync.WaitGroup
	for i, broker := range brokers {
		requests.Go(func() { _, errs[i] = peers.ask(ctx, broker, withholdPath, topic, nil, &groups[i]) })
	}
	requests.Wait()
	for _, err := range errs {
		if err != nil && !errors.Is(err, errOlderRelease) {
			return nil, err
		}
	}
	return slices.Sorted(slices.Values(slices.Concat(groups...))), nil
}

func (s *Service) answerWithhold(_ context.Context, topic string, _ []byte) ([]string, []byte, error) {
	holding, err := s.o.Withhold(topic)
	return holding, nil, err
}
