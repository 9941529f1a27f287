package replica

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/protocol/cluster"
)

func TestSyncWaitsForTheDiskAndTheISR(t *testing.T) {
	t.Parallel()
	tp := cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic}
	for _, tc := range []struct {
		name     string
		act      func(*testBroker)
		succeeds bool
	}{
		{"the follower fetches", func(b *testBroker) { b.follow(2, tp, 2) }, true},
		{"the follower is silent", func(*testBroker) {}, false},
		{"another broker leads", func(b *testBroker) {
			b.lead(leadState{topic: tp.Topic, leader: 2, le: 1, isr: []int32{1, 2}})
		}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withBroker(t, brokerOptions{}, func(t *testing.T, b *testBroker) {
				b.alive(1, 2)
				b.lead(leadState{topic: tp.Topic, leader: 1, isr: []int32{1, 2}, isNew: true})
				b.Commit(tp, testBatch("a", "b"), func(CommitOutcome, cluster.ErrorCode) {})
				log, _, _ := b.LeaderLog(tp)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				result := make(chan error, 1)
				go func() { result <- b.Sync(ctx, tp) }()
				synctest.Wait()
				if len(result) > 0 {
					t.Fatalf("Sync has not waited for the follower: %v", <-result)
				}
				tc.act(b)
				if err := <-result; (err == nil) != tc.succeeds || tc.succeeds && log.RecoveryPoint() != 2 {
					t.Errorf("Sync returns %v, and the recovery point is %d", err, log.RecoveryPoint())
				}
			})
		})
	}
}
