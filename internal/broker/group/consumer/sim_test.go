package consumer

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/grouprig"
	"klamm/internal/testkit/testsize"
)

var seedsFlag = flag.Int("consumer.seeds", 0, "the number of seeds of the simulator")

// TestSimulatedGroupsKeepThePromises runs a group with clients of both protocols, a log, topics and a clock. One seed
// orders everything. Requests and answers are lost, late and repeated, appends fail, the coordinator moves with or
// without the end of its log, the log is compacted, offsets are reset, and topics and clients come and go.
// sim_checks_test.go has the
// promises.
func TestSimulatedGroupsKeepThePromises(t *testing.T) {
	seeds := *seedsFlag
	if seeds == 0 {
		seeds = testsize.Pick(40, 100)
	}
	var seen counts
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := newWorld(t, seed, &seen)
			for range 1500 {
				w.act()
				w.checkOneCommitter()
			}
			w.calmDown()
		})
	}
	if t.Logf("%+v", seen); seen.commits > 1000 && min(seen.upgrades, seen.downgrades, seen.comparedLoads,
		seen.fencedCommits, seen.resets, seen.withholds, seen.discardedCommits) == 0 {
		t.Error("the schedules miss a case")
	}
}

// counts has the numbers of the events that the schedules have caused.
type counts struct {
	commits, fencedCommits, upgrades, downgrades, comparedLoads int
	resets, withholds, discardedCommits                         int
}

const simGroup = "g"

// hiddenTopic matches the pattern of the clients, but some of them may not describe it.
const hiddenTopic = "p-hidden"

var simTopics = []string{"a", "b", "p-open", hiddenTopic}

type world struct {
	*rig
	checks
	log     *grouprig.Log
	rnd     *rand.Rand
	faults  bool
	mixed   bool // some clients are classic
	clients []*client
	ids     int
	// withheld is the topic whose restore waits for the members, or "".
	withheld string
	network  []func() // delivers a request or an answer

}

func newWorld(t *testing.T, seed uint64, seen *counts) *world {
	w := &world{rnd: rand.New(rand.NewPCG(seed, 2)), faults: true, mixed: seed%2 == 1, checks: newChecks(seen)}
	cfg := testConfig()
	cfg.Downgrade = seed%8 != 7
	cfg.Settings = func(string) Settings { return Settings{sessionMs, intervalMs, int64(seed % 3 * 400)} }
	w.rig = newRig(t, cfg)
	w.log = grouprig.NewLog(w.Rig, w.rnd, w.chance)
	w.log.OnReplicated = w.noteStored
	for _, name := range simTopics[:3] {
		w.View = w.View.With(name, 1+w.rnd.Int32N(5))
	}
	for i := range 2 + int(seed%5) {
		w.clients = append(w.clients, w.newClient(i))
	}
	w.Load(nil)
	return w
}

func (w *world) chance(oneIn int) bool { return w.faults && w.rnd.IntN(oneIn) == 0 }

func (w *world) act() {
	i := w.rnd.IntN(len(w.clients))
	switch n := w.rnd.IntN(100); {
	case n < 30:
		w.clients[i].poll()
	case n < 60:
		w.deliver()
	case n < 78:
		w.log.Acknowledge()
	case n < 88:
		w.clients[i].commit()
	case n < 97:
		w.Advance(group.Time(w.rnd.IntN(400)))
		w.withhold(w.withheld)
	default:
		w.rarely(i)
	}
}

func (w *world) rarely(i int) {
	switch c := w.clients[i]; w.rnd.IntN(14) {
	case 0, 1:
		w.moveCoordinator()
	case 2, 3, 4:
		c.stop(w.rnd.IntN(3) > 0)
		w.clients[i] = w.newClient(i)
	case 5:
		c.frozenUntil = w.Now + group.Time(w.rnd.IntN(2*sessionMs))
	case 6:
		c.subscribe()
	case 7, 8:
		w.changeTopic(simTopics[w.rnd.IntN(len(simTopics))])
	case 9:
		w.Step(group.ExpireOffsets{})
	case 10:
		w.Advance(group.Time(w.rnd.IntN(sessionMs)))
	case 11:
		w.Ask(group.Leave{Group: simGroup, Members: []group.MemberIdentity{{MemberID: c.id}}}, func(any) {}) // by an operator
	case 12:
		w.resetLive(simTopics[w.rnd.IntN(len(simTopics))])
	case 13:
		w.withhold(simTopics[w.rnd.IntN(len(simTopics))])
	}
}

func (w *world) changeTopic(name string) {
	t, exists := w.View.ByName(name)
	if !exists || t.Partitions < 8 && w.rnd.IntN(2) == 0 {
		w.View = w.View.With(name, t.Partitions+1+w.rnd.Int32N(3))
		return
	}
	w.View = w.View.With(name, 0)
	e := group.PartitionsDeleted{TopicIDs: map[string]cluster.TopicID{name: t.ID}}
	for p := range t.Partitions {
		e.Partitions = append(e.Partitions, cluster.TopicPartition{Topic: name, Partition: p})
	}
	w.Step(e)
}

// send passes a request of a client through the network. done gets the answer, or nil if the client gives up.
func (w *world) send(r group.Request, done func(any)) {
	answer := func(v any) {
		w.checkStored(v)
		if w.chance(25) {
			v = nil
		}
		w.network = append(w.network, func() { done(v) })
	}
	_, canRepeat := r.(Heartbeat)
	switch {
	case w.chance(40):
		w.network = append(w.network, func() { done(nil) })
	case canRepeat && w.chance(40): // it arrives after the client has given up
		w.network = append(w.network, func() { w.Ask(r, w.checkStored) }, func() { done(nil) })
	default:
		w.network = append(w.network, func() { w.Ask(r, answer) })
	}
}

func (w *world) deliver() {
	if len(w.network) > 0 {
		i := w.rnd.IntN(len(w.network))
		f := w.network[i]
		w.network = slices.Delete(w.network, i, i+1)
		f()
	}
}

func (w *world) moveCoordinator() {
	if w.rnd.IntN(2) == 0 {
		for w.log.IsBusy() {
			w.log.Acknowledge()
		}
	}
	compare := w.beforeLoad()
	w.log.Move()
	compare()
}

// calmDown ends the faults, and gives the group time for the sessions of dead members. After that, a change of a topic
// must take only a few heartbeats.
func (w *world) calmDown() {
	w.faults = false
	for _, c := range w.clients {
		c.frozenUntil = 0
	}
	w.beat(2*sessionMs/intervalMs + 15)
	w.checkSettled()
	w.beat(60_000/intervalMs + 1) // the time for work in flight
	w.checkResetsFollowed()
	w.changeTopic(simTopics[w.rnd.IntN(len(simTopics))])
	w.beat(12)
	w.checkSettled()
	w.checkOffsets()
	w.Load(nil)
}

// beat lets each client send a request in each interval.
func (w *world) beat(intervals int) {
	for range intervals {
		for _, c := range w.clients {
			c.poll()
			for len(w.network) > 0 || w.log.IsBusy() {
				w.deliver()
				w.log.Acknowledge()
			}
			w.checkOneCommitter()
		}
		w.Advance(intervalMs)
	}
}
