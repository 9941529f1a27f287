package share

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
)

func (a Assignment) partitions() (all []state.Partition) {
	for _, of := range a {
		for _, p := range of.Indexes {
			all = append(all, state.Partition{TopicID: of.TopicID, Partition: p})
		}
	}
	return all
}

// checkSpread returns an error unless the assignments are what the simple assignor promises.
func checkSpread(subscriptions [][]string, topics []NamedPartitions, got []Assignment) error {
	pools := [][]NamedPartitions{topics}
	if slices.ContainsFunc(subscriptions, func(s []string) bool { return !slices.Equal(s, subscriptions[0]) }) {
		pools = slices.Collect(slices.Chunk(topics, 1))
	}
	left := 0
	for _, a := range got {
		left += len(a.partitions())
	}
	for _, pool := range pools {
		holders := map[state.Partition]int{}
		for _, t := range pool {
			for _, p := range (Assignment{t.Partitions}).partitions() {
				holders[p] = 0
			}
		}
		var loads []int
		for i, a := range got {
			if len(holders) == 0 || !slices.Contains(subscriptions[i], pool[0].Name) {
				continue
			}
			load := 0
			for _, p := range slices.Compact(a.partitions()) {
				if _, in := holders[p]; in {
					holders[p]++
					load++
				}
			}
			loads, left = append(loads, load), left-load
		}
		if len(loads) > 0 && (slices.Min(loads) == 0 || slices.Max(loads)-slices.Min(loads) > 1) {
			return fmt.Errorf("the members have %v partitions", loads)
		}
		for p, n := range holders {
			if want := (len(loads) + len(holders) - 1) / len(holders); n != want {
				return fmt.Errorf("%d members have %v, want %d", n, p, want)
			}
		}
	}
	if left != 0 {
		return fmt.Errorf("%d partitions are repeated, unknown or not subscribed to", left)
	}
	return nil
}

func TestTheAssignorIsCompleteBalancedAndSticky(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		names := []string{"a", "b", "c"}[:1+r.IntN(3)]
		var members []subscriber
		for range 15 {
			var topics []NamedPartitions
			for i, name := range names {
				topics = append(topics, NamedPartitions{name, Partitions{cluster.TopicID{byte(i + 1)}, allIndexes(r.Int32N(7))}})
			}
			members = slices.DeleteFunc(members, func(subscriber) bool { return r.IntN(5) == 0 })
			for range 1 + r.IntN(4) {
				joined := subscriber{topics: names}
				if seed%2 == 1 {
					joined.topics = names[r.IntN(len(names)):]
				}
				members = slices.Insert(members, r.IntN(len(members)+1), joined)
			}
			var subscriptions [][]string
			for _, m := range members {
				subscriptions = append(subscriptions, m.topics)
			}
			topics = slices.DeleteFunc(topics, func(t NamedPartitions) bool { return !slices.Contains(slices.Concat(subscriptions...), t.Name) })
			got := simple(members, topics)
			if err := checkSpread(subscriptions, topics, got); err != nil {
				t.Fatalf("seed %d: %v in %v", seed, err, got)
			}
			for i := range members {
				members[i].before = got[i]
			}
			if again := simple(members, topics); !slices.EqualFunc(got, again, Assignment.equal) {
				t.Fatalf("seed %d: partitions move without a reason:\n%v\n%v", seed, got, again)
			}
		}
	}
}

func TestANewMemberMovesOnlyItsOwnPartitions(t *testing.T) {
	topics := []NamedPartitions{{"t", Partitions{cluster.TopicID{1}, allIndexes(100)}}}
	var members []subscriber
	for range 30 {
		members = append(members, subscriber{topics: []string{"t"}})
		got := simple(members, topics)
		for i, m := range members[:len(members)-1] {
			if slices.ContainsFunc(got[i].partitions(), func(p state.Partition) bool { return !slices.Contains(m.before.partitions(), p) }) {
				t.Fatalf("of %d members, number %d gets new partitions: %v after %v", len(members), i, got[i], m.before)
			}
		}
		for i := range members {
			members[i].before = got[i]
		}
	}
}
