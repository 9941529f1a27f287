package sim

import (
	"flag"
	"math/rand/v2"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testsize"
)

var recordSeeds = flag.Int("sim.record-seeds", testsize.Pick(15, 200), "how many random courses of losses TestNoAcknowledgedRecordIsLost plays")
var recordSeed = flag.Uint64("sim.record-seed", 0, "play this course of losses alone and print its trace")

// TestNoAcknowledgedRecordIsLost writes records while brokers die, start, stop in order, have power cuts, and lose
// segments or their disks, or get older copies of them. The metadata store is put back to an earlier state, the
// store has faults, and connections break. As long as one disk has all records, none may be missing at the end.
func TestNoAcknowledgedRecordIsLost(t *testing.T) {
	t.Parallel()
	playAllLosses(t, onlyLosses)
}

// The same happens while partitions move and leaders are elected by request, and single writes to the store fail.
func TestNoAcknowledgedRecordIsLostWhilePartitionsMove(t *testing.T) {
	t.Parallel()
	playAllLosses(t, withMoves)
}

// The same happens to two brokers while running followers leave the ISR. The third stays the controller, so that it
// compares the logs of a partition many times in one term.
func TestNoAcknowledgedRecordIsLostWhileFollowersLag(t *testing.T) {
	t.Parallel()
	playAllLosses(t, withLag)
}

// The same happens with moves and lag at once, while processes freeze and links are cut.
func TestNoAcknowledgedRecordIsLostWhileBrokersAreCutOff(t *testing.T) {
	t.Parallel()
	playAllLosses(t, withMoves|withLag|withCuts)
}

// The same happens with two replicas and min.insync.replicas=1, where one replica often acknowledges records alone.
func TestNoAcknowledgedRecordIsLostWithTwoReplicas(t *testing.T) {
	t.Parallel()
	playAllLosses(t, withTwoReplicas)
}

// lossMode selects the faults beside the losses.
type lossMode uint8

const (
	withMoves lossMode = 1 << iota
	withLag
	withCuts
	withTwoReplicas // and min.insync.replicas=1
	withMinimums

	onlyLosses lossMode = 0
)

func playAllLosses(t *testing.T, mode lossMode) {
	if *recordSeed != 0 {
		playLosses(t, *recordSeed, mode, func(line string) { t.Log(line) })
		return
	}
	acked, checked := 0, 0
	for seed := range uint64(*recordSeeds) {
		w := playLosses(t, seed+1, mode, nil)
		for _, log := range w.checks.acked {
			acked += len(log)
			checked++
		}
		if t.Failed() {
			return
		}
	}
	t.Logf("%d partitions with %d acknowledged records at their ends", checked, acked)
	if checked < *recordSeeds {
		t.Errorf("only %d partitions had acknowledged records that could be demanded", checked)
	}
}

func playLosses(t *testing.T, seed uint64, mode lossMode, trace func(string)) *World {
	w := New(Options{Seed: seed, MinISR: 2, NoEligible: seed%7 == 0 && mode&withMinimums == 0, OnZooKeeper: seed%5 == 0, Trace: trace})
	defer w.Close()
	victims := w.sorted
	if mode&withTwoReplicas != 0 {
		w.opts.MinISR = 1
	}
	if mode&withLag != 0 {
		w.opts.MinISR, victims = 1+int(seed%2), victims[1:]
	}
	w.StartAll()
	w.Settle()
	tps := []cluster.TopicPartition{partition("a", 0), partition("a", 1), partition("a", 2)}
	if mode&withTwoReplicas != 0 {
		w.CreateTopic("a", brokers(1, 2), brokers(2, 3), brokers(3, 1))
	} else {
		w.CreateTopic("a", brokers(1, 2, 3), brokers(2, 3, 1), brokers(3, 1, 2))
	}
	w.Settle()
	w.rng = rand.New(rand.NewPCG(seed, 7))
	if w.rng.IntN(2) == 0 {
		w.faults = faults{storeUnavailable: w.rng.IntN(4), storeLost: w.rng.IntN(4), replyLost: w.rng.IntN(8), zombie: w.rng.IntN(40), breaks: w.rng.IntN(10)}
	}
	if mode&withMoves != 0 {
		w.faults.itemFails, w.names = w.rng.IntN(4), []string{"a"}
	}
	for range 400 {
		if len(w.failures) > 0 {
			break
		}
		if mode&withMoves != 0 {
			w.backup = nil // a backup has no assignments
			w.moveSomething()
		}
		if mode&withLag != 0 {
			w.lagSomewhere(tps)
		}
		if mode&withMinimums != 0 {
			w.changeMinimum()
		}
		if mode&withCuts != 0 {
			w.cutSomebodyOff()
		}
		w.loseSomething(victims[w.rng.IntN(len(victims))])
		if w.rng.IntN(3) == 0 {
			w.Produce(tps[w.rng.IntN(len(tps))])
		}
	}
	if seed%3 != 0 { // otherwise all brokers start in the middle of things
		w.CheckLeadersWithoutTheDead()
	}
	clear(w.cutLinks)
	for range 2 { // a broker may be about to stop
		w.Calm()
		w.SettleFor(settleMs)
	}
	w.CatchUp()
	if len(w.failures) == 0 {
		w.Final()
	}
	for _, f := range w.Failures() {
		t.Errorf("seed %d, repeat with -sim.record-seed=%d: %s", seed, seed, f)
	}
	return w
}

// moveSomething sometimes requests a reassignment, its cancellation or a preferred election.
func (w *World) moveSomething() {
	switch to, k := w.Active(), w.rng.IntN(100); {
	case to == nil:
	case k < 3:
		w.ask(to, w.nextToken(), controller.AlterPartitionReassignments{Partitions: w.randomReassignment()})
	case k < 4:
		w.ask(to, w.nextToken(), controller.ElectLeaders{Type: controller.PreferredElection, Partitions: w.randomPartitions()})
	case k < 7:
		w.growISRs()
	}
}

// lagSomewhere sometimes makes a leader remove all followers from the ISR, or lets them catch up.
func (w *World) lagSomewhere(tps []cluster.TopicPartition) {
	switch tp, k := tps[w.rng.IntN(len(tps))], w.rng.IntN(100); {
	case w.Active() == nil:
	case k < 8:
		if leader := w.servingLeader(tp); leader != nil {
			w.propose(leader, w.Active(), tp, brokers(leader.id))
		}
	case k < 12:
		w.SettleFor(settleMs)
		w.Replicate()
	case k < 16:
		w.growISRs()
	}
}

// cutSomebodyOff sometimes freezes, continues or suspects a broker, or cuts or repairs a link.
func (w *World) cutSomebodyOff() {
	n, other := w.sorted[w.rng.IntN(len(w.sorted))], w.sorted[w.rng.IntN(len(w.sorted))]
	switch k := w.rng.IntN(200); {
	case k < 2 && n.up && n.session != 0 && !n.frozen:
		w.Pause(n.id)
	case k < 12 && n.up && n.paused:
		w.Resume(n.id)
	case k < 22 && n.up && n.frozen && !n.paused:
		w.NoticeExpiry(n.id)
	case k == 22 && n != other:
		w.CutLink(n.id, other.id)
	case k > 22 && k < 30:
		w.disturbBySuspicion(n)
	case k > 195:
		clear(w.cutLinks)
	}
}

// loseSomething makes one change to a broker or the cluster, or none.
func (w *World) loseSomething(n *Node) {
	p := w.progress()
	switch k := w.rng.IntN(100); {
	case k < 3 && n.up:
		w.Kill(n.id)
	case k < 4 && n.up && n.session != 0:
		n.expire()
	case k < 5 && n.up:
		n.enqueue(controller.Shutdown{})
	case k < 6 && w.rng.IntN(4) == 0:
		w.PowerCut(n.id)
	case k < 7:
		w.SettleFor(settleMs)
		if w.Active() != nil {
			w.growISRs()
		}
	case k < 8 && !n.up && w.rng.IntN(3) == 0:
		w.LoseDisk(n.id)
	case k < 8 && !n.up && w.rng.IntN(2) == 0:
		w.LoseSegments(n.id)
	case k < 9:
		if n.up {
			n.backup = w.CopyDisk(n.id)
		} else if n.backup != nil {
			w.RestoreDisk(n.id, n.backup)
		}
	case k < 10 && w.rng.IntN(3) == 0:
		if w.backup == nil || w.rng.IntN(2) == 0 {
			w.backup = w.CopyStore()
		} else {
			w.PutStoreBack(w.backup)
		}
	case k < 11 && w.rng.IntN(3) == 0 && w.Active() != nil:
		w.Active().enqueue(controller.BrokerBehind{Broker: n.id})
	case k < 14 && !n.up:
		w.Start(n.id)
	case k < 16 && len(w.deadSessions) > 0:
		w.expireDead(w.rng.IntN(len(w.deadSessions)))
	case k == 98 && n.up:
		if w.CrashContainer(n.id); w.rng.IntN(4) == 0 {
			w.RollBack(n.id)
		}
	case k == 99 && n.up && w.rng.IntN(3) == 0:
		w.Kill(n.id)
		w.RollBack(n.id)
	case len(p) > 0:
		p[w.rng.IntN(len(p))]()
	default:
		w.fireNextTimer()
	}
}

// TestTheLogsDecideTheLeaderAfterTheStoreWasRestored: replicas 2 and 3 have records that replica 1 lacks, but in the
// backup replica 1 is the leader and in sync.
func TestTheLogsDecideTheLeaderAfterTheStoreWasRestored(t *testing.T) {
	for _, stopped := range []bool{true, false} {
		w := New(Options{MinISR: 2})
		w.StartAll()
		w.Settle()
		w.CreateTopic("a", brokers(1, 2, 3))
		w.Settle()
		tp := partition("a", 0)
		for !w.Produce(tp) {
			w.Settle()
		}
		backup := w.CopyStore()
		w.stopInOrder(1) // so it has no doubt about its log, and would lead
		w.ExpireDead()
		w.Settle()
		for range 2 {
			if !w.Produce(tp) {
				t.Fatal("two replicas of three accept no records")
			}
		}
		acked := len(w.checks.acked[stray{tp: tp, id: w.store.topics["a"].id}])
		if stopped {
			w.Kill(2)
			w.Kill(3)
			w.ExpireDead()
		}
		w.PutStoreBack(backup)
		w.Start(1)
		w.SettleFor(20_000)
		w.StartAll()
		w.SettleFor(20_000)
		w.CatchUp()
		w.Final()
		for _, f := range w.Failures() {
			t.Errorf("all stopped %v: %s", stopped, f)
		}
		state := w.store.topics["a"].states[0]
		if n := w.nodes[state.Leader]; state.Restored || n == nil || len(n.logs[tp].records) < acked || acked < 3 {
			t.Errorf("all stopped %v: {%s}, %d records were acknowledged", stopped, state, acked)
		}
		w.Close()
	}
}

// The controller gave up after five minutes, and the complete replica truncated its log when it returned.
func TestAReplicaAfterAPowerCutWaitsForTheOthersWithoutALimit(t *testing.T) {
	w := New(Options{MinISR: 2})
	defer w.Close()
	w.StartAll()
	w.Settle()
	w.CreateTopic("a", brokers(1, 2))
	w.Settle()
	tp := partition("a", 0)
	for range 4 {
		if !w.Produce(tp) {
			t.Fatal("the partition accepts no records")
		}
	}
	w.Kill(2)
	w.ExpireDead()
	w.Settle()
	w.PowerCut(1)
	w.ExpireDead()
	w.Start(1)
	w.SettleFor(3_600_000)
	if leader := w.Leader(tp); leader != cluster.NoBroker {
		t.Fatalf("broker %d leads while the complete replica is away", leader)
	}
	w.Start(2)
	w.SettleFor(settleMs)
	if leader := w.Leader(tp); leader != 2 {
		t.Errorf("broker %d leads, want 2", leader)
	}
}

// While a partition waits for a replica, its ISR proves nothing. Any election by the ISR made replica 1 the leader, and
// replica 3 truncated its log when it returned.
func TestOnlyTheLogsEndTheWaitForAMoreCompleteReplica(t *testing.T) {
	tp := partition("a", 0)
	ask := func(r controller.Request) func(*World) {
		return func(w *World) { w.Request(1, func(cluster.BrokerEpoch) controller.Request { return r }) }
	}
	reassign := func(to ...cluster.BrokerID) func(*World) {
		return ask(controller.AlterPartitionReassignments{Partitions: []controller.PartitionReassignment{{TopicPartition: tp, Target: to}}})
	}
	for name, meanwhile := range map[string]func(*World){
		"the balance of leaders":      (*World).BalanceLeaders,
		"a preferred election":        ask(controller.ElectLeaders{Type: controller.PreferredElection, Partitions: []cluster.TopicPartition{tp}}),
		"another order of replicas":   reassign(2, 1, 3),
		"the removal of that replica": reassign(1, 2),
		"the removal of the others":   reassign(3),
	} {
		t.Run(name, func(t *testing.T) {
			w := New(Options{AutoRebalance: name == "the balance of leaders"})
			defer w.Close()
			w.StartAll()
			w.Settle()
			w.CreateTopic("a", brokers(1, 2, 3))
			w.Settle()
			backup := w.CopyStore()
			for _, id := range brokers(1, 2, 3) {
				if !w.Produce(tp) {
					t.Fatal("the partition accepts no records")
				}
				w.Kill(id)
				w.ExpireDead()
				w.SettleFor(1000)
			}
			w.PutStoreBack(backup)
			w.Start(1)
			w.Start(2)
			w.SettleFor(1000)
			meanwhile(w)
			w.SettleFor(20_000)
			if leader := w.Leader(tp); leader != cluster.NoBroker {
				t.Errorf("broker %d leads while the complete replica is away", leader)
			}
			w.Start(3)
			w.SettleFor(settleMs)
			w.CatchUp()
			w.Final()
			for _, f := range w.Failures() {
				t.Error(f)
			}
		})
	}
}

// stopInOrder ends a broker's process with closed logs, but without a controlled shutdown. So it stays in its ISRs.
func (w *World) stopInOrder(id cluster.BrokerID) {
	w.Kill(id)
	w.nodes[id].closed = true
}
