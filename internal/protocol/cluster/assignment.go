package cluster

import (
	"math/rand/v2"
	"slices"
)

// The functions in this file assign replicas to brokers. Their goals are those of Kafka 4's StripedReplicaPlacer, from
// the most important one:
//
//   - Spread the replicas of a partition evenly over the racks. Brokers without a rack count as one rack.
//   - Prefer live brokers. A stopped one is never the preferred leader.
//   - Spread the replicas evenly over the brokers.
//
// Unlike there, each broker leads equally many partitions, and not each rack. Live brokers in a single rack get the
// round robin of Kafka 3 (AdminUtils.assignReplicasToBrokers).

// BrokerRack is a broker with its rack. Rack is empty if the broker has none.
type BrokerRack struct {
	ID   BrokerID
	Rack string
}

// AssignmentStart is the start of the round robin. The zero value is the first broker, see RandomStart.
type AssignmentStart struct {
	// Index is the position in the broker list of the first replica of the first partition; negative means random.
	Index int
	// Partition is the number of the first new partition, so that added partitions continue the pattern of the existing
	// ones.
	Partition int
}

// RandomStart begins at a random broker.
var RandomStart = AssignmentStart{Index: -1}

// AssignReplicas returns one replica list for each new partition. In a single rack, the result depends on the order of
// the brokers. intn returns a random number in [0,n). If it is nil, math/rand is used.
func AssignReplicas(brokers []BrokerRack, partitions, factor int, at AssignmentStart,
	intn func(n int) int) ([][]BrokerID, APIError) {
	return AssignWithStopped(brokers, nil, partitions, factor, at, intn)
}

// AssignWithStopped is AssignReplicas for a cluster that also has stopped brokers.
func AssignWithStopped(live, stopped []BrokerRack, partitions, factor int, at AssignmentStart,
	intn func(n int) int) ([][]BrokerID, APIError) {
	all := live
	if MayNeedStopped(live, factor) {
		all = slices.Concat(live, stopped)
	}
	switch {
	case partitions <= 0:
		return nil, Errorf(InvalidPartitions, "Number of partitions must be larger than 0.")
	case factor <= 0:
		return nil, Errorf(InvalidReplicationFactor, "Replication factor must be larger than 0.")
	case factor > len(all):
		return nil, Errorf(InvalidReplicationFactor, "Replication factor: %d larger than available brokers: %d.",
			factor, len(all))
	}
	if intn == nil {
		intn = rand.IntN
	}
	r := roundRobin{n: len(live), rf: factor, partitions: partitions, partition: max(0, at.Partition), start: at.Index,
		shift: at.Index}
	if at.Index < 0 {
		r.start, r.shift = intn(r.n), intn(r.n)
	}
	if factor <= len(live) && len(racksOf(all)) == 1 {
		return r.assignRackUnaware(live), APIError{}
	}
	return r.assignRackAware(live, all[len(live):], intn), APIError{}
}

// MayNeedStopped reports whether stopped brokers can get replicas, because the live ones or their racks are too few.
func MayNeedStopped(live []BrokerRack, factor int) bool {
	racks := racksOf(live)
	if slices.Equal(racks, []string{""}) {
		return factor > len(live)
	}
	return len(live) > 0 && factor > len(racks)
}

// racksOf returns the distinct racks of brokers, sorted.
func racksOf(brokers []BrokerRack) []string {
	racks := make([]string, len(brokers))
	for i, b := range brokers {
		racks[i] = b.Rack
	}
	slices.Sort(racks)
	return slices.Compact(racks)
}

// roundRobin is the state of one assignment. shift grows by one each time the first replicas have used all brokers
// once.
type roundRobin struct {
	n, rf      int
	partitions int // number of partitions to assign
	partition  int // number of the next one
	start      int
	shift      int
}

// next returns the position of the first replica of the next partition.
func (r *roundRobin) next() int {
	if r.partition > 0 && r.partition%r.n == 0 {
		r.shift++
	}
	first := (r.partition + r.start) % r.n
	r.partition++
	return first
}

// follower returns the position of the j-th replica after the first.
func (r *roundRobin) follower(first, shift, j int) int {
	return (first + 1 + (shift+j)%(r.n-1)) % r.n
}

func (r *roundRobin) assignRackUnaware(brokers []BrokerRack) [][]BrokerID {
	out := make([][]BrokerID, 0, r.partitions)
	all := make([]BrokerID, 0, r.partitions*r.rf)
	for range r.partitions {
		first := r.next()
		from := len(all)
		all = append(all, brokers[first].ID)
		for j := range r.rf - 1 {
			all = append(all, brokers[r.follower(first, r.shift, j)].ID)
		}
		out = append(out, all[from:len(all):len(all)])
	}
	return out
}

// assignRackAware takes the leaders from the round robin, and then gives each follower to the best candidate.
func (r *roundRobin) assignRackAware(live, stopped []BrokerRack, intn func(n int) int) [][]BrokerID {
	list := append(alternateRacks(live), stopped...)
	r.start = slices.Index(list, live[r.start%r.n])
	racks, all := racksOf(list), make([]candidate, len(list))
	for i, b := range list {
		all[i] = candidate{id: b.ID, rack: slices.Index(racks, b.Rack), isStopped: i >= len(live)}
	}
	leaders := make([]*candidate, r.partitions)
	for p := range leaders {
		leaders[p] = &all[r.next()]
		leaders[p].replicas++
	}
	out, inRack := make([][]BrokerID, r.partitions), make([]int, len(racks))
	for p, leader := range leaders {
		clear(inRack)
		inRack[leader.rack]++
		out[p] = append(make([]BrokerID, 0, r.rf), leader.id)
		for len(out[p]) < r.rf {
			c := bestCandidate(all, out[p], inRack, intn)
			c.replicas++
			inRack[c.rack]++
			out[p] = append(out[p], c.id)
		}
	}
	return out
}

// candidate is a broker during one assignment.
type candidate struct {
	id        BrokerID
	rack      int // an index
	isStopped bool
	replicas  int // so far
}

// compare orders candidates by the goals, the best first. inRack counts the replicas of the partition.
func (c *candidate) compare(other *candidate, inRack []int) int {
	switch {
	case inRack[c.rack] != inRack[other.rack]:
		return inRack[c.rack] - inRack[other.rack]
	case c.isStopped == other.isStopped:
		return c.replicas - other.replicas
	case c.isStopped:
		return 1
	}
	return -1
}

// bestCandidate returns the broker for a partition's next replica. It draws among equal ones, so that small topics
// spread, too, and the partitions of a failed leader go to several brokers.
func bestCandidate(all []candidate, taken []BrokerID, inRack []int, intn func(n int) int) (best *candidate) {
	equal := 0
	for i := range all {
		switch c := &all[i]; {
		case slices.Contains(taken, c.id):
		case best == nil || c.compare(best, inRack) < 0:
			best, equal = c, 1
		case c.compare(best, inRack) == 0:
			equal++
			if intn(equal) == 0 {
				best = c
			}
		}
	}
	return best
}

// alternateRacks orders the brokers so that neighbours are in different racks (Kafka: getRackAlternatedBrokerList). It
// takes one broker from each rack in turn, with the racks sorted by name and the brokers of a rack by id.
func alternateRacks(brokers []BrokerRack) []BrokerRack {
	byRack := map[string][]BrokerRack{}
	names := racksOf(brokers)
	for _, b := range brokers {
		byRack[b.Rack] = append(byRack[b.Rack], b)
	}
	for _, list := range byRack {
		slices.SortFunc(list, func(a, b BrokerRack) int { return int(a.ID) - int(b.ID) })
	}
	out := make([]BrokerRack, 0, len(brokers))
	for i := 0; len(out) < len(brokers); i++ {
		for _, name := range names {
			if i < len(byRack[name]) {
				out = append(out, byRack[name][i])
			}
		}
	}
	return out
}
