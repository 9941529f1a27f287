package replica

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// heldController passes each request to the test, and then accepts it.
type heldController chan *kmsg.AlterPartitionRequest

func (c heldController) Request(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	req := r.(*kmsg.AlterPartitionRequest)
	select {
	case c <- req:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	t, resp := req.Topics[0], req.ResponseKind().(*kmsg.AlterPartitionResponse)
	p := t.Partitions[0]
	resp.Topics = []kmsg.AlterPartitionResponseTopic{{Topic: t.Topic, TopidID: t.TopicID,
		Partitions: []kmsg.AlterPartitionResponseTopicPartition{{
			LeaderID: 1, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch + 1,
			ISR: isrOf([]*kmsg.AlterPartitionRequest{req})[0], UnknownTags: p.UnknownTags,
		}}}}
	return resp, nil
}

func (c heldController) accept(t *testing.T, eligible ...cluster.BrokerID) {
	t.Helper()
	got := wire.Eligible(&(<-c).Topics[0].Partitions[0].UnknownTags)
	if !slices.Equal(got, eligible) {
		t.Errorf("the leader proposes the eligible replicas %v, want %v", got, eligible)
	}
	synctest.Wait()
}

// acknowledgesAfterRelease checks that a record waits for the controller's response.
func acknowledgesAfterRelease(t *testing.T, b *testBroker, c heldController) {
	t.Helper()
	answer := b.produce(-1, tpT, "a")
	synctest.Wait()
	if _, done := answer.result(); done || b.state(tpT).HighWatermark != 0 {
		t.Fatal("the leader commits a record that an eligible replica lacks")
	}
	c.accept(t)
	if r, done := answer.result(); !done || r.Err != cluster.None {
		t.Errorf("after the release: answered %v, with %v", done, r.Err)
	}
}

func TestALeaderCommitsNothingBeforeItHasReleasedTheEligibleReplicas(t *testing.T) {
	c := new(heldController)
	withBroker(t, brokerOptions{controller: c}, func(t *testing.T, b *testBroker) {
		*c = make(heldController)
		req := leaderAndISRRequest(7, leadState{topic: "t", leader: 1, isr: []int32{1}, replicas: []int32{1, 2}, isNew: true})
		wire.SetEligible(&req.TopicStates[0].PartitionStates[0].UnknownTags, []cluster.BrokerID{2})
		b.HandleLeaderAndISR(req)
		acknowledgesAfterRelease(t, b, *c)
	})
}

func TestALaggingFollowerIsEligibleUntilTheMinimumFalls(t *testing.T) {
	c := new(heldController)
	withBroker(t, brokerOptions{controller: c, logConfig: minISR(2)}, func(t *testing.T, b *testBroker) {
		*c, b.env.hasEligible = make(heldController), func() bool { return true }
		b.lead(leadState{topic: "t", leader: 1, isr: []int32{1, 2}, isNew: true})
		c.accept(t, 2)
		time.Sleep(time.Minute) // simulated time
		if b.state(tpT).ISRPending {
			t.Error("the leader releases the follower below min.insync.replicas")
		}
		b.configure(minISR(1))
		acknowledgesAfterRelease(t, b, *c)
	})
}
