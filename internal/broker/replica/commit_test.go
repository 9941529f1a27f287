package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/protocol/cluster"
)

func TestACommitWaitsUntilItsFateIsCertain(t *testing.T) {
	t.Parallel()
	tp := cluster.TopicPartition{Topic: cluster.TransactionStateTopic}
	led := func(isr ...int32) leadState { return leadState{topic: tp.Topic, leader: 1, isr: isr, isNew: true} }
	for _, tc := range []struct {
		name string
		led  leadState
		act  func(b *testBroker)
		want CommitOutcome
		code cluster.ErrorCode
	}{
		{name: "one replica", led: led(1), want: Committed},
		{name: "a follower after a day", led: led(1, 2), act: func(b *testBroker) {
			<-time.After(24 * time.Hour)
			b.follow(2, tp, 2)
		}, want: Committed},
		{name: "re-elected without a break", led: led(1, 2), act: func(b *testBroker) {
			b.lead(leadState{topic: tp.Topic, leader: 1, le: 2, isr: []int32{1, 2}})
			b.follow(2, tp, 2)
		}, want: Committed},
		{name: "another leader", led: led(1, 2), act: func(b *testBroker) {
			b.lead(leadState{topic: tp.Topic, leader: 2, le: 1, isr: []int32{1, 2}})
		}, want: LeadershipEnded, code: cluster.NotLeaderOrFollower},
		{name: "the partition is deleted", led: led(1, 2), act: func(b *testBroker) {
			b.HandleStopReplica(stopRequest(3, false, stop{tp: tp, epoch: -2, delete: true}))
		}, want: LeadershipEnded, code: cluster.NotLeaderOrFollower},
		{name: "not the leader", led: leadState{topic: tp.Topic, leader: 2, isr: []int32{1, 2}, isNew: true}, want: Refused, code: cluster.NotLeaderOrFollower},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withBroker(t, brokerOptions{}, func(t *testing.T, b *testBroker) {
				b.alive(1, 2)
				b.lead(tc.led)
				answers, outcome, code := 0, CommitOutcome(-1), cluster.None
				b.Commit(tp, testBatch("a", "b"), func(o CommitOutcome, c cluster.ErrorCode) { answers, outcome, code = answers+1, o, c })
				if tc.act != nil {
					if answers != 0 {
						t.Fatal("answered before the follower has the records")
					}
					tc.act(b)
				}
				synctest.Wait()
				if answers != 1 || outcome != tc.want || code != tc.code {
					t.Errorf("%d answers, the last is %v with %v; want %v with %v", answers, outcome, code, tc.want, tc.code)
				}
			})
		})
	}
}
