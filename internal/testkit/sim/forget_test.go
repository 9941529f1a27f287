package sim

import (
	"slices"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// The new replica became the leader without a later change of the ISR, and the dead broker stayed in the assignment.
func TestAnUncleanElectionCompletesTheMoveOfTheOnlyReplica(t *testing.T) {
	w := New(Options{})
	defer w.Close()
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(3))
	w.Settle()
	dies(3)(w)
	w.Settle()
	tp := partition("a", 0)
	for _, r := range []controller.Request{
		controller.AlterPartitionReassignments{Partitions: []controller.PartitionReassignment{{TopicPartition: tp, Target: brokers(2)}}},
		controller.ElectLeaders{Type: controller.UncleanElection, Partitions: []cluster.TopicPartition{tp}},
	} {
		w.Request(1, func(cluster.BrokerEpoch) controller.Request { return r })
		w.SettleFor(settleMs)
	}
	if a := w.store.topics["a"].partitions[0]; !slices.Equal(a.Replicas, brokers(2)) || w.Leader(tp) != 2 || len(w.Failures()) > 0 {
		t.Errorf("the assignment is %v, the leader %d: %v", a, w.Leader(tp), w.Failures())
	}
}
