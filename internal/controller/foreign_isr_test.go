package controller_test

import (
	"testing"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/sim"
)

// A state node can have a broker in its ISR that is not assigned, because it was written by hand or the topic was
// replaced by hand. Such a broker must never be elected, so a new controller removes it from the ISR and tells the
// leader.
func TestAFailoverTakesBrokersThatAreNotAssignedOutOfTheISR(t *testing.T) {
	w := sim.New(sim.Options{})
	t.Cleanup(w.Close)
	w.StartAll()
	w.Settle()
	w.CreateTopic("t", ids(2, 3))
	w.CreateTopic("u", ids(2))
	w.Settle()
	w.WriteStateByHand(cluster.TopicPartition{Topic: "t"}, ids(2, 3, 1)...)
	w.WriteStateByHand(cluster.TopicPartition{Topic: "u"}, ids(2, 3)...) // unlike broker 1, broker 3 does not restart
	w.Bounce(w.Active().ID())
	w.Settle()
	endWell(t, w, "after the failover", w.TopicID("t"))
}
