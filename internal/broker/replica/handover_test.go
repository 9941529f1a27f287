package replica

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// askToHandOver repeats a state with the controller's mark, and returns whether the ISR is behind.
func (b *testBroker) askToHandOver(s leadState) bool {
	req := leaderAndISRRequest(4, s)
	req.TopicStates[0].PartitionStates[0].UnknownTags.Set(cluster.HandoverTag, nil)
	return wire.HasHandover(&b.HandleLeaderAndISR(req).Partitions[0].UnknownTags)
}

func TestAHandoverWaitsUntilTheISRHasAllThatIsAcknowledged(t *testing.T) {
	for _, minISR := range []int{1, 4} { // with 4 the high watermark stands
		withBroker(t, brokerOptions{logConfig: func(c *config.LogConfig) { c.MinInSyncReplicas = minISR }}, func(t *testing.T, b *testBroker) {
			state := leadState{topic: "t", leader: 1, isr: []int32{1, 2, 3}, replicas: []int32{1, 2, 3, 4}, isNew: true}
			b.alive(1, 2, 3)
			b.lead(state)
			b.wantAcknowledged(1, b.produce(1, tpT, "a"))
			b.follow(2, tpT, 1)
			if !b.askToHandOver(state) {
				t.Error("broker 3 could be elected without the record")
			}
			later := b.produce(1, tpT, "b")
			b.follow(2, tpT, 2)
			b.follow(3, tpT, 1)
			b.wantAcknowledged(0, later)
			if b.askToHandOver(state) {
				t.Error("the handover waits for a record that is not acknowledged")
			}
			b.follow(3, tpT, 2)
			b.wantAcknowledged(1, later)
		})
	}
}

func TestAHandoverDoesNotWaitForRecordsWithAcksAll(t *testing.T) {
	withBroker(t, brokerOptions{}, func(t *testing.T, b *testBroker) {
		state := leadState{topic: "t", leader: 1, isr: []int32{1, 2}, isNew: true}
		b.alive(1, 2)
		b.lead(state)
		b.produce(-1, tpT, "a")
		if b.askToHandOver(state) {
			t.Error("the ISR counts as behind")
		}
	})
}

func TestAHandoverHoldsRecordsWithAcks1BackForAMoment(t *testing.T) {
	withBroker(t, brokerOptions{}, func(t *testing.T, b *testBroker) {
		state := leadState{topic: "t", leader: 1, isr: []int32{1, 2}, isNew: true}
		b.alive(1, 2)
		b.lead(state)
		b.askToHandOver(state)
		produced := make(chan *answer[AppendResult])
		go func() { produced <- b.produce(1, tpT, "a") }()
		pass(handoverPause / 2)
		b.lead(leadState{topic: "t", leader: 2, le: 1, isr: []int32{1, 2}})
		r, _ := (<-produced).result()
		if log, _ := b.logs.Get(tpT); r.Err != cluster.NotLeaderOrFollower || log.LogEndOffset() > 0 {
			t.Errorf("the producer gets %v, and the log has %d records that it will send again", r.Err, log.LogEndOffset())
		}
	})
}

func TestOnlyTheControllerEndsAHandover(t *testing.T) {
	for want, next := range map[cluster.ErrorCode]leadState{
		cluster.None:                {topic: "t", leader: 1, isr: []int32{1, 2}},
		cluster.NotLeaderOrFollower: {topic: "t", leader: 2, le: 1, isr: []int32{1, 2}},
	} {
		withBroker(t, brokerOptions{}, func(t *testing.T, b *testBroker) {
			state := leadState{topic: "t", leader: 1, isr: []int32{1, 2}, isNew: true}
			b.alive(1, 2)
			b.lead(state)
			b.askToHandOver(state)
			pass(10 * time.Second)
			produced := b.produce(1, tpT, "a")
			b.wantAcknowledged(0, produced)
			b.HandleLeaderAndISR(leaderAndISRRequest(4, next))
			synctest.Wait()
			if r, done := produced.result(); !done || r.Err != want {
				t.Errorf("the producer is answered: %v, with %v; want %v", done, r.Err, want)
			}
			if log, _ := b.logs.Get(tpT); want != cluster.None {
				if _, has := log.UnreplicatedAcks(); has {
					t.Error("the record would be reported as lost")
				}
			}
		})
	}
}

func TestAFollowerJoinsDuringAHandoverOnlyWithAllThatIsAcknowledged(t *testing.T) {
	withBroker(t, brokerOptions{logConfig: func(c *config.LogConfig) { c.MinInSyncReplicas = 2 }}, func(t *testing.T, b *testBroker) {
		b.alive(1, 2)
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1}, replicas: []int32{1, 2}, isNew: true})
		b.wantAcknowledged(1, b.produce(1, tpT, "a"))
		if err := b.HandOver(t.Context()); err != nil {
			t.Fatal(err)
		}
		p, _ := b.Partition(tpT)
		for offset, joins := range []bool{false, true} {
			b.follow(2, tpT, int64(offset))
			if s := p.State(); (s.ISRPending || len(s.ISR) > 1) != joins {
				t.Errorf("after a fetch at %d, the state is %+v", offset, s)
			}
		}
	})
}

func TestAStoppingLeaderLeavesASlowFollowerOutOfTheISR(t *testing.T) {
	controller := &scriptedController{}
	controller.answers = append(controller.answers, answerAll(cluster.None))
	withBroker(t, brokerOptions{controller: controller}, func(t *testing.T, b *testBroker) {
		b.alive(1, 2, 3)
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1, 2, 3}, isNew: true})
		b.follow(2, tpT, 0)
		b.wantAcknowledged(1, b.produce(1, tpT, "a"))
		b.follow(3, tpT, 1)
		ctx, cancel := context.WithTimeout(t.Context(), 2*handoverLag)
		defer cancel()
		began := time.Now()
		err := b.HandOver(ctx)
		p, _ := b.Partition(tpT)
		if isr := p.State().ISR; err != nil || time.Since(began) < handoverLag || !slices.Equal(isr, []cluster.BrokerID{1, 3}) {
			t.Errorf("after %v the ISR is %v: %v", time.Since(began), isr, err)
		}
	})
}
