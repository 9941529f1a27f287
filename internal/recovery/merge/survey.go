package merge

import (
	"context"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// surveyRequest asks a broker about its replicas of a deleted topic.
type surveyRequest struct {
	TopicID      cluster.TopicID
	LeaderEpochs map[int32]cluster.LeaderEpoch // the last ones of the partitions to describe
}

// survey has the facts for a coord.MergePlan, by partition.
type survey struct {
	Starts         map[int32]int64
	Unacked        map[int32]int64
	UnackedBatches map[int32][]string // their fingerprints

	ends map[int32]int64 // of the logs, which the store has
}

func newSurvey() survey {
	return survey{Starts: map[int32]int64{}, Unacked: map[int32]int64{}, UnackedBatches: map[int32][]string{},
		ends: map[int32]int64{}}
}

func (s *Service) answerSurvey(_ context.Context, q surveyRequest) (survey, error) {
	found := newSurvey()
	for _, h := range s.o.Logs.Held(q.TopicID) {
		epoch, isAsked := q.LeaderEpochs[h.Partition]
		if !isAsked {
			continue
		}
		delete(q.LeaderEpochs, h.Partition) // the latest directory comes first
		if h.Start > 0 {
			found.Starts[h.Partition] = h.Start
		}
		// Ignore a report from a stale leader epoch: a later leader may have acknowledged more records.
		if h.Unacked != nil && h.Unacked.LeaderEpoch >= epoch {
			batches, err := retriableFrom(s.o.Logs, h, h.Unacked.From)
			if err != nil {
				return found, err
			}
			found.Unacked[h.Partition] = h.Unacked.From
			if len(batches) > 0 {
				found.UnackedBatches[h.Partition] = batches
			}
		}
	}
	if len(q.LeaderEpochs) > 0 {
		return found, errNotHeld
	}
	return found, nil
}

// retriableFrom returns the fingerprints of the batches from an offset on that their producers may send again.
func retriableFrom(logs *commitlog.Manager, h commitlog.HeldLog, offset int64) (fingerprints []string, _ error) {
	r, err := logs.ReadHeld(h)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	buf := make([]byte, 64<<10) // there are few of them
	for {
		batches, err := r.Batches(offset, buf)
		if len(batches) == 0 {
			return fingerprints, err
		}
		for _, b := range batches {
			offset = b.NextOffset()
			if isRetriable(&b) {
				fingerprints = append(fingerprints, fingerprint(&b))
			}
		}
	}
}
