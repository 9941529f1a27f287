package whole

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// In these scripts a replica outside the ISR has every acknowledged record.

// awaitAlone waits until broker 1 is the whole ISR.
func (t *topic) awaitAlone(eligible ...int32) {
	t.w.awaitDescribed(stuck, "await an ISR of one", func(p describedPartition) bool {
		return slices.Equal(p.ISR, []int32{1}) && slices.Equal(p.EligibleLeaderReplicas, eligible)
	}, t.name)
}

func (t *topic) awaitSuccessorOf(id int32) {
	isReplaced := func(p describedPartition) bool { return p.LeaderID >= 0 && p.LeaderID != id }
	t.w.awaitDescribed(eligibleWaits, "await another leader", isReplaced, t.name)
}

// replaceLeaderByFollowers kills broker 1, and starts the two others.
func (w *world) replaceLeaderByFollowers() {
	w.broker(1).kill()
	w.broker(2).start()
	w.broker(3).start()
}

func TestTheFollowerThatStoppedLastReplacesALostLeader(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		w.broker(2).shutDown()
		orders.produce(10)
		orders.commit()
		w.broker(3).shutDown()
		w.replaceLeaderByFollowers()
		orders.awaitSuccessorOf(1)
		orders.check()
		orders.checkParkedOffset()
		w.broker(1).start()
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

// The follower leaves the ISR at once, and the silent leader stays registered until its session ends.
func TestAFollowerThatDiesWithItsLeaderReplacesIt(t *testing.T) {
	simulate(t, plan{topicSettings: "min.insync.replicas=1"}.withoutSyncs(), func(w *world) {
		orders, controller := w.newTopic("orders"), w.controller()
		others := slices.DeleteFunc(w.shuffledBrokers(), func(m *machine) bool { return m == controller })
		leader, follower := others[0], others[1]
		orders.moveTo(leader.id)
		orders.moveTo(leader.id, follower.id)
		w.awaitRecovery()
		orders.produce(10)
		boot := leader.cutPower()
		follower.kill()
		follower.start()
		orders.awaitSuccessorOf(leader.id)
		orders.check()
		boot()
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

// As a leader, the follower would lose the records.
func TestAFollowerThatMissesAChangeIsNoLongerEligible(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		w.broker(2).shutDown()
		w.broker(3).shutDown()
		orders.awaitAlone(3)
		orders.alter("min.insync.replicas=1")
		orders.awaitWrites()
		orders.alter("min.insync.replicas=2")
		w.replaceLeaderByFollowers()
		orders.checkStaysOffline()
		w.broker(1).start()
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

// No notification tells a broker the settings of a new topic.
func TestAControllerWithoutAReplicaKnowsTheMinimumOfATopic(t *testing.T) {
	simulate(t, plan{brokerSettings: "min.insync.replicas=1"}, func(w *world) {
		controller := w.controller()
		others := slices.DeleteFunc(w.shuffledBrokers(), func(m *machine) bool { return m == controller })
		w.request("create orders", func(ctx context.Context, client *kgo.Client) error {
			req := kmsg.NewCreateTopicsRequest()
			req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{others[0].id, others[1].id}}},
				Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}}}}
			resp, err := req.RequestWith(ctx, client)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		})
		w.sleep(time.Second)
		others[1].shutDown()
		w.awaitDescribed(stuck, "see the eligible follower", func(p describedPartition) bool {
			return slices.Equal(p.EligibleLeaderReplicas, []int32{others[1].id})
		}, "orders")
	})
}
