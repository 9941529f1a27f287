package lostend

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"klamm/internal/broker/group"
	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

var (
	orders, ordersID = cluster.TopicPartition{Topic: "orders"}, cluster.TopicID{1}
	groups0, groups1 = coordinatorOfGroups(0), coordinatorOfGroups(1)
)

func coordinatorOfGroups(n int32) cluster.TopicPartition {
	return cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: n}
}

// endOfOrders is the end at which orders has continued with a leader epoch.
func endOfOrders(epoch cluster.LeaderEpoch, end int64) cluster.LostEnd {
	return cluster.LostEnd{TopicPartition: orders, TopicID: ordersID, Cause: cluster.PowerCut, Epoch: epoch, End: end}
}

// lossAt returns a loss that waits for some coordinators.
func lossAt(ms int64, e cluster.LostEnd, pending ...cluster.TopicPartition) *loss {
	l := &loss{name: fmt.Sprint(ms), Loss: coord.Loss{AtMs: ms, Pending: map[string][]int32{}}, ends: []cluster.LostEnd{e}}
	for _, tp := range pending {
		l.Pending[tp.Topic] = append(l.Pending[tp.Topic], tp.Partition)
	}
	return l
}

func registerOf(losses ...*loss) *Register {
	r := &Register{}
	r.view.Store(newView(losses))
	return r
}

// An offset of 120 from before both losses is in the lost records, although the log has reached 140 again.
func TestAnOffsetIsLoweredToTheLowestEndSinceItsCommit(t *testing.T) {
	r := registerOf(lossAt(2000, endOfOrders(7, 140), groups0), lossAt(1000, endOfOrders(5, 100), groups0))
	if got := lowestEnds(r.view.Load().pending[groups0])[orders].End; got != 100 {
		t.Errorf("a coordinator that has missed both lowers offsets to %d", got)
	}
	for committedMs, want := range map[int64]string{500: "100 true", 1500: "140 true", 2500: "0 false"} {
		if got := fmt.Sprint(r.EndSince(ordersID, 0, committedMs)); got != want {
			t.Errorf("an offset from %d ms: got %s, want %s", committedMs, got, want)
		}
	}
}

func TestALossFollowsItsTopicAndNotItsName(t *testing.T) {
	ofSuccessor := endOfOrders(1, 900)
	ofSuccessor.TopicID = cluster.TopicID{2}
	r := registerOf(lossAt(1000, endOfOrders(7, 100), groups0), lossAt(1500, endOfOrders(5, 120), groups0),
		lossAt(2000, ofSuccessor, groups0))
	if got := r.Latest(cluster.TopicPartition{Topic: "restored"}, ordersID); got == nil || got.Epoch != 7 {
		t.Errorf("under another name, the last loss is %+v; want that of the highest leader epoch", got)
	}
	if got := r.Latest(orders, cluster.TopicID{3}); got != nil {
		t.Errorf("a new topic of the name has the loss %+v", got)
	}
	if got := lowestEnds(r.view.Load().pending[groups0])[orders]; got != ofSuccessor {
		t.Errorf("the offsets of the name are lowered by %+v", got)
	}
}

func TestALossThatIsOnlyReportedHoldsNothingUp(t *testing.T) {
	l := lossAt(1000, endOfOrders(5, 100), groups0)
	l.ReportOnly = true
	r := registerOf(l)
	if _, lost := r.EndSince(ordersID, 0, 0); lost || r.Latest(orders, ordersID) != nil || r.AwaitsReset(0, "") {
		t.Error("it lowers offsets, or makes producers or groups wait")
	}
}

func TestATransactionCoordinatorIsOnlyInDoubtUntilItHasReconciledItsOwnLog(t *testing.T) {
	own := cluster.LostEnd{TopicPartition: stateOf(0), Cause: cluster.PowerCut}
	r := registerOf(lossAt(1000, own, stateOf(0), stateOf(1)))
	if !r.InDoubt(0) || r.InDoubt(1) {
		t.Errorf("in doubt: the one with the loss %t, another one %t", r.InDoubt(0), r.InDoubt(1))
	}
	if registerOf(lossAt(1000, own, stateOf(1))).InDoubt(0) {
		t.Error("it waits for another coordinator")
	}
}

func TestACoordinatorOnlyLeavesALossWhenItHasDoneItsPart(t *testing.T) {
	first, second := lossAt(1000, endOfOrders(5, 100), groups0, groups1), lossAt(2000, endOfOrders(7, 140), groups1)
	registerOf(first, second)
	lowered := func(name string) []group.LoweredOffset {
		return []group.LoweredOffset{{Group: name, TopicPartition: orders, From: 150, To: 100}}
	}
	parts := []*part{{tp: groups0, lowered: lowered("a"), err: errors.New("the sync has failed")}, {tp: groups1, lowered: lowered("b")}}
	done, repairs := progressOf(first, parts)
	if !slices.Equal(done, []cluster.TopicPartition{groups1}) || len(repairs) != 2 {
		t.Errorf("the first loss: done %v, repairs %+v; want both repairs, since a repeat finds nothing to lower", done, repairs)
	}
	done, repairs = progressOf(second, parts)
	if !slices.Equal(done, []cluster.TopicPartition{groups1}) || len(repairs) != 0 {
		t.Errorf("the second loss: done %v, repairs %+v; want no repair, since the first has caused it", done, repairs)
	}
}

func TestTruncatedRecordsAreReportedOnce(t *testing.T) {
	truncated := func(epoch cluster.LeaderEpoch, end int64) cluster.LostEnd {
		e := endOfOrders(epoch, end)
		e.Cause = cluster.LeaderChange
		return e
	}
	cut := truncated(5, 100)
	for name, c := range map[string]struct {
		known cluster.LostEnd
		isNew bool
	}{
		"it was entered before":          {cut, false},
		"another replica has cut more":   {truncated(5, 90), true},
		"a later failover":               {truncated(6, 100), true},
		"the new leader has lost them":   {endOfOrders(5, 100), false},
		"an earlier leader has lost":     {endOfOrders(4, 100), true},
		"the leader has lost later ones": {endOfOrders(6, 110), true},
	} {
		got := newView([]*loss{lossAt(1000, c.known)}).unreported([]cluster.LostEnd{cut})
		if len(got) > 0 != c.isNew {
			t.Errorf("%s: %+v is to be reported", name, got)
		}
	}
}

func TestOnlyACutThatReachesTheLossOfAnUncleanElectionJoinsIt(t *testing.T) {
	for name, c := range map[string]struct {
		epoch          cluster.LeaderEpoch
		end, formerEnd int64
		want           string
	}{
		"it overlaps":          {5, 90, 120, "[90-120]"},
		"it ends there":        {5, 90, 100, "[90-100]"},
		"it ends earlier":      {5, 20, 30, "[100-0 20-30]"},
		"it has later records": {7, 110, 120, "[100-0 110-120]"},
	} {
		election, cut := endOfOrders(6, 100), endOfOrders(c.epoch, c.end)
		election.Cause, cut.Cause, cut.FormerEnd = cluster.UncleanElection, cluster.LeaderChange, c.formerEnd
		stored := []*loss{lossAt(1000, election), lossAt(2000, cut)}
		var got []string
		for _, l := range withCutsJoined(stored) {
			for _, e := range l.ends {
				got = append(got, fmt.Sprint(e.End, "-", e.FormerEnd))
			}
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, want %s", name, got, c.want)
		}
		if stored[0].ends[0] != election {
			t.Errorf("%s: the loss that the coordinators use has become %+v", name, stored[0].ends[0])
		}
	}
}

func TestASweepLeavesOrdinaryTransactionsAlone(t *testing.T) {
	at := func(offset int64, beforeLoss bool) (t replica.UnfinishedTransaction) {
		t.TP, t.FirstOffset, t.BeforeLoss = orders, offset, beforeLoss
		return t
	}
	sweeps := [][]replica.UnfinishedTransaction{{at(1, true), at(2, false), at(3, false)}, {at(2, false), at(4, false)}}
	for lost, want := range map[cluster.TopicPartition]string{orders: "[[1] []]", stateOf(0): "[[1] [2]]"} {
		v := newView([]*loss{lossAt(1000, cluster.LostEnd{TopicPartition: lost})})
		asked := make([][]int64, len(sweeps))
		var due []replica.UnfinishedTransaction
		var seen map[place]bool
		for i, open := range sweeps {
			due, seen = v.due(open, seen)
			for _, t := range due {
				asked[i] = append(asked[i], t.FirstOffset)
			}
		}
		if got := fmt.Sprint(asked); got != want {
			t.Errorf("after a loss in %s, the sweeps ask about %s; want %s", lost, got, want)
		}
	}
}
