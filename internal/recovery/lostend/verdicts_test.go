package lostend

import (
	"slices"
	"testing"

	"klamm/internal/broker/txn"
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
