package streams

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/grouprig"
	"klamm/internal/testkit/testsize"
)

var seedsFlag = flag.Int("streams.seeds", 0, "the number of seeds of the simulator")

// TestSimulatedGroupsKeepThePromises runs a group with the threads of three processes. One seed orders everything.
// Requests and answers are lost, late and repeated, appends fail, the coordinator moves with or without the end of its
// log, offsets are reset, topics are deleted and restored, and threads come and go.
func TestSimulatedGroupsKeepThePromises(t *testing.T) {
	seeds := *seedsFlag
	if seeds == 0 {
		seeds = testsize.Pick(40, 200)
	}
	var seen counts
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := newWorld(t, seed, &seen)
			for range 1500 {
				w.act()
				w.checkOwners()
			}
			w.calmDown()
		})
	}
	t.Logf("%+v", seen)
	if seen.assignments > 1000 && min(seen.promotions, seen.fenced, seen.comparedLoads, seen.waits, seen.resets) == 0 {
		t.Error("the schedules miss a case")
	}
}

// counts has the numbers of the events that the schedules have caused.
type counts struct{ assignments, promotions, fenced, comparedLoads, waits, resets int }

type world struct {
	*rig
	log     *grouprig.Log
	rnd     *rand.Rand
	faults  bool
	seen    *counts
	threads []*thread
	ids     int
	trash   map[string]group.Topic
	network []func() // delivers a request or an answer
}

func newWorld(t *testing.T, seed uint64, seen *counts) *world {
	w := &world{rig: newRig(t), rnd: rand.New(rand.NewPCG(seed, 3)), faults: true, seen: seen, trash: map[string]group.Topic{}}
	w.settings.Standbys, w.settings.AssignmentIntervalMs = int(seed%3), int64(seed%4*300)
	w.settings.InitialDelayMs = int64(seed % 2 * 1000)
	w.log = grouprig.NewLog(w.Rig, w.rnd, w.chance)
	w.View = w.View.With("t", 1+w.rnd.Int32N(4)).With("u", 1+w.rnd.Int32N(5))
	for i := range 2 + int(seed%5) {
		w.threads = append(w.threads, w.newThread(i))
	}
	w.Load(nil)
	return w
}

func (w *world) chance(oneIn int) bool { return w.faults && w.rnd.IntN(oneIn) == 0 }

func (w *world) act() {
	i := w.rnd.IntN(len(w.threads))
	switch n := w.rnd.IntN(100); {
	case n < 30:
		w.threads[i].poll()
	case n < 65:
		w.deliver()
	case n < 88:
		w.log.Acknowledge()
	case n < 98:
		w.Advance(group.Time(w.rnd.IntN(400)))
	default:
		w.rarely(i)
	}
}

func (w *world) rarely(i int) {
	switch c := w.threads[i]; w.rnd.IntN(13) {
	case 0, 1:
		w.moveCoordinator()
	case 2, 3, 4:
		c.stop(w.rnd.IntN(3) > 0)
		w.threads[i] = w.newThread(i)
	case 5:
		c.frozenUntil = w.Now + group.Time(w.rnd.IntN(2*sessionMs))
	case 6:
		name := []string{"t", "u", "r", "log"}[w.rnd.IntN(4)]
		if _, exists := w.View.ByName(name); exists {
			w.trash[name] = w.deleteTopic(name)
		}
	case 7, 8:
		w.restore()
	case 9:
		w.Advance(group.Time(w.rnd.IntN(sessionMs)))
	case 10:
		w.settings.Standbys = w.rnd.IntN(3)
	case 11:
		if t, exists := w.View.ByName("t"); exists {
			w.View = w.View.With("t", t.Partitions+1)
		}
	case 12:
		w.seen.resets++
		e := commitFor(Task{"1", 0})
		e.Generation, e.Live = -1, true
		w.Ask(e, func(any) {})
	}
}

func (w *world) restore() {
	for _, name := range sortedKeys(w.trash) {
		w.View = w.View.Restored(w.trash[name])
	}
	clear(w.trash)
}

// send passes a heartbeat through the network. done gets the answer, or nil if the thread gives up.
func (w *world) send(e Heartbeat, done func(*HeartbeatResult)) {
	ask := func(then func(*HeartbeatResult)) {
		w.Ask(e, func(v any) {
			r := v.(HeartbeatResult)
			w.network = append(w.network, func() { w.runErrand(r.Errand); then(&r) })
		})
	}
	giveUp := func() { done(nil) }
	switch {
	case w.chance(40):
		w.network = append(w.network, giveUp)
	case w.chance(20): // the answer is lost, or the request arrives after the thread has given up
		w.network = append(w.network, func() { ask(func(*HeartbeatResult) {}) }, giveUp)
	default:
		w.network = append(w.network, func() { ask(done) })
	}
}

func (w *world) runErrand(errand *Errand) {
	if errand == nil {
		return
	}
	report := Report{Group: "g", Errand: errand}
	for _, t := range errand.Create {
		if _, exists := w.View.ByName(t.Name); !exists {
			w.View = w.View.With(t.Name, t.Partitions)
			delete(w.trash, t.Name)
		}
	}
	for _, t := range errand.LookFor {
		if _, found := w.trash[t.Name]; found {
			report.InTrash = append(report.InTrash, t.Name)
			w.seen.waits++
		}
	}
	w.Ask(report, func(any) {})
}

func (w *world) deliver() {
	if len(w.network) > 0 {
		i := w.rnd.IntN(len(w.network))
		f := w.network[i]
		w.network = slices.Delete(w.network, i, i+1)
		f()
	}
}

// moveCoordinator also checks that a load yields the group as it was, if all of it was stored.
func (w *world) moveCoordinator() {
	for wait := w.rnd.IntN(2) == 0; wait && w.log.IsBusy(); {
		w.log.Acknowledge()
	}
	isStored, before := !w.log.IsBusy() && w.kind.Stalled("g") == cluster.None, w.storedState()
	w.log.Move()
	if !isStored || before == "" {
		return
	}
	w.seen.comparedLoads++
	if after := w.storedState(); after != before {
		w.t.Fatalf("the load has changed\n%s to\n%s", before, after)
	}
}

// storedState returns "" for a group without members, which a load may forget.
func (w *world) storedState() (state string) {
	g := w.kind.find("g")
	if g == nil || len(g.Members) == 0 {
		return ""
	}
	for _, m := range g.Sorted() {
		profile := m.profile
		profile.endpoint = nil // it would be printed as an address
		state += fmt.Sprintln(m.id, profile, m.endpoint, m.target, m.progress)
	}
	return state + fmt.Sprintln(g.epoch, g.basis, g.assignmentEpoch, g.state(), g.topology.Topology)
}

func commitFor(t Task) group.Commit {
	tp := cluster.TopicPartition{Topic: map[string]string{"0": "t", "1": "u"}[t.Subtopology], Partition: t.Partition}
	return group.Commit{Group: "g", Offsets: []group.CommitOffset{{TopicPartition: tp, CommitTimestamp: -1, ExpireTimestamp: -1}}}
}

// checkOwners checks that no task is active in two members that may commit, and that none is in two members of a
// process. A thread that the coordinator has left behind is no member, and ends with its next heartbeat.
func (w *world) checkOwners() {
	g := w.kind.find("g")
	if g == nil {
		return
	}
	committers, users := map[Task]*thread{}, map[directory]*thread{}
	for _, c := range w.threads {
		m := g.Members[c.id]
		for _, h := range c.owned {
			e := commitFor(h.Task)
			e.MemberID, e.Generation = c.id, c.epoch
			if h.role == Active && g.CheckCommit(&e) == cluster.None {
				if other := committers[h.Task]; other != nil {
					w.t.Fatalf("%s and %s both run %v and may commit", other.id, c.id, h.Task)
				}
				committers[h.Task] = c
			}
			if at := (directory{c.process, h.Task}); m != nil && m.epoch == c.epoch {
				if other := users[at]; other != nil {
					w.t.Fatalf("%s and %s both have %v in process %s", other.id, c.id, h.Task, c.process)
				}
				users[at] = c
			}
		}
	}
}

// calmDown ends the faults, and gives the group time for the sessions of dead members. It must then be stable, complete
// and balanced, as its threads see it.
func (w *world) calmDown() {
	w.faults = false
	w.restore()
	for range 4*sessionMs/intervalMs + 15 {
		for _, c := range w.threads {
			c.poll()
			for len(w.network) > 0 || w.log.IsBusy() {
				w.deliver()
				w.log.Acknowledge()
			}
			w.checkOwners()
		}
		w.Advance(intervalMs)
	}
	d := w.kind.describe("g")
	if d.State != group.Stable || len(d.Members) != len(w.threads) {
		w.t.Fatalf("%d threads, and the group is %+v", len(w.threads), d)
	}
	var loads []int
	var total [roles]int
	processes := map[string]bool{}
	for _, c := range w.threads {
		before := total[Active]
		for _, h := range c.owned {
			total[h.role]++
		}
		loads, processes[c.process] = append(loads, total[Active]-before), true
	}
	t, _ := w.View.ByName("t")
	u, _ := w.View.ByName("u")
	want := [roles]int{int(t.Partitions + u.Partitions), int(u.Partitions) * min(w.settings.Standbys, len(processes)-1)}
	if total != want || slices.Max(loads) > slices.Min(loads)+1 {
		w.t.Fatalf("the threads have %v tasks, want %v, and run %v: %+v", total, want, loads, d)
	}
	w.Load(nil)
}

// thread is a model of Java's client. It takes tasks at once, and gives them up with a later poll. It tells its tasks
// only after a change or an error.
type thread struct {
	w           *world
	id, process string
	instance    *string
	epoch       int32
	owned, told []held
	mustTell    bool
	isAsking    bool
	frozenUntil group.Time
}

func (w *world) newThread(i int) *thread {
	w.ids++
	c := &thread{w: w, id: fmt.Sprint("m", w.ids), process: fmt.Sprint("p", w.rnd.IntN(3))}
	if i%3 == 1 {
		c.instance = new(fmt.Sprint("i", i))
	}
	return c
}

func (c *thread) poll() {
	if c.isAsking || c.w.Now < c.frozenUntil {
		return
	}
	if !sameTasks(c.owned, c.told) && !c.w.chance(3) {
		c.owned, c.mustTell = c.told, true
	}
	e := Heartbeat{Group: "g", MemberID: c.id, Epoch: c.epoch, InstanceID: c.instance, RebalanceTimeoutMs: -1}
	if c.epoch == epochs.Join {
		e.RebalanceTimeoutMs, e.Topology, e.Process = rebalanceMs, joinOfTwo(), &c.process
		e.Endpoint = &Endpoint{c.process, 80}
	}
	if c.mustTell || c.epoch == epochs.Join {
		e.Owned = reported(assignmentOf(c.owned))
	}
	c.isAsking, c.mustTell = true, false
	c.w.send(e, c.take)
}

func (c *thread) take(r *HeartbeatResult) {
	c.isAsking = false
	switch {
	case r == nil:
		c.mustTell = true
	case r.Err.Code == cluster.FencedMemberEpoch, r.Err.Code == cluster.UnknownMemberID, r.Err.Code == cluster.GroupIDNotFound:
		c.w.seen.fenced++
		c.epoch, c.owned, c.told = epochs.Join, nil, nil
	case r.Err.Code == cluster.FencedInstanceID: // it is restarted
		c.epoch, c.owned, c.told = epochs.Join, nil, nil
	case r.Err.Code == cluster.InvalidRequest, r.Err.Code == cluster.StreamsInvalidTopology:
		c.w.t.Fatalf("%s ends with %v", c.id, r.Err)
	case r.Err.Failed():
		c.mustTell = true
	case r.Assignment == nil:
		c.epoch = r.Epoch
	default:
		c.w.seen.assignments++
		lists := reported(*r.Assignment)
		c.epoch, c.told = r.Epoch, lists.list()
		for _, h := range c.told {
			if was, found := findHeld(c.owned, h.Task); found && was.role == Standby && h.role == Active {
				c.w.seen.promotions++
			}
		}
		if !slices.ContainsFunc(c.owned, c.mustGiveUp) {
			c.mustTell = c.mustTell || !sameTasks(c.owned, c.told)
			c.owned = c.told
		}
	}
}

func (c *thread) mustGiveUp(h held) bool {
	now, found := findHeld(c.told, h.Task)
	return !found || h.role == Active && now.role != Active
}

// stop ends the thread, which may say so.
func (c *thread) stop(leaves bool) {
	c.owned = nil
	e := Heartbeat{Group: "g", MemberID: c.id, Epoch: epochs.Leave, InstanceID: c.instance}
	if c.instance != nil {
		e.Epoch = epochs.Pause
	}
	if leaves {
		c.w.send(e, func(*HeartbeatResult) {})
	}
}
