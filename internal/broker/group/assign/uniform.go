package assign

import (
	"cmp"
	"container/heap"
	"slices"

	"klamm/internal/protocol/cluster"
)

// Uniform gives all members about the same number of partitions, and moves few of them. If all have the same topics,
// their numbers differ by at most one, and no assignment like that moves fewer.
func Uniform(g *Group) [][]Partition {
	t := newTable(g)
	t.keepCurrent()
	if len(g.Subscriptions) == 1 && len(g.Members) > 0 {
		t.level()
	} else {
		t.levelByTopic()
	}
	return t.result()
}

// keepCurrent gives the members those of their former partitions that exist, and that they still subscribe to.
func (t *table) keepCurrent() {
	indexes := make(map[cluster.TopicID]int, len(t.Topics))
	for i, topic := range t.Topics {
		indexes[topic.ID] = i
	}
	for m, member := range t.Members {
		topic, subscribed := 0, false
		for i, p := range member.Current {
			if i == 0 || p.Topic != member.Current[i-1].Topic {
				if topic, subscribed = indexes[p.Topic]; subscribed {
					_, subscribed = slices.BinarySearch(t.Subscriptions[member.Subscription], topic)
				}
			}
			if subscribed && p.Index >= 0 && p.Index < t.Topics[topic].Partitions {
				t.give(topic, int(p.Index), int32(m))
			}
		}
	}
}

// level balances members with the same topics.
func (t *table) level() {
	topics, quotas := t.Subscriptions[0], t.quotas()
	// A member gives up the same share of each topic, and free partitions are dealt in turns. So a busy topic is
	// spread, too. As in Kafka, it keeps the first partitions of a topic.
	had, seen, surplus := slices.Clone(t.loads), make([]int, len(t.Members)), make([]int, len(t.Members))
	for _, topic := range topics {
		for _, m := range t.owners[topic] {
			if m == nobody || had[m] <= quotas[m] {
				continue
			}
			if seen[m]++; seen[m]*quotas[m]/had[m] == (seen[m]-1)*quotas[m]/had[m] {
				surplus[m]++
			}
		}
		for p, m := range slices.Backward(t.owners[topic]) {
			if m != nobody && surplus[m] > 0 {
				surplus[m]--
				t.give(topic, p, nobody)
			}
		}
	}
	isFull := func(m int32) bool { return t.loads[m] == quotas[m] }
	turns, next := slices.DeleteFunc(t.indexes(), isFull), 0
	for _, topic := range topics {
		for p, m := range t.owners[topic] {
			if m != nobody {
				continue
			}
			t.give(topic, p, turns[next])
			if next++; next == len(turns) {
				turns, next = slices.DeleteFunc(turns, isFull), 0
			}
		}
	}
}

// quotas returns the number of partitions for each member. The remainder goes first to those that have it already.
func (t *table) quotas() []int {
	total := 0
	for _, topic := range t.Subscriptions[0] {
		total += len(t.owners[topic])
	}
	each, left := total/len(t.Members), total%len(t.Members)
	quotas := slices.Repeat([]int{each}, len(t.Members))
	for _, hasIt := range []bool{true, false} {
		for m, load := range t.loads {
			if left > 0 && load > each == hasIt {
				quotas[m]++
				left--
			}
		}
	}
	return quotas
}

// roundsMax limits the time of levelByTopic. Usual groups need two or three rounds.
const roundsMax = 32

// levelByTopic balances members with different topics, until no partition can go to a member with two fewer.
func (t *table) levelByTopic() {
	subscribers := t.subscribers(t.indexes())
	var topics []int
	for topic, members := range subscribers {
		if len(members) > 0 {
			topics = append(topics, topic)
		}
	}
	// Topics that leave little choice come first: those with most partitions per subscriber, then with few subscribers.
	slices.SortStableFunc(topics, func(a, b int) int {
		na, nb := len(subscribers[a]), len(subscribers[b])
		return cmp.Or(cmp.Compare(len(t.owners[b])*na, len(t.owners[a])*nb), cmp.Compare(na, nb))
	})
	for _, topic := range topics {
		t.fill(topic, subscribers[topic])
	}
	for range roundsMax {
		moved := false
		for _, topic := range topics {
			moved = t.balance(topic, subscribers[topic]) || moved
		}
		if !moved {
			return
		}
	}
}

// fill gives each free partition of a topic to the subscriber with the fewest.
func (t *table) fill(topic int, subscribers []int32) {
	if !slices.Contains(t.owners[topic], nobody) {
		return
	}
	takers := t.rank(subscribers, 1)
	for p, m := range t.owners[topic] {
		if m == nobody {
			t.give(topic, p, takers[0].member)
			takers.raiseFirst()
		}
	}
}

// balance moves partitions of a topic from the members with the most to those with the fewest. It reports whether it
// has moved any.
func (t *table) balance(topic int, subscribers []int32) bool {
	byLoad := func(a, b int32) int { return cmp.Compare(t.loads[a], t.loads[b]) }
	owners := t.owners[topic]
	if len(owners) == 0 || t.loads[slices.MaxFunc(owners, byLoad)]-t.loads[slices.MinFunc(subscribers, byLoad)] < 2 {
		return false
	}
	var holders []int32
	held := map[int32][]int{}
	for p, m := range owners {
		if held[m] = append(held[m], p); len(held[m]) == 1 {
			holders = append(holders, m)
		}
	}
	// No member both gives and takes, so each ranking can ignore the changes in the other.
	givers, takers := t.rank(holders, -1), t.rank(subscribers, 1)
	for len(givers) > 0 && t.loads[givers[0].member]-t.loads[takers[0].member] >= 2 {
		from := givers[0].member
		last := len(held[from]) - 1
		t.give(topic, held[from][last], takers[0].member)
		takers.raiseFirst()
		if held[from] = held[from][:last]; last == 0 {
			heap.Pop(&givers)
		} else {
			givers.raiseFirst()
		}
	}
	return true
}

// ranking is a heap of members, with the lowest key first.
type ranking []ranked

type ranked struct {
	key    int
	member int32
}

// rank ranks members by their loads times sign.
func (t *table) rank(members []int32, sign int) ranking {
	r := make(ranking, len(members))
	for i, m := range members {
		r[i] = ranked{sign * t.loads[m], m}
	}
	heap.Init(&r)
	return r
}

func (r *ranking) raiseFirst() {
	(*r)[0].key++
	heap.Fix(r, 0)
}

func (r *ranking) Len() int      { return len(*r) }
func (r *ranking) Swap(i, j int) { (*r)[i], (*r)[j] = (*r)[j], (*r)[i] }
func (r *ranking) Push(v any)    { *r = append(*r, v.(ranked)) }

func (r *ranking) Less(i, j int) bool {
	a, b := (*r)[i], (*r)[j]
	return a.key < b.key || a.key == b.key && a.member < b.member
}

func (r *ranking) Pop() any {
	last := (*r)[len(*r)-1]
	*r = (*r)[:len(*r)-1]
	return last
}
