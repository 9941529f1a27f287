package controller

import (
	"slices"
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestAStateTellsSinceWhenReplicasAreOutOfTheISR(t *testing.T) {
	since := func(leader cluster.LeaderEpoch, partition cluster.PartitionEpoch) []cluster.Departure {
		return []cluster.Departure{{Replica: 2, At: cluster.StateEpochs{Leader: leader, Partition: partition}}}
	}
	type state = cluster.LeaderAndISR
	both := state{LeaderEpoch: 5, PartitionEpoch: 8, ISR: ids(1, 2)}
	alone := state{LeaderEpoch: 5, PartitionEpoch: 8, ISR: ids(1)}
	elected := state{LeaderEpoch: 6, PartitionEpoch: 8, ISR: ids(1)}
	known, restored, stale := alone, alone, alone
	known.Left = since(3, 0)
	restored.Left, restored.Restored = known.Left, true
	stale.Left, stale.PartitionEpoch = known.Left, 7
	for name, c := range map[string]struct {
		old  *state
		next state
		want []cluster.Departure
	}{
		"it was never a member":               {nil, state{ISR: ids(1)}, since(0, 0)},
		"it leaves with a new leader epoch":   {&both, elected, since(6, 0)},
		"its leader removes it":               {&both, alone, since(5, 9)},
		"it stays out":                        {&known, elected, since(3, 0)},
		"it returns":                          {&known, both, nil},
		"another writer has dropped the note": {&alone, elected, since(6, 0)},
		"the store was put back":              {&restored, elected, since(6, 0)},
		"states in between are unknown":       {&stale, elected, since(6, 9)},
	} {
		if got := departures(ids(1, 2), c.old, c.next); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
