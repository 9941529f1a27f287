// Package assign has the assignors, which distribute partitions or tasks among the members of a group. They are pure
// functions of sorted input, so all coordinators decide alike, and they cannot fail.
package assign

import (
	"bytes"
	"cmp"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Partition is a partition of a topic with an id.
type Partition struct {
	Topic cluster.TopicID
	Index int32
}

// Compare orders partitions by topic id and index.
func (p Partition) Compare(other Partition) int {
	if p.Topic != other.Topic {
		return bytes.Compare(p.Topic[:], other.Topic[:])
	}
	return cmp.Compare(p.Index, other.Index)
}

// Topic is a topic with the partitions from 0 to Partitions-1.
type Topic struct {
	ID         cluster.TopicID
	Partitions int32
}

// Member is a member of a Group.
type Member struct {
	Instance     string      // empty unless the member is static
	Subscription int         // index in Group.Subscriptions
	Current      []Partition // its former share, which may contain anything
}

// Group is the input of an assignor.
type Group struct {
	Topics []Topic // sorted by id
	// Subscriptions are sets of indexes in Topics, each sorted. Members with the same topics should share one.
	Subscriptions [][]int
	Members       []Member // sorted by member id
}

// Func is an assignor. It returns the sorted partitions of each member. The slices share their memory.
type Func func(*Group) [][]Partition

// ByName has the assignors under the names that clients use.
var ByName = map[string]Func{"uniform": Uniform, "range": Range}

// nobody is the owner of a free partition.
const nobody = -1

// table is an assignment in the making.
type table struct {
	*Group
	owners [][]int32 // by topic and partition, the index of a member
	loads  []int     // by member, its number of partitions
}

func newTable(g *Group) *table {
	t := &table{Group: g, owners: make([][]int32, len(g.Topics)), loads: make([]int, len(g.Members))}
	for i, topic := range g.Topics {
		t.owners[i] = slices.Repeat([]int32{nobody}, int(topic.Partitions))
	}
	return t
}

// give moves a partition to a member, or to nobody.
func (t *table) give(topic int, partition int, member int32) {
	if from := t.owners[topic][partition]; from != nobody {
		t.loads[from]--
	}
	if t.owners[topic][partition] = member; member != nobody {
		t.loads[member]++
	}
}

// subscribers returns the members of each topic, in the given order.
func (t *table) subscribers(order []int32) [][]int32 {
	of := make([][]int32, len(t.Topics))
	if len(t.Subscriptions) == 1 {
		for _, topic := range t.Subscriptions[0] {
			of[topic] = order
		}
		return of
	}
	for _, m := range order {
		for _, topic := range t.Subscriptions[t.Members[m].Subscription] {
			of[topic] = append(of[topic], m)
		}
	}
	return of
}

// indexes returns the indexes of all members.
func (t *table) indexes() []int32 {
	all := make([]int32, len(t.Members))
	for i := range all {
		all[i] = int32(i)
	}
	return all
}

func (t *table) result() [][]Partition {
	total := 0
	for _, n := range t.loads {
		total += n
	}
	shares, rest := make([][]Partition, len(t.Members)), make([]Partition, total)
	for m, n := range t.loads {
		shares[m], rest = rest[:0:n], rest[n:]
	}
	for topic, owners := range t.owners {
		for p, m := range owners {
			if m != nobody {
				shares[m] = append(shares[m], Partition{t.Topics[topic].ID, int32(p)})
			}
		}
	}
	return shares
}

// Range gives each subscriber of a topic a run of its partitions. Topics with the same size and subscribers are
// distributed alike, as joins of them need. Static members come first, so that a restart moves nothing.
func Range(g *Group) [][]Partition {
	t := newTable(g)
	order := t.indexes()
	slices.SortStableFunc(order, func(a, b int32) int {
		x, y := g.Members[a].Instance, g.Members[b].Instance
		if x == "" || y == "" {
			return cmp.Compare(y, x)
		}
		return cmp.Compare(x, y)
	})
	for topic, members := range t.subscribers(order) {
		size, next := len(t.owners[topic]), 0
		for i, m := range members[:min(len(members), size)] {
			n := size / len(members)
			if i < size%len(members) {
				n++
			}
			for range n {
				t.give(topic, next, m)
				next++
			}
		}
	}
	return t.result()
}
