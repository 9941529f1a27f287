package share

import (
	"bytes"
	"cmp"
	"slices"

	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

// Assignor is the name of the only assignor.
const Assignor = "simple"

// Partitions are some partitions of a topic.
type Partitions struct {
	TopicID cluster.TopicID
	Indexes []int32 // sorted
}

// Assignment has the partitions of a member, sorted by topic id. It is never changed, only replaced.
type Assignment []Partitions

func (a Assignment) equal(b Assignment) bool {
	return slices.EqualFunc(a, b, func(x, y Partitions) bool { return x.TopicID == y.TopicID && slices.Equal(x.Indexes, y.Indexes) })
}

// assignedTopicBytes is the memory of a Partitions without its indexes.
const assignedTopicBytes = 48

func (a Assignment) bytes() (n int) {
	for _, of := range a {
		n += assignedTopicBytes + partitionBytes*len(of.Indexes)
	}
	return n
}

func compareIDs(a, b cluster.TopicID) int { return bytes.Compare(a[:], b[:]) }

// assignmentOf sorts partitions and groups them by topic. The result is not nil.
func assignmentOf(partitions []state.Partition) Assignment {
	slices.SortFunc(partitions, func(a, b state.Partition) int {
		return cmp.Or(compareIDs(a.TopicID, b.TopicID), cmp.Compare(a.Partition, b.Partition))
	})
	a := Assignment{}
	for _, p := range partitions {
		if len(a) == 0 || a[len(a)-1].TopicID != p.TopicID {
			a = append(a, Partitions{TopicID: p.TopicID})
		}
		a[len(a)-1].Indexes = append(a[len(a)-1].Indexes, p.Partition)
	}
	return a
}

// subscriber is a member as the assignor sees it.
type subscriber struct {
	topics []string // sorted
	before Assignment
}

// simple returns the assignment of each member. If all have one subscription, it spreads all partitions over them.
// Otherwise it spreads each topic over its subscribers.
func simple(members []subscriber, topics []NamedPartitions) []Assignment {
	hands := make([]*hand, len(members))
	for i := range members {
		hands[i] = &hand{subscriber: &members[i]}
	}
	if !slices.ContainsFunc(members, func(m subscriber) bool { return !slices.Equal(m.topics, members[0].topics) }) {
		spread(hands, topics)
	} else {
		for i, t := range topics {
			spread(slices.DeleteFunc(slices.Clone(hands), func(h *hand) bool {
				_, subscribes := slices.BinarySearch(h.topics, t.Name)
				return !subscribes
			}), topics[i:i+1])
		}
	}
	out := make([]Assignment, len(members))
	for i, h := range hands {
		out[i] = assignmentOf(h.has)
	}
	return out
}

// hand collects the partitions of a member.
type hand struct {
	*subscriber
	has     []state.Partition
	earlier int // the partitions in has from earlier calls of spread
}

func (h *hand) load() int { return len(h.has) - h.earlier }

// keep takes partitions that the member had before, until it has limit. It skips those that no member may take any
// more.
func (h *hand) keep(topics []NamedPartitions, vacancies map[state.Partition]int, limit int) {
	for _, t := range topics {
		at, had := slices.BinarySearchFunc(h.before, t.TopicID, func(p Partitions, id cluster.TopicID) int { return compareIDs(p.TopicID, id) })
		if !had {
			continue
		}
		for _, index := range h.before[at].Indexes {
			if p := (state.Partition{TopicID: t.TopicID, Partition: index}); h.load() < limit && vacancies[p] > 0 {
				h.has = append(h.has, p)
				vacancies[p]--
			}
		}
	}
}

// spread gives each partition to as few members as it takes for all to have one. The members' numbers differ by at most
// one, and they keep what they had as far as that allows.
func spread(hands []*hand, topics []NamedPartitions) {
	var partitions []state.Partition
	for _, t := range topics {
		for _, index := range t.Indexes {
			partitions = append(partitions, state.Partition{TopicID: t.TopicID, Partition: index})
		}
	}
	if len(hands) == 0 || len(partitions) == 0 {
		return
	}
	sharers := (len(hands) + len(partitions) - 1) / len(partitions)
	quota, extras := sharers*len(partitions)/len(hands), sharers*len(partitions)%len(hands)
	vacancies := make(map[state.Partition]int, len(partitions))
	for _, p := range partitions {
		vacancies[p] = sharers
	}
	slices.SortStableFunc(hands, func(a, b *hand) int { return len(a.has) - len(b.has) }) // the least loaded get the extras
	for _, h := range hands {
		h.earlier = len(h.has)
		if h.keep(topics, vacancies, quota+min(extras, 1)); h.load() > quota {
			extras--
		}
	}
	// If partitions are shared, the quota is 1. So a member below it cannot have the partition yet.
	below := slices.DeleteFunc(slices.Clone(hands), func(h *hand) bool { return h.load() >= quota })
	for _, p := range partitions {
		for range vacancies[p] {
			if len(below) == 0 {
				h := hands[slices.IndexFunc(hands, func(h *hand) bool { return h.load() == quota && !slices.Contains(h.has[h.earlier:], p) })]
				h.has = append(h.has, p)
				continue
			}
			h := below[0]
			if h.has, below = append(h.has, p), below[1:]; h.load() < quota {
				below = append(below, h)
			}
		}
	}
}
