package streams

import (
	"slices"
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
	all, tasks := []EndpointPartitions{}, map[Endpoint][]held{}
	for _, other := range g.Sorted() {
		if other.endpoint == nil {
			continue
		}
		if _, found := tasks[*other.endpoint]; !found {
			all = append(all, EndpointPartitions{Endpoint: *other.endpoint})
		}
		tasks[*other.endpoint] = append(tasks[*other.endpoint], other.assigned...)
	}
	for i, e := range all {
		a := assignmentOf(sortHeld(tasks[e.Endpoint]))
		all[i].Active, all[i].Standby = g.inputsOf(a[Active]), g.inputsOf(a[Standby])
	}
	return g.endpointEpoch, all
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
