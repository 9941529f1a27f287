package classic

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/growth"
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
				m.protocols = append(m.protocols, group.Protocol{Name: n})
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
		m.protocols = append(m.protocols, group.Protocol{Name: fmt.Sprint("p", i)})
	}
	g.add(m)
	began := growth.CPUTime()
	if got := g.selectProtocol(); got != "p0" {
		t.Errorf("selected %q", got)
	}
	if took := growth.CPUTime() - began; took > 30*time.Second {
		t.Errorf("it took %v", took)
	}
}

// A timer that is due at once would keep the shard from all requests until the member's session ends.
func TestAGroupWithoutARebalanceTimeoutDoesNotKeepItsCoordinatorBusy(t *testing.T) {
	s := newScript(t)
	s.step(group.Loaded{})
	join := group.Join{Token: 1, Group: "g", InstanceID: "i", NewMemberID: "static", SessionTimeoutMs: 1_000_000, ProtocolType: "t", Protocols: []group.Protocol{{Name: "p"}}}
	s.ask(1, "join", join)
	join.Token, join.InstanceID, join.NewMemberID, join.RebalanceTimeoutMs = 2, "", "dynamic", 60_000
	s.ask(2, "join", join)
	s.advance(3000)
	s.ask(3, "leave", group.Leave{Token: 3, Group: "g", Members: []group.MemberIdentity{{MemberID: "dynamic"}}})
	timer := group.Timer{Kind: group.TimerJoin, Group: "g"}
	s.step(group.TimerFired{Timer: timer})
	if g := s.kind.find("g"); g.state != group.PreparingRebalance || s.timers[timer] < s.now+1000 {
		t.Errorf("the group is %v, and its timer fires again after %d ms", g.state, s.timers[timer]-s.now)
	}
}

// The cost of a join and of a removal does not depend on the size of the group. Otherwise this test takes many minutes.
func TestManyMembersJoinAndLeave(t *testing.T) {
	const members = 50_000
	r := newRig(0, Config{MaxSessionTimeoutMs: 6000, MaxSize: members, InitialRebalanceMs: 3000})
	c := r.core
	c.Step(0, group.Loaded{})
	began := growth.CPUTime()
	step := func(e group.Event) {
		c.Step(0, e)
		if took := growth.CPUTime() - began; took > 20*time.Second {
			t.Fatalf("%v have passed, and the group has %d members", took, len(r.kind.find("g").members))
		}
	}
	protocols := []group.Protocol{{Name: "range"}, {Name: "sticky"}}
	for i := range members {
		step(group.Join{Group: "g", NewMemberID: fmt.Sprint("m", i), SessionTimeoutMs: 6000, ProtocolType: "p", Protocols: protocols})
	}
	c.Step(3000, group.TimerFired{Timer: group.Timer{Kind: group.TimerJoin, Group: "g", Member: ""}})
	g := r.kind.find("g")
	if g.state != group.CompletingRebalance || len(g.members) != members {
		t.Fatalf("the group is %v with %d members", g.state, len(g.members))
	}
	for i := range members {
		step(group.Leave{Group: "g", Members: []group.MemberIdentity{{MemberID: fmt.Sprint("m", i)}}})
	}
	if g.state != group.Empty {
		t.Errorf("the group is %v with %d members", g.state, len(g.members))
	}
}

// The memory of a member counts for its client until it leaves. The group that it leaves behind counts for nobody.
func TestFewEmptyGroupsWaitForTheExpiry(t *testing.T) {
	r := newRig(0, Config{MaxSessionTimeoutMs: 6000, MaxSize: 1})
	c := r.core
	c.Step(0, group.Loaded{})
	tombstones := 0
	step := func(e group.Event) {
		for effects := c.Step(0, e); len(effects) > 0; effects = effects[1:] {
			if a, ok := effects[0].(group.Append); ok {
				if a.Records[0].Value == nil {
					tombstones++
				}
				effects = append(effects, c.Step(0, group.Appended{Append: a.ID})...)
			}
		}
	}
	visit := func(id string) {
		step(group.Join{Group: id, NewMemberID: "m", SessionTimeoutMs: 6000, ProtocolType: "p", Protocols: []group.Protocol{{Name: "range"}}})
		step(group.TimerFired{Timer: group.Timer{Kind: group.TimerJoin, Group: id, Member: ""}})
		step(group.Leave{Group: id, Members: []group.MemberIdentity{{MemberID: "m"}}})
	}
	const groups = 5000
	for i := range groups {
		visit(fmt.Sprint(i))
	}
	if left := len(r.kind.Groups(group.Classic)); left == 0 || left > 500 || tombstones != groups-left {
		t.Errorf("%d groups are left, and %d have a tombstone", left, tombstones)
	}
	step(group.Commit{Group: "reads", Generation: -1, Offsets: []group.CommitOffset{{TopicPartition: cluster.TopicPartition{Topic: "t"}}}})
	if visit("reads"); r.kind.Find("reads") == nil {
		t.Error("a group with an offset was removed")
	}
	step(group.ExpireOffsets{})
	if visit("later"); r.kind.Find("later") == nil {
		t.Error("an empty group does not stay after the expiry has made room")
	}
}
