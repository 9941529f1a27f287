package sim

import (
	"testing"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// An operator lowers min.insync.replicas during an outage, and the last replica accepts records alone. Then it starts
// without its disk. The controller used the value from its own start, and so took the other replicas for complete.
func TestARecoveryUsesTheStoredMinISROfTheReplicas(t *testing.T) {
	for _, c := range []struct {
		name  string
		file  int
		store func(*World)
		waits bool
	}{
		{"nothing is stored", 2, func(*World) {}, false},
		{"lower for all", 2, func(w *World) { w.SetMinISR(coord.DefaultEntity, 1) }, true},
		{"higher for all", 1, func(w *World) { w.SetMinISR(coord.DefaultEntity, 2) }, false},
		{"lower for the last replica", 2, func(w *World) { w.SetMinISR(coord.DefaultEntity, 2); w.SetMinISR("2", 1) }, true},
		{"higher for the others", 1, func(w *World) { w.SetMinISR("1", 2); w.SetMinISR("3", 2) }, true},
		{"lower for a broker without a replica", 2, func(w *World) { w.SetMinISR("4", 1) }, false},
		{"lower, and then damaged", 2, func(w *World) {
			w.SetMinISR(coord.DefaultEntity, 1)
			w.store.put(coord.ConfigEntityPath(coord.BrokerConfigs, coord.DefaultEntity), []byte("{"))
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, tp := New(Options{MinISR: c.file, NoEligible: true}), partition("a", 0)
			defer w.Close()
			w.StartAll()
			w.Settle()
			w.CreateTopic("a", brokers(1, 2, 3))
			w.Settle()
			w.Produce(tp)
			c.store(w)
			for _, id := range brokers(1, 3) {
				w.stopInOrder(id)
				w.ExpireDead()
				w.Settle()
			}
			if alone := w.Produce(tp); alone != c.waits {
				t.Fatalf("the last replica accepts a record alone: %v", alone)
			}
			w.Kill(2)
			w.ExpireDead()
			w.LoseDisk(2)
			w.StartAll()
			w.SettleFor(settleMs)
			if leader := w.Leader(tp); (leader == cluster.NoBroker) != c.waits {
				t.Errorf("the leader is %d; the partition has to wait: %v", leader, c.waits)
			}
		})
	}
}
