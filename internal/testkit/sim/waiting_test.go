package sim

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

// onTwoBrokers returns a cluster with min.insync.replicas=1 and a partition with records on brokers 2 and 3.
func onTwoBrokers(t *testing.T) (*World, cluster.TopicPartition) {
	w, tp := New(Options{MinISR: 1}), partition("a", 0)
	t.Cleanup(w.Close)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(2, 3))
	w.Settle()
	produce(t, w, tp, 4)
	return w, tp
}

func (w *World) expectLeader(t *testing.T, tp cluster.TopicPartition, want cluster.BrokerID) {
	t.Helper()
	w.CheckLeadersWithoutTheDead()
	if got := w.Leader(tp); got != want {
		t.Errorf("broker %d leads, want %d", got, want)
	}
	verify(t, w)
}

// The replica waited for the other one without end, although its ends proved that it had every record.
func TestAKilledMemberLeadsAloneIfItsEndsAreKnown(t *testing.T) {
	for name, c := range map[string]struct {
		kill   func(*World, cluster.BrokerID)
		leader cluster.BrokerID
	}{
		"killed":                    {(*World).Kill, 2},
		"killed and rolled back":    {func(w *World, id cluster.BrokerID) { w.Kill(id); w.RollBack(id) }, cluster.NoBroker},
		"killed with its container": {(*World).CrashContainer, cluster.NoBroker},
	} {
		t.Run(name, func(t *testing.T) {
			w, tp := onTwoBrokers(t)
			w.Kill(1)
			w.Kill(3)
			c.kill(w, 2)
			w.ExpireDead()
			w.Start(1)
			w.Start(2)
			w.expectLeader(t, tp, c.leader)
		})
	}
}

// After a crash the partition waited for a replica that could not have any record which the other one lacked.
func TestAPartitionOnlyWaitsForReplicasThatMayHaveMore(t *testing.T) {
	for name, c := range map[string]struct {
		lagged, rolledBack bool
		later              int // records after broker 3 has left
		leader             cluster.BrokerID
	}{
		"later records":                     {later: 1, leader: 2},
		"an idle partition":                 {leader: 2},
		"removed by its leader":             {lagged: true, later: 1, leader: 2},
		"rolled back to after it had left":  {rolledBack: true, later: 6, leader: 2},
		"rolled back to before it had left": {rolledBack: true, later: 2, leader: cluster.NoBroker},
	} {
		t.Run(name, func(t *testing.T) {
			w, tp := onTwoBrokers(t)
			if c.lagged {
				w.ProposeISR(tp, 2)
			}
			w.Kill(3)
			w.ExpireDead()
			w.Settle()
			produce(t, w, tp, c.later)
			w.Kill(1) // the next controller only knows the store
			if w.CrashContainer(2); c.rolledBack {
				w.RollBack(2)
			}
			w.ExpireDead()
			w.Start(1)
			w.Start(2)
			w.expectLeader(t, tp, c.leader)
		})
	}
}

// The controller took the value in its own file for that of every broker, and so the other replicas for complete.
func TestARecoveryUsesTheMinISRThatBrokersReport(t *testing.T) {
	w, tp := New(Options{MinISR: 2, NoEligible: true}), partition("a", 0)
	defer w.Close()
	w.nodes[2].disk.minISRInFile = 1
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(1, 2, 3))
	w.Settle()
	for _, id := range brokers(1, 3) {
		w.stopInOrder(id)
		w.ExpireDead()
		w.Settle()
	}
	produce(t, w, tp, 1)
	w.Kill(2)
	w.ExpireDead()
	w.LoseDisk(2)
	w.StartAll()
	w.expectLeader(t, tp, cluster.NoBroker)
}

// The leadership could not be taken from the broker, so its next process was told that it had been chosen.
func TestAChoiceDespiteLostRecordsEndsWithTheRegistration(t *testing.T) {
	w, tp := onTwoBrokers(t)
	w.ProposeISR(tp, 2)
	w.CrashContainer(2)
	w.ExpireDead()
	w.Start(2)
	w.SettleFor(settleMs)
	w.CatchUp()
	produce(t, w, tp, 4)
	w.Protect(tp.Topic)
	w.PowerCut(2)
	w.ExpireDead()
	w.Start(2)
	w.SettleFor(1000)
	clear(w.protected)
	w.expectLeader(t, tp, 3)
}
