package sim

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// The losses of TestNoAcknowledgedRecordIsLost happen while min.insync.replicas changes and differs between brokers,
// and leaders write their ISRs themselves.
func TestNoAcknowledgedRecordIsLostWhileTheMinimumChanges(t *testing.T) {
	t.Parallel()
	playAllLosses(t, withMinimums|withMoves)
}

// changeMinimum sometimes changes min.insync.replicas of a broker, or makes a leader change its ISR.
func (w *World) changeMinimum() {
	switch n, k := w.sorted[w.rng.IntN(len(w.sorted))], w.rng.IntN(100); {
	case k < 3:
		w.SetMinISR(strconv.Itoa(int(n.id)), 1+w.rng.IntN(3))
	case k < 5 && n.up:
		w.writeRandomISR(n)
	case k < 9 && n.up && w.Active() != nil:
		w.proposeRandomISR(n, w.Active())
	}
}

func (w *World) lose(ids ...cluster.BrokerID) {
	for _, id := range ids {
		w.Kill(id)
	}
	w.ExpireDead()
	w.SettleFor(settleMs)
}

// withOneFollower returns a cluster with the controller on broker 1, and min.insync.replicas=2. Brokers 2 and 4 have
// all records of a partition. Broker 3 lacks some, and is down.
func withOneFollower(t *testing.T, o Options) (*World, cluster.TopicPartition) {
	o.Brokers, o.MinISR = 5, 2
	w, tp := New(o), partition("a", 0)
	t.Cleanup(w.Close)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(2, 3, 4))
	w.Settle()
	produce(t, w, tp, 2)
	w.lose(3)
	produce(t, w, tp, 4)
	return w, tp
}

func TestTheLastFollowerLeadsWhileItHasAllRecords(t *testing.T) {
	tp := partition("a", 0)
	acceptAlone := func(w *World) {
		w.Produce(tp)
		w.Settle()
		produce(t, w, tp, 1)
	}
	for name, c := range map[string]struct {
		o             Options
		before, after func(*World) // the follower's end
		leader        cluster.BrokerID
	}{
		"killed":                  {leader: 4},
		"shut down":               {before: func(w *World) { w.Request(4, shutdownOf(4)) }, leader: 4},
		"removed by its leader":   {before: func(w *World) { w.ProposeISR(tp, 2) }, leader: 4},
		"removed in the store":    {before: func(w *World) { w.WriteISR(tp, 2) }, leader: 4},
		"with a higher minimum":   {after: func(w *World) { w.SetMinISR(coord.DefaultEntity, 3) }, leader: 4},
		"after records of acks=1": {after: func(w *World) { w.Produce(tp) }, leader: 4},
		"after two controllers": {o: Options{OnZooKeeper: true}, leader: 4, after: func(w *World) {
			for range 2 {
				w.store.remove(coord.ControllerPath)
				w.SettleFor(settleMs)
			}
		}},

		"unless all brokers know of it": {o: Options{NoEligible: true}, leader: cluster.NoBroker},
		"after a power cut":             {after: func(w *World) { w.PowerCut(4) }, leader: cluster.NoBroker},
		"without its disk":              {after: func(w *World) { w.LoseDisk(4) }, leader: cluster.NoBroker},
		"without a segment":             {after: func(w *World) { w.LoseSegments(4) }, leader: cluster.NoBroker},
		"with a lower minimum for a while": {leader: cluster.NoBroker, after: func(w *World) {
			w.SetMinISR(coord.DefaultEntity, 1)
			acceptAlone(w)
			w.SetMinISR(coord.DefaultEntity, 2)
		}},
		"with a lower minimum in the leader's file": {leader: cluster.NoBroker, after: acceptAlone,
			before: func(w *World) { w.nodes[2].disk.minISRInFile = 1 }},
		"with Kafka's leader": {o: Options{Kafka: brokers(2)}, leader: cluster.NoBroker, after: acceptAlone,
			before: func(w *World) { w.nodes[2].disk.minISRInFile = 1 }},
		"after a term that may have been Kafka's": {o: Options{OnZooKeeper: true}, leader: cluster.NoBroker, after: func(w *World) {
			w.store.put(coord.ControllerEpochPath, coord.EncodeControllerEpoch(w.store.epoch+1))
			w.lose(1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := withOneFollower(t, c.o)
			if c.before != nil {
				c.before(w)
			}
			w.lose(4)
			if c.after != nil {
				c.after(w)
			}
			w.lose(2)
			w.Start(3)
			w.Start(4)
			w.expectLeader(t, tp, c.leader)
		})
	}
}

func shutdownOf(id cluster.BrokerID) func(cluster.BrokerEpoch) controller.Request {
	return func(e cluster.BrokerEpoch) controller.Request {
		return controller.ControlledShutdown{Broker: id, BrokerEpoch: e}
	}
}

// The follower left the ISR in favour of a leader that was dead, but still registered.
func TestAFollowerThatDiedWithItsLeaderLeads(t *testing.T) {
	for name, c := range map[string]struct{ replicas, killed []cluster.BrokerID }{
		"the controller stays": {brokers(2, 3), brokers(2, 3)},
		"all die":              {brokers(2, 3), brokers(1, 2, 3)},
		"three replicas":       {brokers(1, 2, 3), brokers(1, 2, 3)},
	} {
		t.Run(name, func(t *testing.T) {
			w, tp := New(Options{MinISR: 1}), partition("a", 0)
			defer w.Close()
			w.StartAll()
			w.Settle()
			w.CreateTopic("a", c.replicas)
			w.Settle()
			produce(t, w, tp, 2)
			for _, id := range c.killed {
				w.Kill(id)
			}
			w.expireDead(len(w.deadSessions) - 1)
			if !w.nodes[1].up {
				w.store.remove(coord.ControllerPath)
			}
			w.Start(3)
			w.SettleFor(100)
			if s := w.store.topics["a"].states[0]; slices.Contains(s.ISR, 3) {
				t.Fatalf("the follower has not left the ISR: {%s}", s)
			}
			w.expectLeader(t, tp, 3)
		})
	}
}

// The follower may take the store's quorum with it.
func TestALeaderNeedsNoWriteToContinueAfterAControlledShutdown(t *testing.T) {
	w, tp := onTwoBrokers(t)
	before := w.store.topics["a"].states[0].PartitionEpoch
	w.Request(3, shutdownOf(3))
	w.Settle()
	produce(t, w, tp, 1)
	if s := w.store.topics["a"].states[0]; s.PartitionEpoch != before+1 {
		t.Errorf("{%s} took %d writes", s, s.PartitionEpoch-before)
	}
}

// The present minimum would prove that the two followers have all records.
func TestARaisedMinimumProvesNothing(t *testing.T) {
	w, tp := withOneFollower(t, Options{})
	w.SetMinISR(coord.DefaultEntity, 1)
	w.lose(4)
	produce(t, w, tp, 1)
	w.SetMinISR(coord.DefaultEntity, 2)
	w.lose(2)
	w.LoseDisk(2)
	w.StartAll()
	w.expectLeader(t, tp, cluster.NoBroker)
}

func TestALeaderThatReturnsAtOnceKeepsItsUncommittedRecords(t *testing.T) {
	for name, kill := range map[string]func(*World, cluster.BrokerID){"killed": (*World).Kill, "in doubt": (*World).CrashContainer} {
		t.Run(name, func(t *testing.T) {
			w, tp := withOneFollower(t, Options{})
			w.ProposeISR(tp, 2)
			w.Produce(tp)
			kill(w, 2)
			w.ExpireDead()
			w.SettleUntil(func() bool { return len(w.progress()) == 0 })
			w.Start(2)
			w.expectLeader(t, tp, 2)
		})
	}
}

// The next announcement calls the replica new, so its broker takes the empty log for a complete one.
func TestAnAddedReplicaIsNotEligible(t *testing.T) {
	w, tp := withOneFollower(t, Options{})
	w.Request(1, func(cluster.BrokerEpoch) controller.Request {
		return controller.AlterPartitionReassignments{Partitions: []controller.PartitionReassignment{{TopicPartition: tp, Target: brokers(2, 3, 5)}}}
	})
	w.CatchUp()
	w.ProposeISR(tp, 2)
	if s := w.store.topics["a"].states[0]; !slices.Equal(s.Eligible, brokers(4)) {
		t.Errorf("the state is {%s}, want only broker 4 as eligible", s)
	}
}

func TestAnUncleanElectionEndsEligibility(t *testing.T) {
	w, tp := withOneFollower(t, Options{})
	w.lose(4)
	w.lose(2)
	w.Start(3)
	w.SettleFor(settleMs)
	if waiting := w.Active().core.WaitingPartitions(); len(waiting) != 1 || !strings.Contains(waiting[0].Detail, "Or start broker 4") {
		t.Errorf("the advice is %v", waiting)
	}
	w.GiveUpRecords()
	if s := w.store.topics["a"].states[0]; w.Leader(tp) != 3 || len(s.Eligible) > 0 {
		t.Errorf("the state is {%s}", s)
	}
}
