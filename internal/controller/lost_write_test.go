package controller

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestAWriteWithALostResponseOnlyCountsIfTheStoreHasIt(t *testing.T) {
	written := cluster.LeaderAndISR{Leader: 2, PartitionEpoch: 4}
	for name, test := range map[string]struct {
		stored cluster.LeaderAndISR
		want   ItemStatus
	}{
		"not applied": {cluster.LeaderAndISR{Leader: 1, PartitionEpoch: 4}, 0},
		"applied":     {cluster.LeaderAndISR{Leader: 2, PartitionEpoch: 5}, ItemOK},
		"overtaken":   {cluster.LeaderAndISR{Leader: 1, PartitionEpoch: 5}, ItemConflict},
	} {
		if got := resolveSet(ItemResult{Status: ItemOK, State: test.stored}, written).Status; got != test.want {
			t.Errorf("%s: the status is %v, want %v", name, got, test.want)
		}
	}
}
