package assign

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
)

func topics(sizes ...int32) (all []Topic) {
	for i, n := range sizes {
		all = append(all, Topic{cluster.TopicID{byte('a' + i)}, n})
	}
	return all
}

func show(shares [][]Partition) string {
	var out []string
	for _, share := range shares {
		var s []string
		for _, p := range share {
			s = append(s, fmt.Sprintf("%c%d", p.Topic[0], p.Index))
		}
		out = append(out, strings.Join(s, " "))
	}
	return strings.Join(out, " | ")
}

func TestRangeGivesRunsAndPutsStaticMembersFirst(t *testing.T) {
	g := &Group{Topics: topics(4, 4, 2), Subscriptions: [][]int{{0, 1, 2}, {0, 1}},
		Members: []Member{{}, {Instance: "z"}, {Instance: "y", Subscription: 1}}}
	if got, want := show(Range(g)), "a3 b3 c1 | a2 b2 c0 | a0 a1 b0 b1"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestUniformSpreadsEachTopic(t *testing.T) {
	g := &Group{Topics: topics(4, 4), Subscriptions: [][]int{{0, 1}}, Members: []Member{{}}}
	g.Members = []Member{{Current: Uniform(g)[0]}, {}}
	if got, want := show(Uniform(g)), "a0 a1 b0 b1 | a2 a3 b2 b3"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// randomGroup has former shares with partitions that are gone, of other topics, or in two shares.
func randomGroup(rnd *rand.Rand) *Group {
	g := &Group{Topics: topics(1+rnd.Int32N(9), 1+rnd.Int32N(3), 1+rnd.Int32N(30), 1)}
	for range 1 + rnd.IntN(2)*rnd.IntN(4) {
		g.Subscriptions = append(g.Subscriptions, slices.DeleteFunc([]int{0, 1, 2, 3}, func(int) bool { return rnd.IntN(3) == 0 }))
	}
	g.Members = make([]Member, 1+rnd.IntN(8))
	for i := range g.Members {
		g.Members[i].Subscription = rnd.IntN(len(g.Subscriptions))
	}
	for _, topic := range append(topics(9, 3, 30, 1), Topic{cluster.TopicID{'z'}, 1}) {
		for p := range topic.Partitions {
			if m := rnd.IntN(1 + rnd.IntN(len(g.Members)+2)); m < len(g.Members) {
				g.Members[m].Current = append(g.Members[m].Current, Partition{topic.ID, p})
			}
		}
	}
	return g
}

func TestEachPartitionGoesToOneSubscriber(t *testing.T) {
	for seed := range uint64(2000) {
		for name, assignor := range ByName {
			g := randomGroup(rand.New(rand.NewPCG(seed, 0)))
			g.Members[0].Current = append(g.Members[0].Current, g.Members[len(g.Members)-1].Current...)
			shares := assignor(g)
			wanted, given := map[Partition]bool{}, 0
			for m, share := range shares {
				subscribed := g.Subscriptions[g.Members[m].Subscription]
				for _, topic := range subscribed {
					for p := range g.Topics[topic].Partitions {
						wanted[Partition{g.Topics[topic].ID, p}] = true
					}
				}
				isForeign := func(p Partition) bool { return !wanted[p] || !slices.Contains(subscribed, int(p.Topic[0]-'a')) }
				if given += len(share); slices.ContainsFunc(share, isForeign) || !slices.IsSortedFunc(share, Partition.Compare) {
					t.Fatalf("%s, seed %d: %s", name, seed, show(shares))
				}
			}
			all := slices.Concat(shares...)
			if slices.SortFunc(all, Partition.Compare); given != len(wanted) || len(slices.Compact(all)) != given {
				t.Fatalf("%s, seed %d: %d partitions, and %s", name, seed, len(wanted), show(shares))
			}
		}
	}
}

func TestUniformIsBalancedAndSticky(t *testing.T) {
	for seed := range uint64(2000) {
		g := randomGroup(rand.New(rand.NewPCG(seed, 0)))
		shares := Uniform(g)
		for m, share := range shares {
			for other, member := range g.Members {
				couldMove := func(p Partition) bool {
					return slices.Contains(g.Subscriptions[member.Subscription], int(p.Topic[0]-'a'))
				}
				if len(share) > len(shares[other])+1 && slices.ContainsFunc(share, couldMove) {
					t.Fatalf("seed %d: %d should give to %d: %s", seed, m, other, show(shares))
				}
			}
		}
		if len(g.Subscriptions) == 1 {
			checkFewestMoves(t, seed, g, shares)
		}
		for m := range g.Members {
			g.Members[m].Current = shares[m]
		}
		if again := Uniform(g); show(again) != show(shares) {
			t.Fatalf("seed %d: %s became %s without a cause", seed, show(shares), show(again))
		}
	}
}

// checkFewestMoves compares the partitions that stay with the most that any balanced assignment leaves in place.
func checkFewestMoves(t *testing.T, seed uint64, g *Group, shares [][]Partition) {
	all := slices.Concat(shares...)
	each, extra := len(all)/len(shares), len(all)%len(shares)
	stayed, most := 0, 0
	for m, member := range g.Members {
		had := 0
		for _, p := range member.Current {
			if slices.Contains(all, p) {
				had++
			}
			if slices.Contains(shares[m], p) {
				stayed++
			}
		}
		if most += min(had, each); had > each && extra > 0 {
			most, extra = most+1, extra-1
		}
	}
	if stayed != most {
		t.Fatalf("seed %d: %d partitions stay, but %d could", seed, stayed, most)
	}
}
