package etcdmember

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

func TestMembersReplaceALeaderWhoseBrokerHasCrashed(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3)
	g.start(0, 1, 2)
	leader := g.leader()
	id := uint64(g.members[leader].server.MemberID())
	crash(g.members[leader])
	g.members[leader] = nil
	var all sync.WaitGroup
	for _, e := range g.members {
		if e == nil {
			continue
		}
		all.Go(func() {
			// On a busy machine, the check of the port can time out.
			for e.server.Lead() == id {
				e.Crashed(t.Context(), g.peers[leader].Broker)
			}
		})
	}
	all.Wait()
	if _, err := g.members[(leader+1)%3].Store().Children(t.Context(), "/"); err != nil {
		t.Errorf("the others have no leader: %v", err)
	}
}

// scriptedNode is a raft node without a clock.
type scriptedNode struct {
	lead, term uint64
	leaderRuns bool // its heartbeat follows at once
	wins       bool // a majority grants pre-votes
	inFlight   bool // its last message arrives after it has been forgotten
	campaigns  int
}

func (n *scriptedNode) leadership() (leader, term uint64) { return n.lead, n.term }

func (n *scriptedNode) step(_ context.Context, kind raftpb.MessageType) error {
	switch {
	case kind == raftpb.MsgForgetLeader && n.inFlight:
		n.inFlight = false
	case kind == raftpb.MsgForgetLeader && !n.leaderRuns:
		n.lead = raft.None
	case kind == raftpb.MsgHup:
		n.campaigns++
		if n.wins {
			n.term++
		}
	}
	return nil
}

func TestAMemberOnlyCampaignsUntilAnElectionHasBegun(t *testing.T) {
	for name, tc := range map[string]struct {
		node scriptedNode
		want int
	}{
		"the first campaign succeeds": {scriptedNode{lead: 7, wins: true}, 1},
		"the others are late":         {scriptedNode{lead: 7}, 2},
		"a message is in flight":      {scriptedNode{lead: 7, inFlight: true, wins: true}, 1},
		"the leader runs":             {scriptedNode{lead: 7, leaderRuns: true}, 0},
		"there is a new leader":       {scriptedNode{lead: 8}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			if replaceLeader(t.Context(), &tc.node, 7, campaignTurn, campaignTurn); tc.node.campaigns != tc.want {
				t.Errorf("%s: %d campaigns, want %d", name, tc.node.campaigns, tc.want)
			}
		})
	}
}
