package merge

import (
	"slices"
	"testing"

	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// appendCopy asks the leader to append a batch if it is at a position, and returns the position that it was at.
func (r rig) appendCopy(to cluster.TopicID, after position, batch []byte) (position, error) {
	q := appendRequest{Topic: "t", TopicID: to, ProducerID: producerID,
		Partitions: []appendPartition{{After: after, Bytes: len(batch)}}}
	answered := make(chan []replica.AppendResult, 1)
	positions, err := r.append(q, slices.Clone(batch), answered)
	if err != nil {
		return position{}, err
	}
	for _, result := range <-answered {
		r.check(errorOf(cluster.APIError{Code: result.Err}))
	}
	return positions[0], nil
}

func TestAFormerControllerAppendsNothingTwice(t *testing.T) {
	withRig(t, func(r rig) {
		r.leadRestored(batchOf(r.t, record.BuilderOptions{}, 1, "old"))
		copied := batchOf(r.t, record.BuilderOptions{ProducerID: producerID, Idempotent: true}, 1, "a", "b")
		if _, err := r.appendCopy(standInID, nowhere, copied); err == nil {
			r.t.Error("a topic with another id takes the batch")
		}
		if before, err := r.appendCopy(restoredID, nowhere, copied); err != nil || before != nowhere {
			r.t.Fatalf("the first append: %v, %v", before, err)
		}
		if _, err := r.appendCopy(restoredID, nowhere, copied); err == nil {
			r.t.Error("the batch is taken again")
		}
		at, err := r.appendCopy(restoredID, nowhere, nil)
		log, _ := r.o.Replicas.SettledLog(partition0)
		if err != nil || at != (position{0, 1}) || log.LogEndOffset() != 3 {
			r.t.Errorf("the partition is at %v and ends at %d: %v", at, log.LogEndOffset(), err)
		}
	})
}

// A failover after the restore can lose a batch that was not committed. The stand-in then has its only copy.
func TestARepeatedBatchIsOnlyLeftOutIfTheRestoredLogHasIt(t *testing.T) {
	withRig(t, func(r rig) {
		of := func(producer int64, key string) ([]byte, string) {
			raw := batchOf(r.t, record.BuilderOptions{ProducerID: producer, Idempotent: true}, 1, key)
			b, _, err := record.NextBatch(raw)
			r.check(err)
			return raw, fingerprint(&b)
		}
		kept, keptPrint := of(1, "kept")
		_, lostPrint := of(2, "lost")
		r.leadRestored(kept)
		q := stepRequest{Topic: "t", TopicID: restoredID, Plan: coord.MergePlan{ProducerID: producerID,
			Retried: map[int32][]string{0: {keptPrint, lostPrint}}, RetriedFrom: map[int32]int64{0: 0}}}
		r.check(r.confirmRetried(q))
		if got := q.Plan.Retried[0]; !slices.Equal(got, []string{keptPrint}) {
			r.t.Errorf("the copy leaves out %q, want only %q", got, keptPrint)
		}
	})
}
