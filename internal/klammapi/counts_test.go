package klammapi

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestPartitionsAreCountedByTheirState(t *testing.T) {
	var n PartitionCounts
	for _, p := range []struct {
		Leader         int32
		Copies, InSync Brokers
	}{
		{Leader: 1, Copies: Brokers{1, 2}, InSync: Brokers{1, 2}},
		{Leader: 2, Copies: Brokers{1, 2}, InSync: Brokers{1, 2}}, // an election would move it
		{Leader: 2, Copies: Brokers{1, 2}, InSync: Brokers{2}},
		{Leader: -1, Copies: Brokers{3}, InSync: Brokers{3}},
	} {
		AddPartition(&n, p.Leader, p.Copies, p.InSync)
	}
	want := PartitionCounts{All: 4, Leaderless: 1, NotInSync: 1, LastCopy: 1, Elsewhere: 2, ToElect: 1, Brokers: map[int32]*BrokerCounts{
		1: {Leads: 1, Prefers: 3, Copies: 3, Behind: 1}, 2: {Leads: 2, Copies: 3}, 3: {Prefers: 1, Copies: 1}}}
	if diff := cmp.Diff(want, n); diff != "" {
		t.Error(diff)
	}
}
