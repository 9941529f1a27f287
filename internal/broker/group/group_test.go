package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
)

func TestCommonProtocolsAreThoseOfAllMembers(t *testing.T) {
	for name, tc := range map[string]struct {
		members [][]string
		want    map[string]bool
	}{
		"no member":          {nil, map[string]bool{}},
		"one":                {[][]string{{"a", "b"}}, map[string]bool{"a": true, "b": true}},
		"listed twice":       {[][]string{{"a", "a", "b"}, {"b", "a"}}, map[string]bool{"a": true, "b": true}},
		"twice by one alone": {[][]string{{"a", "a"}, {"b"}}, map[string]bool{}},
		"some":               {[][]string{{"a", "b", "c"}, {"c", "b"}, {"d", "b"}}, map[string]bool{"b": true}},
		"none":               {[][]string{{"a"}, {"b"}, {"a", "b"}}, map[string]bool{}},
	} {
		g := newGroup("g", 0)
		for i, names := range tc.members {
			m := &member{id: fmt.Sprint(i)}
			for _, n := range names {
				m.protocols = append(m.protocols, Protocol{Name: n})
			}
			g.add(m)
		}
		if got := g.commonProtocols(); !maps.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

// One request must not block the groups of a partition for minutes, although a member may list as many protocols as fit
// into a request.
func TestAMemberMayListManyProtocols(t *testing.T) {
	g := newGroup("g", 0)
	m := &member{id: "m"}
	for i := range 300_000 {
		m.protocols = append(m.protocols, Protocol{Name: fmt.Sprint("p", i)})
	}
	g.add(m)
	began := time.Now()
	if got := g.selectProtocol(); got != "p0" {
		t.Errorf("selected %q", got)
	}
	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("it took %v", took)
	}
}

// The same applies to the filter of ListGroups, which all partitions process.
func TestAListMayNameManyStates(t *testing.T) {
	c := New(Config{})
	for i := range 5000 {
		g := newGroup(fmt.Sprint("g", i), 0)
		if i == 7 {
			g.state = Stable
		}
		c.groups[g.id] = g
	}
	states := slices.Repeat([]string{"nosuch"}, 500_000)
	began := time.Now()
	if got := c.list(append(states, "stable")); !slices.Equal(got.Groups, []Overview{{Group: "g7", State: "Stable"}}) {
		t.Errorf("%d groups: %+v", len(got.Groups), got.Groups[:min(3, len(got.Groups))])
	}
	if got := c.list(nil); len(got.Groups) != len(c.groups) {
		t.Errorf("%d groups without a filter", len(got.Groups))
	}
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("it took %v", took)
	}
}

// A timer that is due at once would keep the shard from all requests until the member's session ends.
func TestAGroupWithoutARebalanceTimeoutDoesNotKeepItsCoordinatorBusy(t *testing.T) {
	s := newScript(t)
	s.step(Loaded{})
	join := Join{Token: 1, Group: "g", InstanceID: "i", NewMemberID: "static", SessionTimeoutMs: 1_000_000, ProtocolType: "t", Protocols: []Protocol{{Name: "p"}}}
	s.ask(1, "join", join)
	join.Token, join.InstanceID, join.NewMemberID, join.RebalanceTimeoutMs = 2, "", "dynamic", 60_000
	s.ask(2, "join", join)
	s.advance(3000)
	s.ask(3, "leave", Leave{Token: 3, Group: "g", Members: []MemberIdentity{{MemberID: "dynamic"}}})
	timer := Timer{Kind: TimerJoin, Group: "g"}
	s.step(TimerFired{timer})
	if g := s.core.groups["g"]; g.state != PreparingRebalance || s.timers[timer] < s.now+1000 {
		t.Errorf("the group is %v, and its timer fires again after %d ms", g.state, s.timers[timer]-s.now)
	}
}

// The record of each entry has the group's name, and each entry of a transaction is compared with the others.
func TestARepeatedPartitionIsCommittedOnce(t *testing.T) {
	for _, txn := range []*Producer{nil, {ID: 7}} {
		s := newScript(t)
		s.step(Loaded{})
		tp := cluster.TopicPartition{Topic: "t"}
		e := Commit{Token: 1, Group: "g", Generation: -1, Txn: txn}
		for offset := range int64(3) {
			e.Offsets = append(e.Offsets, CommitOffset{TopicPartition: tp, Offset: offset, CommitTimestamp: -1, ExpireTimestamp: -1})
		}
		s.ask(1, "commit", e)
		s.step(TxnEnded{ProducerID: 7, Commit: true})
		if g := s.core.groups["g"]; len(s.log) != 1 || g.offsets[tp].offset != 2 || len(g.inFlight) > 0 {
			t.Errorf("%d records, offset %d, in flight %v; want one record with the last offset", len(s.log), g.offsets[tp].offset, g.inFlight)
		}
		s.out.Reset()
		s.hold, e.Token = true, 2
		s.ask(2, "commit", e)
		s.release(cluster.NotCoordinator)
		if n := strings.Count(s.out.String(), cluster.NotCoordinator.String()); n != len(e.Offsets) {
			t.Errorf("%d entries have the error of the append: %s", n, &s.out)
		}
	}
}

// The cost of a join and of a removal does not depend on the size of the group. Otherwise this test takes many minutes.
func TestManyMembersJoinAndLeave(t *testing.T) {
	const members = 50_000
	c := New(Config{MaxSessionTimeoutMs: 6000, MaxSize: members, InitialRebalanceMs: 3000})
	c.Step(0, Loaded{})
	began := time.Now()
	step := func(e Event) {
		c.Step(0, e)
		if took := time.Since(began); took > 20*time.Second {
			t.Fatalf("%v have passed, and the group has %d members", took, len(c.groups["g"].members))
		}
	}
	protocols := []Protocol{{Name: "range"}, {Name: "sticky"}}
	for i := range members {
		step(Join{Group: "g", NewMemberID: fmt.Sprint("m", i), SessionTimeoutMs: 6000, ProtocolType: "p", Protocols: protocols})
	}
	c.Step(3000, TimerFired{Timer{TimerJoin, "g", ""}})
	g := c.groups["g"]
	if g.state != CompletingRebalance || len(g.members) != members {
		t.Fatalf("the group is %v with %d members", g.state, len(g.members))
	}
	for i := range members {
		step(Leave{Group: "g", Members: []MemberIdentity{{MemberID: fmt.Sprint("m", i)}}})
	}
	if g.state != Empty {
		t.Errorf("the group is %v with %d members", g.state, len(g.members))
	}
}

// The memory of a member counts for its client until it leaves. The group that it leaves behind counts for nobody.
func TestFewEmptyGroupsWaitForTheExpiry(t *testing.T) {
	c := New(Config{MaxSessionTimeoutMs: 6000, MaxSize: 1, OffsetMetadataMax: 1})
	c.Step(0, Loaded{})
	tombstones := 0
	step := func(e Event) {
		for effects := c.Step(0, e); len(effects) > 0; effects = effects[1:] {
			if a, ok := effects[0].(Append); ok {
				if a.Records[0].Value == nil {
					tombstones++
				}
				effects = append(effects, c.Step(0, Appended{Append: a.ID})...)
			}
		}
	}
	visit := func(id string) {
		step(Join{Group: id, NewMemberID: "m", SessionTimeoutMs: 6000, ProtocolType: "p", Protocols: []Protocol{{Name: "range"}}})
		step(TimerFired{Timer{TimerJoin, id, ""}})
		step(Leave{Group: id, Members: []MemberIdentity{{MemberID: "m"}}})
	}
	const groups = 5000
	for i := range groups {
		visit(fmt.Sprint(i))
	}
	if left := len(c.groups); left == 0 || left > 500 || tombstones != groups-left {
		t.Errorf("%d groups are left, and %d have a tombstone", left, tombstones)
	}
	step(Commit{Group: "reads", Generation: -1, Offsets: []CommitOffset{{TopicPartition: cluster.TopicPartition{Topic: "t"}}}})
	if visit("reads"); c.groups["reads"] == nil {
		t.Error("a group with an offset was removed")
	}
	step(ExpireOffsets{})
	if visit("later"); c.groups["later"] == nil {
		t.Error("an empty group does not stay after the expiry has made room")
	}
}
