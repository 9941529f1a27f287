package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/growth"
)

// fakeMembers is a membership of a type with a journal.
type fakeMembers struct {
	Membership
	status Status
}

func (m fakeMembers) Status() Status { return m.status }

// One request must not block the groups of a partition for minutes, although the filter of ListGroups may name as many
// states as fit into a request.
func TestAListMayNameManyStates(t *testing.T) {
	c := New(Config{})
	for i := range 5000 {
		c.open(fmt.Sprint("g", i))
	}
	c.groups["g7"].members = fakeMembers{status: Status{Type: Consumer, State: Stable}}
	states := slices.Repeat([]string{"nosuch"}, 500_000)
	began := growth.CPUTime()
	if got := c.list(append(states, "stable")); !slices.Equal(got.Groups, []Overview{{Group: "g7", State: "Stable", Type: Consumer}}) {
		t.Errorf("%d groups: %+v", len(got.Groups), got.Groups[:min(3, len(got.Groups))])
	}
	if got := c.list(nil); len(got.Groups) != len(c.groups) {
		t.Errorf("%d groups without a filter", len(got.Groups))
	}
	if took := growth.CPUTime() - began; took > 3*time.Second {
		t.Errorf("it took %v", took)
	}
}

// The record of each entry has the group's name, and each entry of a transaction is compared with the others.
func TestARepeatedPartitionIsCommittedOnce(t *testing.T) {
	for _, txn := range []*Producer{nil, {ID: 7}} {
		c := New(Config{})
		c.Step(0, Loaded{})
		tp := cluster.TopicPartition{Topic: "t"}
		e := Commit{Group: "g", Generation: -1, Txn: txn}
		for offset := range int64(3) {
			e.Offsets = append(e.Offsets, CommitOffset{TopicPartition: tp, Offset: offset, CommitTimestamp: -1, ExpireTimestamp: -1})
		}
		a := c.Step(0, e)[0].(Append)
		c.Step(0, Appended{Append: a.ID})
		c.Step(0, TxnEnded{ProducerID: 7, Commit: true})
		if g := c.groups["g"]; len(a.Records) != 1 || g.offsets.of(tp).offset != 2 || g.offsets.appending > 0 {
			t.Errorf("%d records, offset %d, in flight %v; want one record with the last offset",
				len(a.Records), g.offsets.of(tp).offset, g.offsets.appending)
		}
		a = c.Step(0, e)[0].(Append)
		got := c.Step(0, Appended{a.ID, cluster.NotCoordinator})[0].(Reply).Value.(CommitResult)
		if !slices.Equal(got.Errs, repeat(cluster.NotCoordinator, len(e.Offsets))) {
			t.Errorf("not all entries have the error of the append: %v", got.Errs)
		}
	}
}
