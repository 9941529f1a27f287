package sim

import (
	"fmt"
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

// killedWithRecords returns a cluster whose brokers were all killed after a partition on all three had got records.
// The brokers keep no ends of their logs, so they cannot tell a rollback from a kill.
func killedWithRecords(t *testing.T) (*World, cluster.TopicPartition) {
	w := New(Options{MinISR: 2})
	t.Cleanup(w.Close)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(1, 2, 3))
	w.Settle()
	tp := partition("a", 0)
	for range 4 {
		if !w.Produce(tp) {
			t.Fatal("the partition accepts no records")
		}
	}
	for _, id := range brokers(1, 2, 3) {
		w.Kill(id)
		w.nodes[id].disk.earlierRelease = true
	}
	w.ExpireDead()
	return w, tp
}

// A replica that returned alone led after five seconds, and the others truncated their logs to its rolled back one.
func TestARolledBackReplicaNeverLeadsInAnyOrderOfStarts(t *testing.T) {
	for _, order := range [][]cluster.BrokerID{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		for _, victim := range order {
			t.Run(fmt.Sprint(order, victim), func(t *testing.T) {
				w, tp := killedWithRecords(t)
				w.RollBack(victim)
				for i, id := range order {
					w.Start(id)
					w.SettleFor(60_000)
					// Two replicas are enough, so that the loss of one machine does not stop the partition.
					leader := w.Leader(tp)
					if (leader != cluster.NoBroker) != (i > 0) || i > 0 && len(w.nodes[leader].logs[tp].records) != 4 {
						t.Fatalf("broker %d leads when %v have started", leader, order[:i+1])
					}
					w.Replicate()
				}
				for _, f := range w.Failures() {
					t.Error(f)
				}
			})
		}
	}
}

func TestAKilledReplicaThatIsAloneLeadsByAnUncleanElection(t *testing.T) {
	w, tp := killedWithRecords(t)
	w.Start(2)
	w.SettleFor(60_000)
	w.GiveUpRecords()
	w.SettleFor(settleMs)
	if state := w.store.topics["a"].states[0]; state.Leader != 2 || !slices.Equal(state.ISR, brokers(2)) || len(w.nodes[2].logs[tp].records) != 4 {
		t.Errorf("the state is {%s}", state)
	}
}
