package txn

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testsize"
)

var (
	seedsFlag = flag.Uint64("txn.seeds", testsize.Pick[uint64](20, 100), "how many random schedules to play")
	firstFlag = flag.Uint64("txn.first", 0, "the first seed")
)

// Three producers, two of them with the same id, work while messages arrive in random order and random faults happen.
func TestRandomSchedulesEndEveryTransactionOnce(t *testing.T) {
	t.Parallel()
	decided := 0
	for seed := *firstFlag; seed < *firstFlag+*seedsFlag; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := newWorld(t, seed, setups[seed%uint64(len(setups))], nil)
			for _, tid := range []string{"t0", "t1", "t0"} {
				w.addProducer(tid)
			}
			for range 5000 {
				w.act()
				w.check()
			}
			w.settle()
			decided += w.decided
		})
	}
	if uint64(decided) < 5**seedsFlag {
		t.Errorf("only %d transactions were decided: the schedules prove little", decided)
	}
}

// act takes one random action.
func (w *world) act() {
	switch n := w.rnd.IntN(100); {
	case n < 40:
		w.deliverAny()
	case n < 65:
		w.producers[w.rnd.IntN(len(w.producers))].act()
	case n < 85:
		w.replicate(false)
	case n < 95:
		w.advance(Time(w.rnd.IntN(40)))
	case n < 97:
		w.advance(Time(w.rnd.IntN(8000)))
	default:
		w.rarely()
	}
}

func (w *world) rarely() {
	switch w.rnd.IntN(12) {
	case 0, 1, 2:
		w.elect(w.hw + w.rnd.IntN(len(w.log)-w.hw+1))
	case 3, 4:
		w.terms[w.rnd.IntN(len(w.terms))].notice()
	case 5:
		w.recreateTopic(w.rnd.IntN(2) == 0, w.rnd.IntN(2) == 0)
	case 6:
		w.leader().step(Expire{})
	case 7:
		if t := w.leader(); t.loaded {
			w.epoch++
			t.epoch = w.epoch
			t.step(Reelected{cluster.LeaderEpoch(w.epoch)})
		}
	case 8:
		w.producers[w.rnd.IntN(len(w.producers))].die()
	case 9:
		if p := w.partition(written[w.rnd.IntN(len(written))]); p != nil {
			p.elect(p.hw + w.rnd.IntN(len(p.batches)-p.hw+1))
		}
	}
}

// notice notifies a replaced coordinator.
func (t *term) notice() {
	if t.over {
		t.end()
	}
}

// deliverAny delivers one message. Late ones wait for a long time.
func (w *world) deliverAny() {
	if len(w.messages) == 0 {
		return
	}
	if i := w.rnd.IntN(len(w.messages)); !w.messages[i].late || w.rnd.IntN(20) == 0 {
		w.deliver(i)
	}
}

func (w *world) deliver(i int) {
	m := w.messages[i]
	w.messages = slices.Delete(w.messages, i, i+1)
	m.deliver()
}

// settle lets everything end: producers stop, timeouts pass, and every message arrives.
func (w *world) settle() {
	w.note("the producers stop")
	w.settling = true
	for range 50 {
		for n := 0; len(w.messages) > 0; n++ {
			if w.deliver(0); n > 10_000 {
				w.fail("messages are repeated without a pause")
			}
		}
		w.replicate(true)
		w.advance(1000)
		w.check()
	}
	for _, t := range w.terms {
		t.notice()
	}
	for _, p := range w.partitions {
		if !w.isGone(p.Partition) {
			p.checkEnd()
		}
	}
	for id, e := range w.leader().core.entries {
		if e.isPrepared() || e.state == Ongoing || len(e.queue)+len(e.served) > 0 || e.writing {
			w.fail("%s is left in %v, writing %v, with %d requests", id, e.state, e.writing, len(e.queue)+len(e.served))
		}
	}
	next := New(w.leader().core.cfg)
	for _, r := range w.log {
		next.Step(w.now, LoadRecord(r))
	}
	for id, e := range next.entries {
		if e.isPrepared() {
			w.fail("%s is complete, but %v in the log", id, e.state)
		}
	}
	w.leader().end()
}
