package cluster

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// The functions in this file assign replicas to brokers (Kafka: AdminUtils.assignReplicasToBrokers). Their goals, in
// Kafka's order:
//
//   - Spread the replicas evenly over the brokers.
//   - For the partitions that one broker leads, spread the other replicas over the other brokers.
//   - If all brokers have a rack, put the replicas of a partition into different racks as far as possible.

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

// AssignReplicas returns one replica list for each new partition. If no broker has a rack, the result depends on the
// order of the brokers. intn returns a random number in [0,n). If it is nil, math/rand is used.
func AssignReplicas(brokers []BrokerRack, partitions, replicationFactor int, at AssignmentStart, intn func(n int) int) ([][]BrokerID, APIError) {
	switch {
	case partitions <= 0:
		return nil, Errorf(InvalidPartitions, "Number of partitions must be larger than 0.")
	case replicationFactor <= 0:
		return nil, Errorf(InvalidReplicationFactor, "Replication factor must be larger than 0.")
	case replicationFactor > len(brokers):
		return nil, tooFewBrokers(replicationFactor, len(brokers))
	}
	if intn == nil {
		intn = rand.IntN
	}
	withRack := 0
	for _, b := range brokers {
		if b.Rack != "" {
			withRack++
		}
	}
	r := roundRobin{n: len(brokers), rf: replicationFactor, partitions: partitions, partition: max(0, at.Partition), start: at.Index, shift: at.Index}
	if at.Index < 0 {
		r.start, r.shift = intn(r.n), intn(r.n)
	}
	switch withRack {
	case 0:
		return r.assignRackUnaware(brokers), APIError{}
	case len(brokers):
		return r.assignRackAware(brokers), APIError{}
	default:
		// Kafka: AdminOperationException, which has no error code, so clients do not see its text.
		return nil, APIError{Code: UnknownServerError}
	}
}

func tooFewBrokers(factor, brokers int) APIError {
	return Errorf(InvalidReplicationFactor, "Replication factor: %d larger than available brokers: %d.", factor, brokers)
}

// AssignWithStopped is AssignReplicas for the live brokers. If these are too few, stopped ones get the last replicas in
// turn, first those in racks without a replica. As in Kafka 4, a stopped broker is never the preferred leader.
func AssignWithStopped(live, stopped []BrokerRack, partitions, factor int, at AssignmentStart,
	intn func(n int) int) ([][]BrokerID, APIError) {
	if factor <= len(live) || len(live) == 0 || partitions <= 0 {
		return AssignReplicas(live, partitions, factor, at, intn)
	}
	if all := len(live) + len(stopped); factor > all {
		return nil, tooFewBrokers(factor, all)
	}
	lists, e := AssignReplicas(live, partitions, len(live), at, intn)
	for p := range lists {
		first := (at.Partition + p) % len(stopped)
		used, left := slices.Clone(live), slices.Concat(stopped[first:], stopped[:first])
		for len(used) < factor {
			i := max(0, slices.IndexFunc(left, func(b BrokerRack) bool {
				return !slices.ContainsFunc(used, func(u BrokerRack) bool { return u.Rack == b.Rack })
			}))
			lists[p], used = append(lists[p], left[i].ID), append(used, left[i])
			left = slices.Delete(left, i, i+1)
		}
	}
	return lists, e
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

func (r *roundRobin) assignRackAware(brokers []BrokerRack) [][]BrokerID {
	list := alternateRacks(brokers)
	racks := map[string]bool{}
	for _, b := range list {
		racks[b.Rack] = true
	}
	out := make([][]BrokerID, 0, r.partitions)
	for range r.partitions {
		first := r.next()
		replicas := []BrokerID{list[first].ID}
		usedRacks := map[string]bool{list[first].Rack: true}
		for k := 0; len(replicas) < r.rf; k++ {
			b := list[r.follower(first, r.shift*len(racks), k)]
			// Skip a rack that has a replica until every rack has one, and a broker that has a replica. As rf <= n, a
			// full round always finds a broker.
			if usedRacks[b.Rack] && len(usedRacks) < len(racks) || slices.Contains(replicas, b.ID) {
				continue
			}
			replicas = append(replicas, b.ID)
			usedRacks[b.Rack] = true
		}
		out = append(out, replicas)
	}
	return out
}

// alternateRacks orders the brokers so that neighbours are in different racks (Kafka: getRackAlternatedBrokerList). It
// takes one broker from each rack in turn, with the racks sorted by name and the brokers of a rack by id.
func alternateRacks(brokers []BrokerRack) []BrokerRack {
	byRack := map[string][]BrokerRack{}
	names := []string{}
	for _, b := range brokers {
		if byRack[b.Rack] == nil {
			names = append(names, b.Rack)
		}
		byRack[b.Rack] = append(byRack[b.Rack], b)
	}
	slices.SortFunc(names, strings.Compare)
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
