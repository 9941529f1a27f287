package txn

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/testsize"
)

var pairsFlag = flag.Int("txn.pairs", testsize.Pick(20, 100), "pairs of faults for each setup; 0 for all")

// faultPlan selects faults by their position among all faults that could happen in a run.
type faultPlan struct {
	at       []int
	possible []fault
}

type fault struct{ who, does, when string }

func (f fault) String() string { return strings.TrimSpace(f.who + " " + f.does + " " + f.when) }

// happens reports whether a fault happens now. It is rare in a random schedule.
func (w *world) happens(who, does, when string) bool { return w.decide(400, fault{who, does, when}) }

// often is like happens, with a chance of one in n.
func (w *world) often(n int, who, does string) bool { return w.decide(n, fault{who, does, ""}) }

func (w *world) decide(n int, f fault) (happens bool) {
	switch {
	case w.settling:
	case w.plan == nil:
		happens = w.rnd.IntN(n) == 0
	default:
		happens = slices.Contains(w.plan.at, len(w.plan.possible))
		w.plan.possible = append(w.plan.possible, f)
	}
	if happens {
		w.note("FAULT: %v", f)
	}
	return happens
}

// play lets a producer commit, abort and commit transactions with records and offsets. Then it starts again while its
// id expires. play returns the faults that were possible.
func play(t *testing.T, s setup, at ...int) []fault {
	w := newWorld(t, 0, s, &faultPlan{at: at})
	p := w.addProducer("t0")
	w.runUntil(func() bool { return w.decided >= 3 && w.isIdle() })
	w.advance(expirationMs)
	w.replicate(true)
	w.advance(expirationMs)
	p.die()
	w.leader().step(Expire{})
	w.runUntil(func() bool { return p.phase == ready })
	w.settle()
	return w.plan.possible
}

func (w *world) isIdle() bool {
	return !slices.ContainsFunc(w.messages, isInTime) && w.hw == len(w.log) && w.leader().loaded &&
		!slices.ContainsFunc(w.partitions, func(p *dataPartition) bool { return p.hw < len(p.batches) || len(p.waiting) > 0 })
}

func isInTime(m message) bool { return !m.late }

// runUntil delivers messages in order. Late ones arrive just before the producer ends its next transaction.
func (w *world) runUntil(done func() bool) {
	for start := w.now; !done(); w.check() {
		p := w.producers[0]
		late := slices.IndexFunc(w.messages, func(m message) bool {
			return m.late && (m.decided < w.decided && p.phase == ends || w.now-m.sent > 20_000)
		})
		switch next := slices.IndexFunc(w.messages, isInTime); {
		case w.now-start > 200_000:
			w.fail("%v makes no progress", p)
		case late >= 0:
			w.deliver(late)
		case next >= 0:
			w.deliver(next)
		case !p.waits && (w.decided < 3 || p.phase != ready):
			if w.advance(p.backoff()); p.retries > 0 {
				w.replicate(true)
			}
			if p.act(); p.waits {
				w.disturb(p)
			}
		case !w.isIdle():
			w.replicate(true)
		default:
			w.advance(250)
			p.act()
		}
	}
}

// disturb offers the faults that can follow a request of a producer.
func (w *world) disturb(p *producer) {
	when := "after " + [...]string{begins: "InitProducerId", adds: "AddPartitionsToTxn", writes: "a write", ends: "EndTxn"}[p.phase]
	switch {
	case w.happens("producer", "dies", when):
		p.die()
	case w.happens("producer", "gets a second instance", when):
		w.addProducer(p.tid).act()
	case w.happens("producer", "exceeds its timeout", when):
		w.advance(30_000)
	case w.happens("controller", "creates a topic again", when):
		w.recreateTopic(false, false)
	case w.happens("controller", "creates a topic again and dies before it tells the coordinator", when):
		w.recreateTopic(true, false)
	case w.happens("controller", "creates a topic again and dies before it tells the leaders", when):
		w.recreateTopic(false, true)
	case w.happens("controller", "creates a topic again and dies before it tells any broker", when):
		w.recreateTopic(true, true)
	case w.happens("controller", "creates a topic again and moves the coordinator", when):
		w.recreateTopic(false, false)
		w.send(false, func() { w.elect(len(w.log)) })
	}
}

// Each fault happens at each possible moment, alone and followed by a second one.
func TestTransactionsSurviveAFaultAtEveryStep(t *testing.T) {
	for i, s := range setups {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			var pairs [][2]int
			singles, stride := len(play(t, s)), testsize.Pick(4, 1)
			for first := i % stride; first < singles && !t.Failed(); first += stride {
				for second := len(play(t, s, first)) - 1; second > first; second-- {
					pairs = append(pairs, [2]int{first, second})
				}
			}
			all := len(pairs)
			if *pairsFlag > 0 {
				rand.New(rand.NewPCG(*firstFlag, 0)).Shuffle(all, func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] })
				pairs = pairs[:min(*pairsFlag, all)]
			}
			for _, pair := range pairs {
				play(t, s, pair[:]...)
			}
			t.Logf("one in %d of %d faults, and %d of %d pairs", stride, singles, len(pairs), all)
		})
	}
}

// The test above proves nothing about a moment that its scenario does not reach.
func TestTheScenarioReachesEveryCrashPoint(t *testing.T) {
	possible := play(t, setups[0])
	for _, faults := range [][]string{
		{"coordinator dies after Append of Empty", "coordinator dies at Appended", "coordinator dies after Reply"},
		{"coordinator dies at ProducerIDTaken"},
		{"coordinator dies after Append of Ongoing", "coordinator dies with its last record after Append of Ongoing"},
		{"leader dies after it asked for verification", "leader dies before it appends a batch", "leader dies after it replicated a batch"},
		{"coordinator dies after Append of PrepareCommit", "coordinator dies after Append of PrepareAbort"},
		{"leader dies after it replicated a marker", "network loses the answer to a marker"},
		{"coordinator dies after SendMarker", "coordinator dies at MarkerDone", "coordinator dies after Append of CompleteCommit"},
		{"group coordinator dies after it appended a batch", "group coordinator dies after it appended a marker", "group coordinator dies after it applied a marker"},
		{"producer gets a second instance after a write"}, // the second fault of a pair interrupts the abort
		{"coordinator dies after Append of a tombstone", "coordinator dies with its last record at InitProducer"},
		{"coordinator dies while it loads", "coordinator dies at Loaded"},
		{"coordinator is deposed at End", "coordinator is deposed after SendMarker"},
		{"controller creates a topic again and dies before it tells the coordinator after a write", "controller creates a topic again and dies before it tells the leaders after EndTxn"},
		{"leader dies after it appended a marker", "leader dies with its last batch after it appended a marker"},
		{"producer dies after InitProducerId", "producer dies after AddPartitionsToTxn", "producer dies after a write", "producer dies after EndTxn"},
	} {
		for _, want := range faults {
			if !slices.ContainsFunc(possible, func(f fault) bool { return f.String() == want }) {
				t.Errorf("the scenario does not reach this fault: %s", want)
			}
		}
	}
}

// The leader of a deleted topic never gets the marker. It would take the records of the producer's next transaction as
// part of the last one, without a question to the coordinator.
func TestALeaderThatMissedADeletionGetsNoRecordsOfTheNextTransaction(t *testing.T) {
	for _, s := range setups {
		for _, fails := range []bool{false, true} {
			w := newWorld(t, 0, s, &faultPlan{})
			p := w.addProducer("t0")
			w.runUntil(func() bool { return w.decided == 1 && p.phase == ends })
			w.recreateTopic(false, true)
			w.runUntil(func() bool { return w.decided == 2 && w.isIdle() })
			if w.advance(completionDelayMs); fails {
				w.replicate(true)
				w.elect(len(w.log))
			}
			w.runUntil(func() bool { return w.decided > 2 || p.phase == writes && len(p.txn.acknowledged) > 0 })
			for len(w.messages) > 0 { // the leaders learn of the new topic
				w.deliver(0)
			}
			w.runUntil(func() bool { return w.decided > 2 })
			w.settle()
		}
	}
}
