package lostend

import (
	"slices"
	"testing"

	"klamm/internal/broker/txn"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

func TestAProducerIsOnlyUnknownIfAllCoordinatorsSaySo(t *testing.T) {
	knowsFirst := verdicts{Known: map[int]txn.Verdict{0: txn.MustCommit}}
	for name, c := range map[string]struct {
		coordinators int
		responses    []verdicts
		want         []txn.Verdict
	}{
		"all respond":         {2, []verdicts{knowsFirst, {Partition: 1}}, []txn.Verdict{txn.MustCommit, txn.MustAbort}},
		"one is away":         {2, []verdicts{knowsFirst}, []txn.Verdict{txn.MustCommit, txn.Undecided}},
		"an id is unreadable": {2, []verdicts{knowsFirst, {Partition: 1, Partial: true}}, []txn.Verdict{txn.MustCommit, txn.Undecided}},
		"no metadata yet":     {0, nil, []txn.Verdict{txn.Undecided, txn.Undecided}},
	} {
		got, err := decide(2, c.coordinators, c.responses)
		if !slices.Equal(got, c.want) || (err != nil) != slices.Contains(c.want, txn.Undecided) {
			t.Errorf("%s: got %q and error %v, want %q", name, got, err, c.want)
		}
	}
}

func TestAReplacedCoordinatorHasNoSay(t *testing.T) {
	store := memstore.New().Client()
	for partition := range int32(2) {
		state := coord.EncodePartitionState(cluster.LeaderAndISR{Leader: 1, LeaderEpoch: 4, ISR: []cluster.BrokerID{1}})
		if err := coord.CreateRecursive(t.Context(), store, coord.PartitionStatePath(stateOf(partition)), state); err != nil {
			t.Fatal(err)
		}
	}
	present, replaced, unknown := verdicts{Epoch: 4}, verdicts{Partition: 1, Epoch: 3}, verdicts{Partition: 2}
	got, err := withoutReplaced(t.Context(), store, []verdicts{present, replaced, unknown})
	if err != nil || len(got) != 1 || got[0].Partition != 0 {
		t.Errorf("got %+v, %v; want only the response of partition 0", got, err)
	}
}
