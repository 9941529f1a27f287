// Package planner places the replicas of partitions on brokers.
//
// The planner is a pure function. Its goals are, from the most important one: the copies of a partition are in as many
// racks as possible; the brokers have equally many copies of each topic; they have equally many copies in all; they
// have about as many bytes. No step harms an earlier goal, and the planner only ends when it finds no further step. So
// a plan for its own result is empty.
package planner

import (
	"cmp"
	"slices"

	"klamm/internal/klammapi"
)

// Site is a broker that may have copies.
type Site struct {
	ID   int32
	Rack string
}

// Partition is a partition for the planner. Those of a topic must be neighbours.
type Partition struct {
	Topic    string
	Replicas []int32
	Copies   int // wanted; at most the number of sites
	Bytes    klammapi.Bytes
}

// Place returns the replicas for each partition, the preferred leader first. With least, it only replaces the copies
// that are not on a site, and adds or drops those that the wanted number asks for.
func Place(sites []Site, partitions []Partition, least bool) [][]int32 {
	p := newPlanner(sites, partitions)
	for _, t := range p.topics {
		for _, part := range t {
			p.complete(part)
		}
	}
	if !least {
		p.spread()
	}
	p.replaceLeaders()
	if !least {
		p.spreadLeaders()
	}
	out := make([][]int32, len(p.parts))
	for i, part := range p.parts {
		out[i] = make([]int32, len(part.on))
		for at, b := range part.on {
			out[i][at] = sites[b].ID
		}
	}
	return out
}

// planner holds a placement while it is improved. A broker is an index into the sites.
type planner struct {
	parts       []*plannedPart
	topics      [][]*plannedPart
	racks       []int // by broker
	copies      tally
	leads       tally
	bytes       []klammapi.Bytes // by broker
	meanBytes   klammapi.Bytes
	rackCount   int
	brokerCount int
}

type plannedPart struct {
	topic  int
	copies int
	bytes  klammapi.Bytes
	on     []int // the brokers
	was    []int // the brokers before the plan; -1 for one that is no site
}

// tally counts copies or leaderships.
type tally struct {
	all     []int         // by broker
	byTopic map[int]int32 // by key
}

func (t tally) key(part *plannedPart, b int) int { return part.topic*len(t.all) + b }

// of returns a broker's number for the topic of a partition.
func (t tally) of(part *plannedPart, b int) int32 { return t.byTopic[t.key(part, b)] }

func (t tally) add(part *plannedPart, b, n int) {
	t.all[b] += n
	t.byTopic[t.key(part, b)] += int32(n)
}

// keepsTopic reports whether a topic is as even as before if one of its number goes from one broker to another.
func (t tally) keepsTopic(part *plannedPart, from, to int) bool {
	return t.of(part, from) > t.of(part, to)
}

func newPlanner(sites []Site, partitions []Partition) *planner {
	n := len(sites)
	p := &planner{brokerCount: n, racks: make([]int, n), bytes: make([]klammapi.Bytes, n), parts: make([]*plannedPart, len(partitions)),
		copies: tally{make([]int, n), map[int]int32{}}, leads: tally{make([]int, n), map[int]int32{}}}
	index, racks := map[int32]int{}, map[string]int{}
	for b, s := range sites {
		if _, ok := racks[s.Rack]; !ok {
			racks[s.Rack] = len(racks)
		}
		index[s.ID], p.racks[b] = b, racks[s.Rack]
	}
	p.rackCount = len(racks)
	first, sum := 0, klammapi.Bytes(0)
	for i, given := range partitions {
		part := &plannedPart{topic: len(p.topics), copies: given.Copies, bytes: max(given.Bytes, 0),
			on: make([]int, 0, given.Copies), was: make([]int, len(given.Replicas))}
		for at, id := range given.Replicas {
			b, stays := index[id]
			if part.was[at] = -1; stays {
				part.was[at], part.on = b, append(part.on, b)
				p.count(part, b, 1)
			}
		}
		p.parts[i], sum = part, sum+part.bytes*klammapi.Bytes(part.copies)
		if i+1 == len(partitions) || partitions[i+1].Topic != given.Topic {
			p.topics, first = append(p.topics, p.parts[first:i+1]), i+1
		}
	}
	p.meanBytes = sum / klammapi.Bytes(max(n, 1))
	return p
}

func (p *planner) count(part *plannedPart, b, n int) {
	p.copies.add(part, b, n)
	p.bytes[b] += klammapi.Bytes(n) * part.bytes
}

func (p *planner) move(part *plannedPart, from, to int) {
	part.on[slices.Index(part.on, from)] = to
	p.count(part, from, -1)
	p.count(part, to, 1)
}

// inRack returns the number of a partition's copies in the rack of a broker.
func (p *planner) inRack(part *plannedPart, b int) (n int) {
	for _, other := range part.on {
		if p.racks[other] == p.racks[b] {
			n++
		}
	}
	return n
}

// mayMove reports whether a copy can move without harm to the spread of its partition over the racks.
func (p *planner) mayMove(part *plannedPart, from, to int) bool {
	return !slices.Contains(part.on, to) && (p.racks[from] == p.racks[to] || p.inRack(part, from) > p.inRack(part, to))
}

// compareFor orders brokers by how well they suit a copy of a partition, the best first.
func (p *planner) compareFor(part *plannedPart, a, b int) int {
	if c := cmp.Compare(p.inRack(part, a), p.inRack(part, b)); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(p.copies.of(part, a), p.copies.of(part, b)), cmp.Compare(p.copies.all[a], p.copies.all[b]),
		cmp.Compare(p.bytes[a], p.bytes[b]))
}

// idlest returns the best broker for a further copy of a partition, or -1 if all have one.
func (p *planner) idlest(part *plannedPart) int {
	best := -1
	for b := range p.brokerCount {
		if !slices.Contains(part.on, b) && (best < 0 || p.compareFor(part, b, best) < 0) {
			best = b
		}
	}
	return best
}

func (p *planner) busiest(part *plannedPart, of []int) int {
	return slices.MaxFunc(of, func(a, b int) int { return p.compareFor(part, a, b) })
}

// complete gives a partition its number of copies. It never drops the first, which probably leads.
func (p *planner) complete(part *plannedPart) {
	for len(part.on) > max(part.copies, 1) {
		b := p.busiest(part, part.on[1:])
		part.on = slices.DeleteFunc(part.on, func(other int) bool { return other == b })
		p.count(part, b, -1)
	}
	for len(part.on) < part.copies {
		b := p.idlest(part)
		part.on = append(part.on, b)
		p.count(part, b, 1)
	}
}

func (p *planner) spread() {
	for _, part := range p.parts {
		p.spreadRacks(part)
	}
	p.spreadCounts()
	if p.spreadBytes(bytesToBegin) || slices.ContainsFunc(p.parts, func(part *plannedPart) bool { return !slices.Equal(part.on, part.was) }) {
		for p.spreadCounts() || p.spreadBytes(bytesToEnd) {
		}
	}
}

func (p *planner) spreadRacks(part *plannedPart) {
	for p.rackCount > 1 && len(part.on) > 1 {
		from := p.busiest(part, part.on)
		if p.inRack(part, from) == 1 {
			return
		}
		to := p.idlest(part)
		if to < 0 || p.inRack(part, to)+1 >= p.inRack(part, from) {
			return
		}
		p.move(part, from, to)
	}
}

// spreadCounts evens out the numbers of copies, and reports whether it has moved any.
func (p *planner) spreadCounts() (moved bool) {
	for {
		again := false
		for _, t := range p.topics {
			again = len(t) > 1 && p.even(t, p.mayMove) || again
		}
		again = p.even(p.parts, func(part *plannedPart, from, to int) bool {
			return p.mayMove(part, from, to) && p.copies.keepsTopic(part, from, to)
		}) || again
		if !again {
			return moved
		}
		moved = true
	}
}

func (p *planner) byBroker(parts []*plannedPart) [][]*plannedPart {
	on := make([][]*plannedPart, p.brokerCount)
	for _, part := range parts {
		for _, b := range part.on {
			on[b] = append(on[b], part)
		}
	}
	return on
}

// brokersBy returns all brokers in an order.
func (p *planner) brokersBy(compare func(a, b int) int) []int {
	order := make([]int, p.brokerCount)
	for b := range order {
		order[b] = b
	}
	slices.SortStableFunc(order, compare)
	return order
}

// even moves copies of some partitions from the brokers with the most of them to those with the fewest. It reports
// whether it has moved any.
func (p *planner) even(parts []*plannedPart, may func(part *plannedPart, from, to int) bool) (moved bool) {
	on := p.byBroker(parts)
	byLen := func(a, b []*plannedPart) int { return cmp.Compare(len(a), len(b)) }
	if len(on) == 0 || len(slices.MaxFunc(on, byLen)) <= len(slices.MinFunc(on, byLen))+1 {
		return false
	}
	compare := func(a, b int) int {
		return cmp.Or(byLen(on[a], on[b]), cmp.Compare(p.copies.all[a], p.copies.all[b]), cmp.Compare(p.bytes[a], p.bytes[b]))
	}
	order := p.brokersBy(compare)
	stuck := map[[2]int]bool{}
	next := make([]int, p.brokerCount) // where the search in a broker's partitions continues
	step := func() bool {
		for _, from := range slices.Backward(order) {
			for _, to := range order {
				if len(on[from]) <= len(on[to])+1 {
					break
				}
				if stuck[[2]int{from, to}] {
					continue
				}
				at := p.choose(on[from], &next[from], from, to, may)
				if at < 0 {
					stuck[[2]int{from, to}] = true
					continue
				}
				part, last := on[from][at], len(on[from])-1
				on[from][at] = on[from][last]
				on[from], on[to] = on[from][:last], append(on[to], part)
				p.move(part, from, to)
				return true
			}
		}
		return false
	}
	for step() {
		moved = true
		slices.SortStableFunc(order, compare)
	}
	return moved
}

// comparedMax limits the copies that are compared for one move, so that the time of a plan grows with its moves.
const comparedMax = 16

// choose returns the index of the partition to move, or -1. It prefers one for which the plan gets no further move, and
// then the size that evens out the bytes together with the numbers.
func (p *planner) choose(parts []*plannedPart, next *int, from, to int, may func(part *plannedPart, from, to int) bool) int {
	ideal := (p.bytes[from] - p.bytes[to]) / klammapi.Bytes(max(p.copies.all[from]-p.copies.all[to], 2))
	best, bestCost, bestMiss := -1, 0, klammapi.Bytes(0)
	for tried, found := 0, 0; tried < len(parts) && found < comparedMax; tried++ {
		*next = (*next + 1) % len(parts)
		part := parts[*next]
		if !may(part, from, to) {
			continue
		}
		found++
		cost, miss := 0, max(part.bytes-ideal, ideal-part.bytes)
		if slices.Contains(part.was, from) {
			cost++
		}
		if !slices.Contains(part.was, to) {
			cost++
		}
		if best < 0 || cmp.Or(cmp.Compare(cost, bestCost), cmp.Compare(miss, bestMiss)) < 0 {
			best, bestCost, bestMiss = *next, cost, miss
		}
	}
	return best
}
