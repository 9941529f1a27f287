package replica

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

// The leader epoch does not change for a follower that was outside the ISR at the controlled shutdown.
func TestAStoppedFollowerResumesInTheNextRegistration(t *testing.T) {
	b := newTestBroker(t, brokerOptions{})
	b.alive(1, 2)
	state := leadState{topic: "t", leader: 2, le: 4, isr: []int32{2}, replicas: []int32{1, 2}, isNew: true}
	tp := cluster.TopicPartition{Topic: "t"}
	b.lead(state)
	p, _ := b.Partition(tp)
	b.HandleStopReplica(stopRequest(3, false, stop{tp: tp, epoch: 4}))
	for _, registersAgain := range []bool{false, true} {
		req, before := leaderAndISRRequest(5, state), p.fetchedFor
		if registersAgain {
			req.BrokerEpoch = int64(b.brokerEpoch()) + 1
		}
		b.HandleLeaderAndISR(req)
		if resumed := p.fetchedFor != before; resumed != registersAgain {
			t.Errorf("registers again: %v, resumed: %v", registersAgain, resumed)
		}
	}
}

func TestAWithdrawnBrokerNeedsNoLockToRefuse(t *testing.T) {
	b := newTestBroker(t, brokerOptions{})
	tp := cluster.TopicPartition{Topic: "t"}
	b.lead(leadState{topic: "t", leader: 1, isr: []int32{1, 2}, isNew: true})
	b.Withdraw([]cluster.TopicPartition{tp})
	if got, _ := b.produce(1, tp, "kept").result(); got.Err != cluster.None {
		t.Errorf("a partition that it still leads: %v", got.Err)
	}
	p, _ := b.Partition(tp)
	p.mu.Lock()
	defer p.mu.Unlock()
	b.Withdraw(nil)
	if got, _ := b.produce(1, tp, "refused").result(); got.Err != cluster.NotLeaderOrFollower {
		t.Errorf("a partition that it has given up: %v", got.Err)
	}
}
