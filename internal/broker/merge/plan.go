package merge

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

// sampledPartitions is the number of partitions whose newest keys are compared with the partitioners. Each one costs
// the load of a log, while producers wait.
const sampledPartitions = 4

// Preview tells where a merge would place keyed records in a deleted topic.
func (s *Service) Preview(ctx context.Context, id cluster.TopicID) (klammapi.KeyPlacement, error) {
	peers := s.newPeers()
	defer peers.Close()
	found, err := s.survey(ctx, peers, id, sampledPartitions)
	return found.Votes.placement(), err
}

// plan stores the decisions of a merge. Both topics are in the trash.
func (j *job) plan(ctx context.Context, r reservation) error {
	standIn, err := j.survey(ctx, j.peers, r.Value.Replaces, 0)
	if err != nil {
		return err
	}
	topic, err := j.survey(ctx, j.peers, r.Value.TopicID, sampledPartitions)
	if err != nil {
		return err
	}
	plan := &coord.MergePlan{Partitioner: topic.Votes.placement().Partitioner, Starts: topic.Starts,
		Unacked: standIn.Unacked, Retried: topic.UnackedBatches}
	if plan.ProducerID, err = j.newProducerID(ctx); err != nil {
		return err
	}
	r.Value.Merge.Plan = plan
	return j.write(ctx, r, coord.Set(r.Path, coord.EncodeReservation(r.Value), r.Stat.Version))
}

func (s *Service) newProducerID(ctx context.Context) (int64, error) {
	var id int64
	codes := make(chan cluster.ErrorCode, 1)
	s.o.NextProducerID(func(next int64, code cluster.ErrorCode) {
		id = next
		codes <- code
	})
	select {
	case <-ctx.Done():
		return 0, ctx.Err()
	case code := <-codes:
		if code != cluster.None {
			return 0, fmt.Errorf("get a producer id: %s", code)
		}
		return id, nil
	}
}

// deletedTopic is a topic in the trash with its most complete replicas.
type deletedTopic struct {
	coord.TrashNode
	topics.Holders
}

func (s *Service) findDeleted(ctx context.Context, id cluster.TopicID) (t deletedTopic, _ error) {
	found, err := coord.ReadTrashNodes(ctx, s.o.Store, id.String())
	if err != nil {
		return t, err
	}
	if len(found) == 0 || found[0].RestoredAs != "" {
		return t, fmt.Errorf("the topic with id %s is not in the trash", id)
	}
	holders, e := topics.FindHolders(ctx, s.o.Store, s.o.Topics.Image(), found[0], s.o.Logs.Clock().Stamp())
	return deletedTopic{found[0], holders}, errorOf(e)
}

// survey asks the brokers about a deleted topic, with the keys of some partitions.
func (s *Service) survey(ctx context.Context, peers peers, id cluster.TopicID, samples int) (survey, error) {
	all := newSurvey()
	topic, err := s.findDeleted(ctx, id)
	if err != nil {
		return all, err
	}
	requests := map[cluster.BrokerID]*surveyRequest{}
	for _, n := range slices.Sorted(maps.Keys(topic.Holder)) {
		broker := topic.Holder[n].Broker
		if requests[broker] == nil {
			requests[broker] = &surveyRequest{TopicID: id, Partitions: len(topic.Partitions),
				LeaderEpochs: map[int32]cluster.LeaderEpoch{}}
		}
		requests[broker].LeaderEpochs[n] = topic.Partitions[n].LeaderEpoch
	}
	for _, broker := range slices.Sorted(maps.Keys(requests)) {
		requests[broker].Samples = samples
		var some survey
		if _, err := peers.ask(ctx, broker, surveyPath, requests[broker], nil, &some); err != nil {
			return all, err
		}
		samples -= some.Samples
		all.Votes.add(some.Votes)
		maps.Copy(all.Starts, some.Starts)
		maps.Copy(all.Unacked, some.Unacked)
		maps.Copy(all.UnackedBatches, some.UnackedBatches)
	}
	return all, nil
}
