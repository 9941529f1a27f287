package sim

import (
	"slices"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// halfMoved returns a stopped cluster whose partition is moving from broker 1 to brokers 2 and 3. Broker 2 leads,
// broker 1 is in sync, and broker 3 has not joined the ISR yet.
func halfMoved(t *testing.T) (*World, cluster.TopicPartition) {
	w, tp := New(Options{}), partition("a", 0)
	t.Cleanup(w.Close)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(1))
	w.Settle()
	w.Request(1, reassignmentOf(tp, brokers(2, 3)))
	w.SettleFor(1000)
	w.ProposeISR(tp, 1, 2)
	w.SettleFor(1000)
	w.Bounce(1)
	w.SettleFor(1000)
	w.ProposeISR(tp, 2, 1)
	w.SettleFor(1000)
	if s := w.store.topics["a"].states[0]; s.Leader != 2 || !slices.Equal(s.ISR, brokers(2, 1)) || !w.Produce(tp) {
		t.Fatalf("the partition accepts no records, or has another state: %s", s)
	}
	for _, id := range brokers(1, 2, 3) {
		w.Kill(id)
	}
	w.ExpireDead()
	return w, tp
}

func reassignmentOf(tp cluster.TopicPartition, target []cluster.BrokerID) func(cluster.BrokerEpoch) controller.Request {
	return func(cluster.BrokerEpoch) controller.Request {
		return controller.AlterPartitionReassignments{Partitions: []controller.PartitionReassignment{{TopicPartition: tp, Target: target}}}
	}
}

func wantAllRecords(t *testing.T, w *World, tp cluster.TopicPartition) {
	t.Helper()
	w.StartAll()
	w.SettleFor(settleMs)
	if n := w.nodes[w.Leader(tp)]; n == nil || len(n.logs[tp].records) != 1 {
		t.Errorf("broker %d leads without the acknowledged record", w.Leader(tp))
	}
	w.CatchUp()
	w.Final()
	for _, f := range w.Failures() {
		t.Error(f)
	}
}

// The controller resumed the reassignment and told the added replicas that they are new. A new replica never refuses to
// lead, so the empty one led.
func TestAnAddedReplicaInTheISRIsNotNew(t *testing.T) {
	w, tp := halfMoved(t)
	w.LoseDisk(2)
	wantAllRecords(t, w, tp)
}

// The ISR still had another member, so the controller deleted the only replica with the records.
func TestAReassignmentKeepsItsAddedReplicasWhileLogsAreCompared(t *testing.T) {
	for name, target := range map[string][]cluster.BrokerID{"cancelled": nil, "replaced": brokers(1, 3)} {
		t.Run(name, func(t *testing.T) {
			w, tp := halfMoved(t)
			w.LoseDisk(1)
			w.Start(1)
			w.Start(3)
			w.SettleFor(20_000)
			reply, _ := w.Request(1, reassignmentOf(tp, target)).(controller.AlterPartitionReassignmentsResult)
			if len(reply.Partitions) != 1 || reply.Partitions[0].Err != cluster.InvalidReplicaAssignment {
				t.Errorf("the answer is %v", reply)
			}
			w.SettleFor(20_000)
			wantAllRecords(t, w, tp)
		})
	}
}

// No log can be compared yet, because all members of the ISR are away.
func TestAReassignmentKeepsTheISROfAPartitionWithoutALeader(t *testing.T) {
	w, tp := halfMoved(t)
	w.LoseDisk(1)
	w.Start(3)
	w.SettleFor(20_000)
	w.Request(3, reassignmentOf(tp, nil))
	w.SettleFor(20_000)
	wantAllRecords(t, w, tp)
}

// afterAStopWithALostDisk returns a running cluster in which one member of the ISR lost its disk while all brokers were
// down. The brokers have started, but have not answered the controller yet.
func afterAStopWithALostDisk(t *testing.T, lost cluster.BrokerID) (*World, cluster.TopicPartition) {
	w, tp := New(Options{}), partition("a", 0)
	t.Cleanup(w.Close)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(1, 2, 3))
	w.Settle()
	if !w.Produce(tp) {
		t.Fatal("the partition accepts no records")
	}
	for _, id := range brokers(1, 2, 3) {
		w.stopInOrder(id)
	}
	w.ExpireDead()
	w.LoseDisk(lost)
	w.StartAll()
	w.SettleUntil(func() bool { return w.Active() != nil })
	return w, tp
}

// The target was in the ISR, so the controller deleted the other replicas at once.
func TestAReassignmentToAMemberOfTheISRWaitsUntilItIsComplete(t *testing.T) {
	for _, lost := range brokers(1, 2, 3) {
		for _, pause := range []controller.Time{0, 1000} {
			w, tp := afterAStopWithALostDisk(t, lost)
			w.SettleFor(pause)
			w.Request(w.Active().id, reassignmentOf(tp, brokers(lost)))
			w.SettleFor(20_000)
			w.Replicate()
			w.CatchUp()
			w.SettleFor(settleMs)
			if got := w.store.topics["a"].partitions[0].Replicas; !slices.Equal(got, brokers(lost)) {
				t.Errorf("the reassignment to broker %d has not ended: the replicas are %v", lost, got)
			}
			wantAllRecords(t, w, tp)
		}
	}
}

// Broker 1 is the origin, and has lost its disk. Broker 2 was added, and has the only complete log.
func TestACancellationWaitsUntilTheOriginIsComplete(t *testing.T) {
	w, tp := halfMoved(t)
	w.LoseDisk(1)
	w.Start(1)
	w.Start(2)
	w.SettleUntil(func() bool { return w.Active() != nil })
	w.Request(w.Active().id, reassignmentOf(tp, nil))
	w.SettleFor(20_000)
	wantAllRecords(t, w, tp)
}

// onBrokerOne returns a running cluster with a partition that has one record and only a replica on broker 1.
func onBrokerOne(t *testing.T) (*World, cluster.TopicPartition) {
	w, tp := New(Options{}), partition("a", 0)
	t.Cleanup(w.Close)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(1))
	w.Settle()
	if !w.Produce(tp) {
		t.Fatal("the partition accepts no records")
	}
	return w, tp
}

// Broker 2 has copied the log, but has not joined the ISR when the origin loses power. A cancellation deleted the copy.
func TestACancellationKeepsACopyOutsideTheISRWhileTheOriginIsAway(t *testing.T) {
	w, tp := onBrokerOne(t)
	w.Request(1, reassignmentOf(tp, brokers(2)))
	w.SettleFor(1000)
	w.Replicate()
	w.PowerCut(1)
	w.ExpireDead()
	w.SettleFor(20_000)
	w.Request(2, reassignmentOf(tp, nil))
	w.SettleFor(20_000)
	wantAllRecords(t, w, tp)
}

// Operators try to move a partition away from a broker that is down. Nothing is copied, so they can undo that.
func TestAReassignmentThatCopiedNothingCanBeCancelledWhileTheOriginIsAway(t *testing.T) {
	w, tp := onBrokerOne(t)
	w.Kill(1)
	w.ExpireDead()
	w.SettleFor(20_000)
	for _, step := range []struct{ target, want []cluster.BrokerID }{{brokers(2), brokers(2, 1)}, {nil, brokers(1)}} {
		w.Request(2, reassignmentOf(tp, step.target))
		w.SettleFor(1000)
		if got := w.store.topics["a"].partitions[0].Replicas; !slices.Equal(got, step.want) {
			t.Errorf("the replicas are %v, want %v", got, step.want)
		}
	}
}
