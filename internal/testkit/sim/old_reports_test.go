package sim

import (
	"strings"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// secondComparison lets the logs of a-0 be compared twice in one term. Broker 3 runs all the time. It is outside the
// ISR both times, and has more records than the leader the second time. first restarts the leader, broker 2.
func secondComparison(t *testing.T, first, afterPowerCut func(w *World)) {
	w := New(Options{})
	defer w.Close()
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(2, 3))
	w.Settle()
	tp := partition("a", 0)
	produce(t, w, tp, 2)
	w.ProposeISR(tp, 2)
	first(w)
	w.CatchUp()
	produce(t, w, tp, 6)
	w.ProposeISR(tp, 2)
	w.PowerCut(2)
	w.Start(2)
	afterPowerCut(w)
	w.Settle()
	if leader := w.Leader(tp); leader != 3 {
		t.Errorf("broker %d leads with %d of 8 records", leader, len(w.nodes[2].logs[tp].records))
	}
	w.CatchUp()
	w.Final()
	verify(t, w)
}

func produce(t *testing.T, w *World, tp cluster.TopicPartition, records int) {
	t.Helper()
	for range records {
		if !w.Produce(tp) {
			t.Fatalf("a record of %s is not acknowledged: %s", tp, strings.Join(w.Failures(), "\n"))
		}
	}
}

func restartLeader(w *World) {
	w.CrashContainer(2)
	w.Start(2)
	w.Settle()
}

func TestALogThatWasReportedBeforeTheLastElectionIsReportedAgain(t *testing.T) {
	secondComparison(t, restartLeader, func(*World) {})
}

func TestAReportThatArrivesAfterTheElectionIsIgnored(t *testing.T) {
	var late controller.Event
	secondComparison(t, func(w *World) {
		w.CrashContainer(2)
		w.ExpireDead()
		w.Settle()
		w.Start(2)
		w.SettleUntil(func() bool {
			for _, ev := range w.Active().queue {
				if r, ok := ev.(controller.LeaderAndISRReply); ok && r.Request.Target.Broker == 3 && r.Partitions[0].Log != nil {
					late = r
				}
			}
			return false
		})
	}, func(w *World) {
		if late == nil || !w.RunUntil("SetPartitionStates a-0{leader=2") {
			t.Fatal("broker 3 has not reported its log, or broker 2 is not elected")
		}
		w.Active().enqueue(late)
	})
}
