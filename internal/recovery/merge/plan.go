package merge

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// plan stores the decisions of a merge. Both topics are in the trash.
func (j *job) plan(ctx context.Context, r reservation) error {
	standIn, err := j.survey(ctx, r.Value.Replaces)
	if err != nil {
		return err
	}
	topic, err := j.survey(ctx, r.Value.TopicID)
	if err != nil {
		return err
	}
	return j.storePlan(ctx, r, coord.MergePlan{Starts: topic.Starts, Unacked: standIn.Unacked,
		Retried: topic.UnackedBatches, RetriedFrom: topic.Unacked, StandInEnds: standIn.ends,
		Trimmed: slices.Sorted(maps.Keys(standIn.Starts))})
}

// startOver takes over a merge for which release 0.5.0 has planned to move keyed records to other partitions. The
// positions then do not tell which records a partition lacks. Under a new producer id all are copied, so those that
// 0.5.0 has copied are there twice.
func (j *job) startOver(ctx context.Context, r reservation) error {
	plan := *r.Value.Merge.Plan
	plan.Partitioner = ""
	err := j.storePlan(ctx, r, plan)
	if err == nil {
		j.o.Log.Warn("copying the newer records of a restored topic from their beginning, because an earlier release "+
			"started the copy in a different way; some may be duplicated", "topic", j.name)
	}
	return err
}

// storePlan stores a plan with a new producer id.
func (j *job) storePlan(ctx context.Context, r reservation, plan coord.MergePlan) (err error) {
	if plan.ProducerID, err = j.newProducerID(ctx); err != nil {
		return err
	}
	r.Value.Merge.Plan = &plan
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

// survey asks the brokers about a deleted topic.
func (j *job) survey(ctx context.Context, id cluster.TopicID) (survey, error) {
	all := newSurvey()
	topic, err := j.findDeleted(ctx, id)
	if err != nil {
		return all, err
	}
	requests := map[cluster.BrokerID]*surveyRequest{}
	for _, n := range slices.Sorted(maps.Keys(topic.Holder)) {
		broker := topic.Holder[n].Broker
		all.ends[n] = topic.Holder[n].End
		if requests[broker] == nil {
			requests[broker] = &surveyRequest{TopicID: id, LeaderEpochs: map[int32]cluster.LeaderEpoch{}}
		}
		requests[broker].LeaderEpochs[n] = topic.Partitions[n].LeaderEpoch
	}
	for _, broker := range slices.Sorted(maps.Keys(requests)) {
		var some survey
		if _, err := j.call(ctx, broker, klammapi.MergeSurveyPath, requests[broker], nil, &some); err != nil {
			return all, err
		}
		maps.Copy(all.Starts, some.Starts)
		maps.Copy(all.Unacked, some.Unacked)
		maps.Copy(all.UnackedBatches, some.UnackedBatches)
	}
	return all, nil
}
