package cluster

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func brokersWithoutRacks(n int) []BrokerRack {
	out := make([]BrokerRack, n)
	for i := range out {
		out[i].ID = BrokerID(i)
	}
	return out
}

func TestAssignmentWithoutRacksFollowsKafkasExample(t *testing.T) {
	// The table in the comment of Kafka's AdminUtils: five brokers, ten partitions, three replicas, start 0, shift 0.
	got, err := AssignReplicas(brokersWithoutRacks(5), 10, 3, AssignmentStart{}, nil)
	if err.Failed() {
		t.Fatal(err)
	}
	want := [][]BrokerID{
		{0, 1, 2}, {1, 2, 3}, {2, 3, 4}, {3, 4, 0}, {4, 0, 1},
		{0, 2, 3}, {1, 3, 4}, {2, 4, 0}, {3, 0, 1}, {4, 1, 2},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func TestLeadersAlternateBetweenRacks(t *testing.T) {
	// Kafka: six brokers in three racks become 0 (r1), 3 (r2), 1 (r3), 5 (r1), 4 (r2), 2 (r3).
	brokers := []BrokerRack{{0, "rack1"}, {1, "rack3"}, {2, "rack3"}, {3, "rack2"}, {4, "rack2"}, {5, "rack1"}}
	order := alternateRacks(brokers)
	if d := cmp.Diff([]BrokerRack{{0, "rack1"}, {3, "rack2"}, {1, "rack3"}, {5, "rack1"}, {4, "rack2"}, {2, "rack3"}}, order); d != "" {
		t.Fatal(d)
	}
	got, err := AssignReplicas(brokers, 7, 3, AssignmentStart{}, nil)
	if err.Failed() {
		t.Fatal(err)
	}
	for p, replicas := range got {
		if want := order[p%len(order)].ID; replicas[0] != want {
			t.Errorf("partition %d has the replicas %v, want %d first", p, replicas, want)
		}
	}
}

func TestAssignmentRefusals(t *testing.T) {
	for _, c := range []struct {
		name           string
		brokers        []BrokerRack
		partitions, rf int
		want           APIError
	}{
		{"no partitions", brokersWithoutRacks(3), 0, 1, APIError{Code: InvalidPartitions, Message: "Number of partitions must be larger than 0."}},
		{"no replicas", brokersWithoutRacks(3), 1, 0, APIError{Code: InvalidReplicationFactor, Message: "Replication factor must be larger than 0."}},
		{"more replicas than brokers", brokersWithoutRacks(3), 1, 9,
			APIError{Code: InvalidReplicationFactor, Message: "Replication factor: 9 larger than available brokers: 3."}},
		{"no brokers", nil, 1, 1, APIError{Code: InvalidReplicationFactor, Message: "Replication factor: 1 larger than available brokers: 0."}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := AssignReplicas(c.brokers, c.partitions, c.rf, RandomStart, nil)
			if err != c.want || got != nil {
				t.Errorf("got %v, %+v; want %+v", got, err, c.want)
			}
		})
	}
}

func TestAssignmentAddsPartitionsOnThePatternOfTheExistingOnes(t *testing.T) {
	all, _ := AssignReplicas(brokersWithoutRacks(4), 9, 2, AssignmentStart{Index: 2}, nil)
	head, _ := AssignReplicas(brokersWithoutRacks(4), 3, 2, AssignmentStart{Index: 2}, nil)
	if d := cmp.Diff(all[:3], head); d != "" {
		t.Error(d)
	}
	// Within one round the shift does not move, so the tail of a round is the same whether made at once or later.
	tail, _ := AssignReplicas(brokersWithoutRacks(4), 1, 2, AssignmentStart{Index: 2, Partition: 3}, nil)
	if d := cmp.Diff(all[3:4], tail); d != "" {
		t.Error(d)
	}
}

// TestAssignmentIsBalanced checks for any cluster: replicas are distinct and known, first replicas differ by at most
// one per broker, and as many racks are used as there are racks or replicas.
func TestAssignmentIsBalanced(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 12).Draw(t, "brokers")
		racks := rapid.IntRange(0, n).Draw(t, "racks")
		brokers := make([]BrokerRack, n)
		for i := range brokers {
			brokers[i].ID = BrokerID(i * 3)
			if racks > 0 {
				brokers[i].Rack = string(rune('a' + rapid.IntRange(0, racks-1).Draw(t, "rack")))
			}
		}
		rf := rapid.IntRange(1, n).Draw(t, "rf")
		partitions := rapid.IntRange(1, 60).Draw(t, "partitions")
		got, err := AssignReplicas(brokers, partitions, rf, RandomStart, func(n int) int { return rapid.IntRange(0, n-1).Draw(t, "start") })
		if err.Failed() || len(got) != partitions {
			t.Fatalf("got %d lists, %+v", len(got), err)
		}
		rackOf := map[BrokerID]string{}
		distinctRacks := map[string]bool{}
		for _, b := range brokers {
			rackOf[b.ID] = b.Rack
			distinctRacks[b.Rack] = true
		}
		firsts := map[BrokerID]int{}
		for _, replicas := range got {
			firsts[replicas[0]]++
			used := map[string]bool{}
			for i, id := range replicas {
				rack, known := rackOf[id]
				if !known || slices.Contains(replicas[:i], id) {
					t.Fatalf("replicas %v name an unknown broker or one twice", replicas)
				}
				used[rack] = true
			}
			if len(replicas) != rf || len(used) != min(rf, len(distinctRacks)) && racks > 0 {
				t.Fatalf("replicas %v use %d racks of %d, want %d replicas", replicas, len(used), len(distinctRacks), rf)
			}
		}
		for _, b := range brokers {
			if c := firsts[b.ID]; c < partitions/n || c > (partitions+n-1)/n {
				t.Fatalf("broker %d leads %d of %d partitions on %d brokers", b.ID, c, partitions, n)
			}
		}
	})
}

// The racks of the replicas are those that the StripedReplicaPlacer of Kafka 4.4.0 has chosen for each of 840
// partitions. A dash is a broker without a rack, and ! marks a stopped one.
func TestReplicasAreInTheSameRacksAsWithKafka4(t *testing.T) {
	for _, c := range [][2]string{
		{"a a -", "- a a"}, {"a a -", "- a"}, {"a a a b", "a b"}, {"a a a b b b", "a a b b"},
		{"a a a a b b c", "a a b b c"}, {"a a b b c!", "a b c!"}, {"a a b b! c! c!", "a b c!"}, {"a a a b!", "a b!"},
		{"a a b! c!", "a b! c!"}, {"a a a b b!", "a a b b!"}, {"- - - -!", "- - -"}, {"a a b!", "a"},
	} {
		names, want := strings.Fields(c[0]), strings.Fields(c[1])
		var live, stopped []BrokerRack
		for id, name := range names {
			if b := (BrokerRack{BrokerID(id), strings.Trim(name, "-!")}); strings.HasSuffix(name, "!") {
				stopped = append(stopped, b)
			} else {
				live = append(live, b)
			}
		}
		lists, e := AssignWithStopped(live, stopped, 840, len(want), RandomStart, rand.New(rand.NewPCG(1, 2)).IntN)
		if e.Failed() {
			t.Fatalf("%s: %v", names, e)
		}
		counts := make([]int, len(names))
		for _, replicas := range lists {
			var got []string
			for _, id := range replicas {
				got = append(got, names[id])
				counts[id]++
			}
			if strings.HasSuffix(got[0], "!") || !slices.Equal(slices.Sorted(slices.Values(got)), want) {
				t.Fatalf("%s: replicas in %s, want %s with a live leader", names, got, want)
			}
		}
		for id, name := range names {
			if d := counts[id] - counts[slices.Index(names, name)]; max(d, -d) > 2 {
				t.Errorf("%s: the brokers of a rack have unequal shares: %v", names, counts)
			}
		}
	}
}

func TestAddedPartitionsContinueWithTheNextLeaderInRacks(t *testing.T) {
	brokers := []BrokerRack{{0, "a"}, {1, "a"}, {2, "b"}, {3, "b"}}
	for first := range brokers {
		head, _ := AssignReplicas(brokers, 2, 2, AssignmentStart{Index: first}, nil)
		tail, _ := AssignReplicas(brokers, 2, 2, AssignmentStart{Index: int(head[0][0]), Partition: 2}, nil)
		if len(map[BrokerID]bool{head[0][0]: true, head[1][0]: true, tail[0][0]: true, tail[1][0]: true}) != 4 {
			t.Errorf("%v and then %v: want each broker to lead once", head, tail)
		}
	}
}
