package sim

import (
	"strings"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// withLastingFaults returns a cluster in which the store refuses the deletion of one topic, one broker is unreachable,
// and clocks are set back.
func withLastingFaults(o Options) *World {
	o.StoreBatchMax, o.ClockAhead = 1, 36_000_000
	w := New(o)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(1, 2), brokers(2, 1))
	w.Settle()
	w.Protect("a")
	w.CutOff(3)
	w.DeleteTopic("a")
	w.SettleFor(1000)
	for _, n := range w.Nodes() {
		w.PutClockBack(n.id, 20_000_000)
	}
	w.Probe()
	return w
}

func TestFaultsThatLastHaveOneVictim(t *testing.T) {
	w := withLastingFaults(Options{})
	if _, marked := w.store.markers["a"]; !marked {
		t.Error("the topic that may not be deleted is gone: nothing is tested")
	}
	w.Heal()
	w.Settle()
	w.CatchUp()
	w.Final()
	w.Close()
	for _, f := range w.Failures() {
		t.Error(f)
	}
}

func TestProbesFindFaultsThatConcernOthers(t *testing.T) {
	w := withLastingFaults(Options{Filter: drop(func(e controller.StartTimer) bool { return e.Timer == controller.TimerDeletionRetry })})
	w.Close()
	if f := strings.Join(w.Failures(), "\n"); !strings.Contains(f, "cannot be deleted while others have faults") {
		t.Errorf("without timers for deletions the probe finds: %s", f)
	}
}

// withCutLink returns a cluster whose balancer moves a leadership to broker 3 right after its link to the controller
// was cut. If early is set, it was cut before.
func withCutLink(o Options, early bool) *World {
	o.AutoRebalance = true
	w := New(o)
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(3, 2))
	w.Settle()
	w.Bounce(3)
	w.Settle()
	w.CatchUp()
	if early {
		w.CutLink(1, 3)
	}
	w.BalanceLeaders()
	w.RunUntil("SetPartitionStates a-0")
	w.CutLink(1, 3)
	w.SettleFor(1000)
	w.Degraded()
	return w
}

func TestAPartitionHasALeaderThatKnowsOfItWhileALinkIsCut(t *testing.T) {
	for _, early := range []bool{false, true} {
		w := withCutLink(Options{}, early)
		s := w.store.topics["a"].states[0]
		if want := map[bool]cluster.LeaderEpoch{false: 3, true: 1}[early]; s.Leader != 2 || s.LeaderEpoch != want {
			t.Errorf("cut before: %v: the state is {%s}, want leader 2 at leader epoch %d", early, s, want)
		}
		w.Heal()
		w.Settle()
		w.CatchUp()
		w.BalanceLeaders()
		w.Settle()
		if leader := w.Leader(partition("a", 0)); leader != 3 {
			t.Errorf("cut before: %v: afterwards broker %d leads, want the preferred one", early, leader)
		}
		w.Final()
		w.Close()
		for _, f := range w.Failures() {
			t.Error(f)
		}
	}
}

// A broker that the controller cannot reach keeps the partitions that it knows it leads.
func TestAnUnreachableBrokerKeepsItsLeaderships(t *testing.T) {
	w := New(Options{})
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(3, 2))
	w.Settle()
	w.CutLink(1, 3)
	w.CreateTopic("b", brokers(3, 2), brokers(3))
	w.SettleFor(1000)
	w.Degraded()
	for tp, want := range map[cluster.TopicPartition]cluster.BrokerID{partition("a", 0): 3, partition("b", 0): 2, partition("b", 1): 3} {
		if got := w.Leader(tp); got != want {
			t.Errorf("broker %d leads %s, want %d", got, tp, want)
		}
	}
	w.Close()
	for _, f := range w.Failures() {
		t.Error(f)
	}
}

func TestTheCheckerFindsLeadersThatDoNotKnow(t *testing.T) {
	w := withCutLink(Options{Filter: drop(func(e controller.SendLeaderAndISR) bool {
		return e.Target.Broker == 2 && e.Topics[0].Partitions[0].State.LeaderEpoch == 3
	})}, false)
	w.Close()
	if f := strings.Join(w.Failures(), "\n"); !strings.Contains(f, "does not know of it, although") {
		t.Errorf("without the last LeaderAndIsr the checker finds: %s", f)
	}
}

// While the preferred leader cannot reach another in-sync replica, the balancer leaves the leadership where it is.
func TestLeadershipsDoNotMoveToTheOtherEndOfACutLink(t *testing.T) {
	w := New(Options{AutoRebalance: true})
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(3, 2))
	w.Settle()
	w.Bounce(3)
	w.Settle()
	w.CatchUp()
	w.CutLink(2, 3)
	for _, want := range brokers(2, 3) {
		w.BalanceLeaders()
		w.Settle()
		if leader := w.Leader(partition("a", 0)); leader != want {
			t.Errorf("broker %d leads, want %d", leader, want)
		}
		w.Heal()
		w.Settle()
	}
	w.Close()
	for _, f := range w.Failures() {
		t.Error(f)
	}
}
