package members

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"klamm/internal/testkit/simtime"
)

const rounds = 8

// TestSeed changes the members at random, with faults between the steps of each change.
func TestSeed(t *testing.T) {
	r := rand.New(rand.NewPCG(*seedFlag, 0))
	s := setup{members: []int{1, 1, 3, 3, 5}[r.IntN(5)], replaces: r.IntN(2) == 0}
	s.brokers = max(s.members, 3+r.IntN(3))
	simulate(t, s, func(w *world) {
		for range rounds {
			possible := slices.DeleteFunc(slices.Clone(operations), func(o operation) bool {
				return len(w.members()) < o.members || len(w.clients()) < o.clients
			})
			var drawn []fault
			for range oneOf([]int{0, 1, 1, 2, 3, 4}) {
				drawn = append(drawn, oneOf(faults))
			}
			w.round(oneOf(possible), func() int { return rand.N(100) >> rand.N(3) }, drawn...)
		}
	})
}

// round runs an operation beside faults that strike after some of its steps, and checks the cluster afterwards.
func (w *world) round(o operation, steps func() int, drawn ...fault) {
	leader, began := w.leader(), time.Now()
	w.note("operation: %s; members %v, leader %v", o.name, w.members(), leader)
	w.operations++
	w.faults += len(drawn)
	w.isStrict = len(drawn) == 0 || len(drawn) == 1 && drawn[0].isElection
	var all sync.WaitGroup
	for _, f := range drawn {
		all.Go(func() {
			simtime.Enter(f.name, terminal{w: w})
			active := w.awaitSteps(steps())
			if f.isElection {
				f.run(leader)
			} else {
				f.run(cmp.Or(oneOf([]*machine{active, active, leader, nil}), oneOf(w.machines)))
			}
		})
	}
	o.run(w)
	all.Wait()
	w.guideAbsentBrokers(began)
	w.check()
}
