package merge

import (
	"testing"

	"klamm/internal/protocol/klammapi"
)

func TestThePartitionerOfOldRecordsIsFound(t *testing.T) {
	keys := []string{"alice", "bob", "order-17", "東京"}
	for want, partitions := range map[string][]int{
		"Java":       {8, 4, 1, 12}, // by librdkafka's murmur2
		"librdkafka": {5, 2, 8, 1},  // by kcat
		"sarama":     {7, 8, 11, 5}, // by sarama 1.61
		"":           {8, 4, 8, 1},  // two clients
	} {
		var v votes
		for i, key := range keys {
			v.count([]byte(key), partitions[i], 13)
		}
		v.count(nil, 3, 13)
		if got := v.placement(); got.Partitioner != want || got.Sampled != len(keys) || got.Ambiguous {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}

func TestAGuessAmongPartitionersIsMarked(t *testing.T) {
	got := votes{Records: 10, Matches: [...]int{2, 9, 9}}.placement()
	if want := (klammapi.KeyPlacement{Partitioner: "librdkafka", Sampled: 10, Explained: 9, Ambiguous: true}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
