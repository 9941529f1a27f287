package merge

import (
	"context"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// sampledRecords is the number of a partition's newest records whose keys are compared with the partitioners. Older
// ones may be from a time with fewer partitions.
const sampledRecords = 1000

// surveyRequest asks a broker about its replicas of a deleted topic.
type surveyRequest struct {
	TopicID      cluster.TopicID
	Partitions   int                           // of the whole topic
	LeaderEpochs map[int32]cluster.LeaderEpoch // the last ones of the partitions to describe
	Samples      int                           // the most partitions whose keys are compared
}

// survey has the facts for a coord.MergePlan, by partition.
type survey struct {
	Starts         map[int32]int64
	Unacked        map[int32]int64
	UnackedBatches map[int32][]string // their fingerprints
	Samples        int
	Votes          votes
}

func newSurvey() survey {
	return survey{Starts: map[int32]int64{}, Unacked: map[int32]int64{}, UnackedBatches: map[int32][]string{}}
}

func (s *Service) answerSurvey(_ context.Context, q surveyRequest, _ []byte) (survey, []byte, error) {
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
			found.Unacked[h.Partition] = h.Unacked.From
		}
		if err := found.examine(s.o.Logs, h, q); err != nil {
			return found, nil, err
		}
	}
	if len(q.LeaderEpochs) > 0 {
		return found, nil, errNotHeld
	}
	return found, nil, nil
}

// examine adds the facts for which a log must be loaded.
func (s *survey) examine(logs *commitlog.Manager, h commitlog.HeldLog, q surveyRequest) error {
	from, hasUnacked := s.Unacked[h.Partition]
	if !hasUnacked && s.Samples >= q.Samples {
		return nil
	}
	r, err := logs.ReadHeld(h)
	if err != nil {
		return err
	}
	defer r.Close()
	if hasUnacked {
		err = scan(r, from, func(b *record.Batch) error {
			if isRetriable(b) {
				s.UnackedBatches[h.Partition] = append(s.UnackedBatches[h.Partition], fingerprint(b))
			}
			return nil
		})
	}
	if err != nil || s.Samples >= q.Samples || r.Start() == r.End() {
		return err
	}
	s.Samples++
	return scan(r, r.End()-sampledRecords, func(b *record.Batch) error {
		return b.ForEach(0, func(rec *record.Record) error {
			s.Votes.count(rec.Key, int(h.Partition), q.Partitions)
			return nil
		})
	})
}

// scan visits the batches from an offset to the end, without the markers.
func scan(r *commitlog.HeldReader, offset int64, visit func(*record.Batch) error) error {
	for {
		batches, err := r.Batches(offset, readBytes)
		if len(batches) == 0 {
			return err
		}
		for _, b := range batches {
			offset = b.NextOffset()
			if b.IsControl() {
				continue
			}
			if err := visit(&b); err != nil {
				return err
			}
		}
	}
}
