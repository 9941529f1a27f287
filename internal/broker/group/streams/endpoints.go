package streams

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// For interactive queries, each member must know which process has the state of each input partition.

// EndpointPartitions has the input partitions of the tasks behind an endpoint, sorted.
type EndpointPartitions struct {
	Endpoint
	Active, Standby []TopicPartitions
}

// TopicPartitions are some partitions of a topic.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
}

// moveEndpoint notes that the tasks of a member change.
func (g *Group) moveEndpoint(m *member) {
	if m.endpoint != nil {
		g.endpointEpoch++
	}
}

// moveEndpoints notes that the partitions of all tasks may have changed.
func (g *Group) moveEndpoints() {
	if g.endpointEpoch != 0 {
		g.endpointEpoch++
	}
}

// endpointsFor returns the epoch of the endpoints, and the endpoints unless a member has them.
func (g *Group) endpointsFor(m *member, known int32) (int32, []EndpointPartitions) {
	if !m.isSeen && known > 0 && known >= g.endpointEpoch { // it has that epoch from another coordinator
		g.endpointEpoch = known + 1
	}
	m.isSeen = true
	if known == g.endpointEpoch {
		return known, nil
	}
	return g.endpointEpoch, g.listEndpoints()
}

// endpointList is the list that members get. While a group settles, each heartbeat changes one endpoint and gets all.
// So only the changed ones are built again.
type endpointList struct {
	all     []EndpointPartitions // sorted; responses share it, so it is never changed
	plan    *plan                // for which it was built; nil if there is no list
	changed map[Endpoint]bool    // since then
	bytes   int
}

// touch notes that a member or its tasks change.
func (l *endpointList) touch(m *member) {
	if l.plan != nil && m.endpoint != nil {
		l.changed[*m.endpoint] = true
	}
}

func (e Endpoint) compare(o Endpoint) int {
	return cmp.Or(strings.Compare(e.Host, o.Host), cmp.Compare(e.Port, o.Port))
}

// memory leaves out the partitions, which are a small part of heldBytes.
func (e EndpointPartitions) memory() int {
	return endpointBytes + (len(e.Active)+len(e.Standby))*inputBytes
}

// listEndpoints returns the endpoints of all members.
func (g *Group) listEndpoints() []EndpointPartitions {
	l := &g.endpoints
	if l.plan != g.plan {
		*l = endpointList{all: []EndpointPartitions{}, plan: g.plan, changed: map[Endpoint]bool{}}
		for _, m := range g.Members {
			l.touch(m)
		}
	}
	if len(l.changed) == 0 {
		return l.all
	}
	tasks := map[Endpoint][]held{}
	for _, m := range g.Members {
		if m.endpoint != nil && l.changed[*m.endpoint] {
			tasks[*m.endpoint] = append(tasks[*m.endpoint], m.assigned...)
		}
	}
	all := slices.Clone(l.all)
	for _, e := range slices.SortedFunc(maps.Keys(l.changed), Endpoint.compare) {
		at, found := slices.BinarySearchFunc(all, e, func(old EndpointPartitions, e Endpoint) int { return old.compare(e) })
		if found {
			l.bytes -= all[at].memory()
			all = slices.Delete(all, at, at+1)
		}
		if own, exists := tasks[e]; exists {
			a := assignmentOf(sortHeld(own))
			all = slices.Insert(all, at, EndpointPartitions{e, g.inputsOf(a[Active]), g.inputsOf(a[Standby])})
			l.bytes += all[at].memory()
		}
	}
	l.all, l.changed = all, map[Endpoint]bool{}
	return all
}

// inputsOf returns the partitions that sorted tasks read. A smaller input has none for the last tasks.
func (g *Group) inputsOf(tasks []TaskIDs) (out []TopicPartitions) {
	if !g.plan.isReady() {
		return nil
	}
	for _, ids := range tasks {
		i, isKnown := g.topology.index[ids.Subtopology]
		if !isKnown {
			continue
		}
		for _, topic := range g.topology.inputs[i] {
			if n, _ := slices.BinarySearch(ids.Partitions, g.plan.partitions[topic]); n > 0 {
				out = append(out, TopicPartitions{topic, ids.Partitions[:n]})
			}
		}
	}
	return out
}
