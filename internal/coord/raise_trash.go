package coord

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/base/clock"
	"klamm/internal/protocol/cluster"
)

// PutBackTrashed returns the record of a deleted topic after its store was restored to an earlier state at atMs. The
// topic may have been restored and changed after the backup, so its states change like those of other topics. It may
// also have been deleted again, so its time in the trash begins again, once.
func PutBackTrashed(t TrashedTopic, atMs int64, known InLogs, lost ...cluster.BrokerID) TrashedTopic {
	t.Partitions = maps.Clone(t.Partitions)
	first := len(t.Partitions) > 0
	for n, p := range t.Partitions {
		state := PutBack(p.State(), known)
		if len(p.ISR) == 0 {
			state = LostState(p.Replicas, known)
		}
		first, t.Partitions[n] = first && !p.Restored, p.With(afterLoss(state, p.Replicas, lost))
	}
	if first {
		t.UntilMs = max(t.UntilMs, clock.Add(atMs, t.UntilMs-t.DeletedMs))
	}
	return t
}

// raiseTrash applies PutBackTrashed to all deleted topics.
func raiseTrash(ctx context.Context, s Store, atMs int64, known InLogs, lost []cluster.BrokerID) error {
	raised := false
	err := ScanTrash(ctx, s, func(topics []TrashNode) error {
		for {
			if topics = slices.DeleteFunc(topics, func(t TrashNode) bool { return t.RestoredAs != "" || t.Purging }); len(topics) == 0 {
				return nil
			}
			ops := make([]Op, len(topics))
			for i, t := range topics {
				ops[i] = Set(TrashedTopicPath(t.TopicID), EncodeTrashedTopic(PutBackTrashed(t.TrashedTopic, atMs, known, lost...)), t.Version)
			}
			results, err := s.Batch(ctx, nil, ops)
			if raised = true; err != nil {
				return err
			}
			var again []string
			for i, r := range results {
				if errors.Is(r.Err, ErrBadVersion) {
					again = append(again, topics[i].TopicID.String())
				} else if r.Err != nil && !errors.Is(r.Err, ErrNoNode) {
					return r.Err
				}
			}
			if topics, err = ReadTrashNodes(ctx, s, again...); err != nil {
				return err
			}
		}
	})
	if err == nil && raised {
		_, err = s.Multi(ctx, AnnounceTrash()) // brokers have the records in their TrashCache
	}
	if err != nil {
		return fmt.Errorf("raise the leader epochs of deleted topics: %w", err)
	}
	return nil
}
