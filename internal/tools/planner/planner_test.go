package planner

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"klamm/internal/klammapi"
)

func sitesOf(brokers, racks int) []Site {
	sites := make([]Site, brokers)
	for i := range sites {
		sites[i] = Site{int32(i + 1), fmt.Sprint(i % racks)}
	}
	return sites
}

// roundRobin returns a topic as brokers create it.
func roundRobin(topic string, partitions, copies, brokers, start int, size func() klammapi.Bytes) []Partition {
	out := make([]Partition, partitions)
	for n := range out {
		out[n] = Partition{Topic: topic, Copies: copies, Bytes: size()}
		for c := range copies {
			out[n].Replicas = append(out[n].Replicas, int32(1+(start+n+c)%brokers))
		}
	}
	return out
}

func placed(parts []Partition, replicas [][]int32) (after []Partition, copied int) {
	after = slices.Clone(parts)
	for i := range after {
		after[i].Replicas = replicas[i]
		copied += len(without(replicas[i], parts[i].Replicas))
	}
	return after, copied
}

// spreads returns the differences between the brokers with the most and the fewest copies, leaderships and bytes.
func spreads(sites []Site, parts []Partition) (copies, leads int, bytes klammapi.Bytes) {
	c, l, b := make([]int, len(sites)), make([]int, len(sites)), make([]klammapi.Bytes, len(sites))
	for _, p := range parts {
		l[p.Replicas[0]-1]++
		for _, id := range p.Replicas {
			c[id-1]++
			b[id-1] += p.Bytes
		}
	}
	return slices.Max(c) - slices.Min(c), slices.Max(l) - slices.Min(l), slices.Max(b) - slices.Min(b)
}

func TestANewBrokerGetsItsShareOfEachTopicOfTheLeadersAndOfTheBytes(t *testing.T) {
	sites := sitesOf(4, 1)
	offsets := roundRobin("__consumer_offsets", 50, 3, 3, 0, func() klammapi.Bytes { return 0 })
	orders := roundRobin("orders", 12, 3, 3, 1, func() klammapi.Bytes { return 550e3 })
	parts := slices.Concat(offsets, orders, roundRobin("unused", 12, 3, 3, 2, func() klammapi.Bytes { return 0 }))
	after, copied := placed(parts, Place(sites, parts, false))
	if copies, leads, bytes := spreads(sites, after); copies > 1 || leads > 1 || bytes > 0 || copied != 74*3/4 {
		t.Errorf("after %d new copies the brokers differ by %d copies, %d leaderships and %s", copied, copies, leads, bytes)
	}
	if copies, leads, _ := spreads(sites, after[50:62]); copies > 0 || leads > 0 {
		t.Errorf("in orders the brokers differ by %d copies and %d leaderships", copies, leads)
	}
}

func TestLargePartitionsAreExchangedForSmallOnes(t *testing.T) {
	sites := sitesOf(4, 1)
	parts := roundRobin("t", 32, 1, 4, 0, func() klammapi.Bytes { return 1e6 })
	for n := 0; n < len(parts); n += 4 {
		parts[n].Bytes = 1e9
	}
	after, copied := placed(parts, Place(sites, parts, false))
	if copies, _, bytes := spreads(sites, after); copies > 0 || bytes > 0 || copied != 12 {
		t.Errorf("after %d new copies the brokers differ by %d copies and %s", copied, copies, bytes)
	}
}

// randomCluster has copies on brokers that are no sites, empty sites, and topics that change their number of copies.
func randomCluster(r *rand.Rand) ([]Site, []Partition) {
	sites := sitesOf(1+r.IntN(9), 1+r.IntN(2)*r.IntN(4))
	old := max(1, len(sites)-2+r.IntN(4))
	var parts []Partition
	for topic := range 1 + r.IntN(12) {
		has := 1 + r.IntN(min(old, 4))
		wants, scale := min(has+r.IntN(5)/4-r.IntN(5)/4, len(sites)), r.Int64N(3)*r.Int64N(4e9)
		for range 1 + r.IntN(3)*r.IntN(15) {
			p := Partition{Topic: fmt.Sprint(topic), Copies: max(wants, 1), Bytes: klammapi.Bytes(r.Int64N(scale + 1))}
			for _, b := range r.Perm(old)[:has] {
				p.Replicas = append(p.Replicas, int32(b+1))
			}
			parts = append(parts, p)
		}
	}
	return sites, parts
}

func TestPropertiesOfPlans(t *testing.T) {
	for seed := range uint64(1500) {
		sites, parts := randomCluster(rand.New(rand.NewPCG(seed, 0)))
		replicas := Place(sites, parts, false)
		if !slices.EqualFunc(replicas, Place(sites, parts, false), slices.Equal) {
			t.Fatalf("seed %d: the same input gives another plan", seed)
		}
		after, _ := placed(parts, replicas)
		if !slices.EqualFunc(replicas, Place(sites, after, false), slices.Equal) {
			t.Fatalf("seed %d: the second plan is not empty", seed)
		}
		racks, topics := map[string]bool{}, map[string][]Partition{}
		for _, s := range sites {
			racks[s.Rack] = true
		}
		for _, p := range after {
			used, brokers := map[string]bool{}, map[int32]bool{}
			for _, id := range p.Replicas {
				used[sites[id-1].Rack], brokers[id] = true, true
			}
			if len(p.Replicas) != p.Copies || len(brokers) != p.Copies || len(used) != min(p.Copies, len(racks)) {
				t.Fatalf("seed %d: %d copies are on %v of %v", seed, p.Copies, p.Replicas, sites)
			}
			topics[p.Topic] = append(topics[p.Topic], p)
		}
		if len(racks) > 1 { // racks of different sizes do not allow equal shares
			continue
		}
		for _, some := range append(slices.Collect(maps.Values(topics)), after) {
			if copies, leads, _ := spreads(sites, some); copies > 1 || leads > 2 {
				t.Fatalf("seed %d: the brokers differ by %d copies and %d leaderships in %d partitions", seed, copies, leads, len(some))
			}
		}
	}
}

func TestTheLeastPlanOnlyMakesTheMissingCopies(t *testing.T) {
	for seed := range uint64(500) {
		sites, parts := randomCluster(rand.New(rand.NewPCG(seed, 0)))
		for i, to := range Place(sites, parts, true) {
			p := parts[i]
			kept := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return int(id) > len(sites) })
			isWhole := len(kept) == len(p.Replicas) && len(kept) == p.Copies
			if len(to) != p.Copies || len(without(to, kept)) != max(p.Copies-len(kept), 0) || isWhole && !slices.Equal(to, kept) {
				t.Fatalf("seed %d: %v becomes %v for %d copies on %d brokers", seed, p.Replicas, to, p.Copies, len(sites))
			}
		}
	}
}

func TestPartitionsThatHaveGrownALittleDoNotMoveAgain(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		sites := sitesOf(6, 1)
		parts := roundRobin("t", 60, 3, 5, 0, func() klammapi.Bytes { return klammapi.Bytes(r.ExpFloat64() * 1e9) })
		after, _ := placed(parts, Place(sites, parts, false))
		for i := range after {
			after[i].Bytes += after[i].Bytes / 100 * klammapi.Bytes(r.IntN(4))
		}
		if _, copied := placed(after, Place(sites, after, false)); copied > 0 {
			t.Fatalf("seed %d: %d copies move again", seed, copied)
		}
	}
}

// BenchmarkPlan spreads 100,000 partitions with three copies from 24 brokers over 30 in three racks.
func BenchmarkPlan(b *testing.B) {
	for _, topics := range []int{1, 1000, 100_000} {
		b.Run(fmt.Sprint(topics, " topics"), func(b *testing.B) {
			r := rand.New(rand.NewPCG(1, 0))
			var parts []Partition
			for t := range topics {
				parts = append(parts, roundRobin(fmt.Sprint(t), 100_000/topics, 3, 24, t, func() klammapi.Bytes { return klammapi.Bytes(r.ExpFloat64() * 1e9) })...)
			}
			var replicas [][]int32
			for b.Loop() {
				replicas = Place(sitesOf(30, 3), parts, false)
			}
			_, copied := placed(parts, replicas)
			b.ReportMetric(float64(copied)/60_000, "copies/least")
		})
	}
}

func without(list, gone []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(gone, id) })
}
