package merge

import (
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// confirmRetried removes the fingerprints from a step's plan whose batches the restored partition lacks. They were not
// committed at the deletion, so a failover after the restore can have lost them. The stand-in then has the only copy.
func (s *Service) confirmRetried(q stepRequest) error {
	offset, isAsked := q.Plan.RetriedFrom[q.Partition]
	if !isAsked {
		return nil
	}
	log, _ := s.o.Replicas.SettledLog(cluster.TopicPartition{Topic: q.Topic, Partition: q.Partition})
	if log == nil || log.TopicID() != q.TopicID {
		return fmt.Errorf("partition %d of the restored topic waits for its leader or its followers", q.Partition)
	}
	var present []string
	for offset = max(offset, log.Floor()); offset < log.HighWatermark(); {
		b, err := batchAt(log, offset)
		if err != nil {
			return err
		}
		if b.ProducerID == q.Plan.ProducerID { // the copy begins
			break
		}
		if isRetriable(&b) && slices.Contains(q.Plan.Retried[q.Partition], fingerprint(&b)) {
			present = append(present, fingerprint(&b))
		}
		offset = b.NextOffset()
	}
	q.Plan.Retried[q.Partition] = present
	return nil
}

func batchAt(log *commitlog.Log, offset int64) (record.Batch, error) {
	r, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneMessage: true, Hidden: true})
	if err != nil {
		return record.Batch{}, err
	}
	defer r.Records.Release()
	data := make([]byte, r.Records.Len())
	if _, err := r.Records.ReadInto(data); err != nil {
		return record.Batch{}, err
	}
	b, _, err := record.NextBatch(data)
	return b, err
}
