package replica

import (
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
)

// withNewFollower runs a test on a leader with three records, whose follower 2 is not in the ISR.
func withNewFollower(t *testing.T, undoes bool,
	test func(b *testBroker, fetch func(offset, start int64) cluster.ErrorCode)) {
	withBroker(t, brokerOptions{undoes: undoes}, func(_ *testing.T, b *testBroker) {
		b.alive(1, 2)
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1}, replicas: []int32{1, 2}, isNew: true})
		b.produce(1, tpT, "a", "b", "c")
		test(b, func(offset, start int64) (code cluster.ErrorCode) {
			p := fetchPart(tpT, offset)
			p.LogStartOffset = start
			b.Fetch(FetchRequest{ReplicaID: 2, ReplicaEpoch: cluster.NoBrokerEpoch, MaxBytes: 100,
				Partitions: []FetchPartition{p}},
				func(rs []FetchResult) { code = rs[0].Err; releaseAll(rs) })
			return code
		})
	})
}

func TestAFollowerThatMissedAnUndoJoinsAfterItWasSentTheStart(t *testing.T) {
	withNewFollower(t, true, func(b *testBroker, fetch func(int64, int64) cluster.ErrorCode) {
		for _, joins := range []bool{false, true} { // its own retention may keep its start up
			if fetch(3, 2); b.state(tpT).ISRPending != joins {
				t.Errorf("want it to join: %v", joins)
			}
		}
	})
}

func TestAFollowerThatMissedADeletionJoinsWhenItHasTheStart(t *testing.T) {
	withNewFollower(t, true, func(b *testBroker, fetch func(int64, int64) cluster.ErrorCode) {
		b.DeleteRecords(time.Minute, false, []DeleteRecordsPartition{{tpT, 2}}, new(answer[DeleteRecordsResult]).set)
		for _, start := range []int64{0, 2} {
			fetch(3, start)
			if joins := b.state(tpT).ISRPending; joins != (start == 2) {
				t.Errorf("with start %d, it joins: %v", start, joins)
			}
		}
	})
}

func TestDeleteRecordsDoesNotWaitForACopyOfHiddenRecords(t *testing.T) {
	for undoes, want := range map[bool]cluster.ErrorCode{true: cluster.None, false: cluster.OffsetOutOfRange} {
		withNewFollower(t, undoes, func(b *testBroker, fetch func(int64, int64) cluster.ErrorCode) {
			deletion := &answer[DeleteRecordsResult]{}
			b.DeleteRecords(time.Minute, false, []DeleteRecordsPartition{{tpT, 3}}, deletion.set)
			code := fetch(1, 1)
			if _, done := deletion.result(); code != want || done != undoes {
				t.Errorf("with undo %v, the follower gets %v, and the deletion is done: %v", undoes, code, done)
			}
		})
	}
}
