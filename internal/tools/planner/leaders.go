package planner

import (
	"cmp"
	"slices"
)

// The first replica of a partition is its preferred leader. A change of the order copies nothing.

// replaceLeaders keeps each preferred leader that still has its copy, and gives the other partitions the one that
// leads least.
func (p *planner) replaceLeaders() {
	var open []*plannedPart
	for _, part := range p.parts {
		if len(part.was) > 0 && slices.Contains(part.on, part.was[0]) {
			part.prefer(part.was[0])
			p.leads.add(part, part.on[0], 1)
		} else if len(part.on) > 0 {
			open = append(open, part)
		}
	}
	for _, part := range open {
		part.prefer(slices.MinFunc(part.on, func(a, b int) int {
			return cmp.Or(cmp.Compare(p.leads.of(part, a), p.leads.of(part, b)), cmp.Compare(p.leads.all[a], p.leads.all[b]))
		}))
		p.leads.add(part, part.on[0], 1)
	}
}

func (part *plannedPart) prefer(b int) {
	copy(part.on[1:], part.on[:slices.Index(part.on, b)])
	part.on[0] = b
}

// spreadLeaders evens out the leaderships of each topic, and then all of them.
func (p *planner) spreadLeaders() {
	for again := true; again; {
		again = false
		for _, t := range p.topics {
			again = len(t) > 1 && p.evenLeaders(t, func(*plannedPart, int, int) bool { return true }) || again
		}
		again = p.evenLeaders(p.parts, p.leads.keepsTopic) || again
	}
}

// evenLeaders passes leaderships of some partitions from brokers with many to brokers with few. Two such brokers may
// share no partition, so a leadership can be passed along a chain. It reports whether it has changed any.
func (p *planner) evenLeaders(parts []*plannedPart, may func(part *plannedPart, from, to int) bool) (changed bool) {
	n := p.brokerCount
	leads := make([]int, n)
	for _, part := range parts {
		if len(part.on) > 0 {
			leads[part.on[0]]++
		}
	}
	if n == 0 || slices.Max(leads) <= slices.Min(leads)+1 {
		return false
	}
	offers := map[int][]*plannedPart{} // by from*n+to: the partitions that from leads and to follows
	for _, part := range parts {
		for _, b := range part.on[min(1, len(part.on)):] {
			offers[part.on[0]*n+b] = append(offers[part.on[0]*n+b], part)
		}
	}
	offer := func(from, to int) *plannedPart {
		for list := offers[from*n+to]; len(list) > 0; list = list[1:] {
			if list[0].on[0] == from && may(list[0], from, to) {
				return list[0]
			}
			offers[from*n+to] = list[1:]
		}
		return nil
	}
	compare := func(a, b int) int {
		return cmp.Or(cmp.Compare(leads[a], leads[b]), cmp.Compare(p.leads.all[a], p.leads.all[b]))
	}
	order := p.brokersBy(compare)
	via := make([]*plannedPart, n) // the partition whose leadership a broker of the chain would get
	chainEnd := func(first int) int {
		clear(via)
		for reached := []int{first}; len(reached) > 0; reached = reached[1:] {
			for _, to := range order {
				if to == first || via[to] != nil {
					continue
				}
				if via[to] = offer(reached[0], to); via[to] == nil {
					continue
				}
				if leads[to]+1 < leads[first] {
					return to
				}
				reached = append(reached, to)
			}
		}
		return -1
	}
	stuck := make([]bool, n)
	for {
		first := -1
		for _, b := range order {
			if !stuck[b] {
				first = b
			}
		}
		if first < 0 || leads[first] <= leads[order[0]]+1 {
			return changed
		}
		last := chainEnd(first)
		if stuck[first] = last < 0; last < 0 {
			continue
		}
		for to := last; to != first; {
			part := via[to]
			from := part.on[0]
			p.leads.add(part, from, -1)
			p.leads.add(part, to, 1)
			part.prefer(to)
			to = from
		}
		leads[first]--
		leads[last]++
		changed = true
		slices.SortStableFunc(order, compare)
	}
}
