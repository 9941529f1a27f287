package sim

import (
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testsize"
	"klamm/internal/testkit/upset"
)

var upsetSeeds = flag.Int("sim.upset-seeds", testsize.Pick(60, 1000), "how many random courses TestTopicsSurviveUpsetsInAnyOrder plays")
var upsetSeed = flag.Uint64("sim.upset-seed", 0, "play this course of upsets alone and print its trace")

// course is a random sequence of upsets in one world.
type course struct {
	*World
	replicas int // of new partitions
}

var upsets = map[upset.Kind]func(course) bool{
	upset.Create: func(c course) bool { return c.CreateTopic(c.anyName(), c.someReplicas(), c.someReplicas()) },
	upset.Delete: func(c course) bool { return c.DeleteTopic(c.anyName()) },
	upset.Restore: func(c course) bool {
		t, ok := c.anyDeleted()
		return ok && c.RestoreTopic(t.ID, t.Name)
	},
	upset.RestoreAs: func(c course) bool {
		t, ok := c.anyDeleted()
		return ok && c.RestoreTopic(t.ID, c.anyName())
	},
	upset.Swap: func(c course) bool {
		t, ok := c.anyDeleted()
		if ok = ok && c.DeleteTopic(t.Name); ok {
			c.SettleFor(2000)
		}
		return ok && c.RestoreTopic(t.ID, t.Name)
	},
	upset.Purge: func(c course) bool {
		t, ok := c.anyDeleted()
		if ok {
			c.Purge(t.ID)
		}
		return ok
	},
	upset.Move: func(c course) bool { return c.move(c.randomPartitions()[0], c.someReplicas()) },
	upset.AddPartitions: func(c course) bool {
		name := c.anyName()
		t := c.store.topics[name]
		if t == nil || len(t.partitions) > 2 {
			return false
		}
		c.AddPartition(name, c.someReplicas())
		return true
	},
	upset.LoseDisk: func(c course) bool {
		if n := c.stopOne(); c.rng.IntN(2) == 0 {
			c.LoseDisk(n.id)
		} else {
			c.PowerCut(n.id)
		}
		return true
	},
	upset.Kill:   func(c course) bool { return c.stopOne() != nil },
	upset.Backup: func(c course) bool { c.backup = c.CopyStore(); return true },
	upset.RestoreBackup: func(c course) bool {
		if c.backup != nil {
			c.PutStoreBack(c.backup)
		}
		return c.backup != nil
	},
	upset.Forget: course.forget,
}

func (c course) anyName() string { return c.names[c.rng.IntN(len(c.names))] }

func (c course) anyDeleted() (t controller.DeletedTopic, ok bool) {
	if all := c.inTrash(); len(all) > 0 {
		return all[c.rng.IntN(len(all))], true
	}
	return t, false
}

func (c course) someReplicas() (ids []cluster.BrokerID) {
	for _, i := range c.rng.Perm(len(c.sorted))[:c.replicas] {
		ids = append(ids, c.sorted[i].id)
	}
	return ids
}

// stopOne returns a random broker, which is down afterwards.
func (c course) stopOne() *Node {
	n := c.sorted[c.rng.IntN(len(c.sorted))]
	if n.up {
		c.Kill(n.id)
	}
	return n
}

func (c course) move(tp cluster.TopicPartition, to []cluster.BrokerID) bool {
	active := c.Active()
	if active != nil {
		c.ask(active, c.nextToken(), controller.AlterPartitionReassignments{Partitions: []controller.PartitionReassignment{{TopicPartition: tp, Target: to}}})
	}
	return active != nil
}

// forget does what `klamm broker forget` does. A new machine may get the broker's id later.
func (c course) forget() bool {
	gone := c.stopOne().id
	c.LoseDisk(gone)
	c.ExpireDead()
	c.ForgetInTrash(gone)
	c.store.remove(coord.LeftoversOfPath(gone))
	for _, name := range slices.Sorted(maps.Keys(c.store.topics)) {
		partitions := c.store.topics[name].partitions
		for _, p := range slices.Sorted(maps.Keys(partitions)) {
			if slices.Contains(partitions[p].Replicas, gone) {
				others := slices.DeleteFunc(c.everybody(), func(id cluster.BrokerID) bool { return id == gone })
				c.move(partition(name, p), others[:min(c.replicas, len(others))])
			}
		}
	}
	return true
}

// playUpsets plays the course of a seed, and counts the upsets that took place.
func playUpsets(t *testing.T, seed uint64, trace func(string), took map[upset.Kind]int) {
	r := rand.New(rand.NewPCG(seed, 11))
	replicas, minISR := upset.Copies(r, 3)
	c := course{New(Options{Seed: seed, Brokers: 3 + r.IntN(2), MinISR: minISR, TrashRetentionMs: 3_600_000, RestoreInPieces: r.IntN(4) == 0, Trace: trace}), replicas}
	defer c.Close()
	c.StartAll()
	c.Settle()
	c.CreateTopic("a", c.someReplicas(), c.someReplicas())
	c.Settle()
	if r.IntN(2) == 0 {
		c.faults = faults{storeUnavailable: r.IntN(4), storeLost: r.IntN(4), replyLost: r.IntN(8), breaks: r.IntN(10)}
	}
	for step := 0; step < 40 && len(c.failures) == 0; step++ {
		if kind, do := upset.Draw(r, upsets); do(c) {
			took[kind]++
		}
		for _, n := range c.sorted {
			if r.IntN(3) == 0 && !n.up {
				c.Start(n.id)
			} else if r.IntN(2) == 0 {
				n.lookAtTrash()
			}
		}
		c.runAWhile(r)
	}
	if len(c.failures) == 0 {
		c.CheckLeadersWithoutTheDead()
	}
	c.Calm()
	c.SettleFor(settleMs)
	if c.CatchUp(); len(c.failures) == 0 {
		c.Final()
	}
	for _, f := range c.Failures() {
		t.Errorf("repeat with -sim.upset-seed=%d: %s", seed, f)
	}
}

// runAWhile lets the cluster take a few steps, or settle and accept records.
func (c course) runAWhile(r *rand.Rand) {
	if r.IntN(3) == 0 {
		for range r.IntN(30) {
			if p := c.progress(); len(p) > 0 {
				p[r.IntN(len(p))]()
			}
		}
		return
	}
	c.ExpireDead()
	if c.SettleFor(10_000); c.Active() != nil && r.IntN(2) == 0 {
		c.growISRs()
		c.SettleFor(1000)
	}
	for _, name := range c.names {
		c.Produce(partition(name, int32(r.IntN(2))))
	}
}

// No acknowledged record of an existing or restorable topic is lost while one complete copy exists, no partition waits
// needlessly, and no directory outlives a purge.
func TestTopicsSurviveUpsetsInAnyOrder(t *testing.T) {
	t.Parallel()
	took := map[upset.Kind]int{}
	if *upsetSeed != 0 {
		playUpsets(t, *upsetSeed, func(line string) { t.Log(line) }, took)
		return
	}
	for seed := range uint64(*upsetSeeds) {
		playUpsets(t, seed+1, nil, took)
	}
	if t.Log(took); len(took) < len(upsets) {
		t.Errorf("only these upsets took place: %v", took)
	}
}
