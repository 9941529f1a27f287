package etcdmember

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

const (
	// campaignTurn separates the campaigns of two members, so that their votes do not split.
	campaignTurn = 60 * time.Millisecond
	// leaderPoll is the time between two checks of the leader.
	leaderPoll = 10 * time.Millisecond
	// refusalTimeout limits the check of the leader's port.
	refusalTimeout = 100 * time.Millisecond
)

// Crashed starts an election without waiting for its timeout, if the given broker's member is the leader and its port
// refuses connections. It returns when the election has begun, or after a few tenths of a second.
//
// This member forgets the leader, so it grants pre-votes at once, and asks for them in its turn. The term only changes
// if a majority has forgotten the leader. If the leader runs, its next heartbeat undoes everything.
func (e *Engine) Crashed(ctx context.Context, broker cluster.BrokerID) {
	if e.group == nil || e.group.aside.others.Load() != nil {
		return
	}
	members := e.list()
	leader, _ := members.ByID(e.server.Lead())
	if leader.Name != (Peer{Broker: broker}).name() || !refuses(ctx, leader.Addr()) {
		return
	}
	before, voters := members.CampaignTurn(e.id(), leader.ID)
	// The first member's turn begins when the others have had time to forget the leader. A second round helps if they
	// were late.
	first := campaignTurn/3 + time.Duration(before)*campaignTurn
	replaceLeader(ctx, e, leader.ID, first, time.Duration(voters)*campaignTurn)
}

// voter is a member's part in elections.
type voter interface {
	// leadership returns the leader and the term that raft has last reported.
	leadership() (leader, term uint64)
	step(context.Context, raftpb.MessageType) error
}

func (e *Engine) leadership() (leader, term uint64) { return e.server.Lead(), e.storage.term.Load() }

// step passes a message to raft, which only takes MsgHup from a sender inside the process.
func (e *Engine) step(ctx context.Context, kind raftpb.MessageType) error {
	return e.server.Process(ctx, &raftpb.Message{Type: &kind, From: new(raft.LocalApplyThread), To: new(e.id())})
}

// replaceLeader forgets a leader, and campaigns after each pause unless there is a leader or the term has changed.
func replaceLeader(ctx context.Context, v voter, crashed uint64, pauses ...time.Duration) {
	leader, began := v.leadership()
	if leader != crashed || v.step(ctx, raftpb.MsgForgetLeader) != nil {
		return
	}
	isFirstPoll := true
	for _, pause := range pauses {
		for end := time.Now().Add(pause); time.Now().Before(end); {
			if !wait.Sleep(ctx, leaderPoll) {
				return
			}
			if _, term := v.leadership(); term != began {
				return
			}
			if isFirstPoll { // a last message of the leader that was on its way may have made it known again
				isFirstPoll = false
				_ = v.step(ctx, raftpb.MsgForgetLeader)
			}
		}
		// Raft reports nothing during a write. So a leader that is still known does not end the attempts.
		if leader, _ := v.leadership(); leader == raft.None {
			_ = v.step(ctx, raftpb.MsgHup) // after an error, the timeout starts the election
		}
	}
}

// refuses reports whether an address refuses connections. A process that ends does not close all its ports at the same
// moment.
func refuses(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()
	for {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err == nil {
			_ = conn.Close() // nothing was sent
		}
		if refused := errors.Is(err, syscall.ECONNREFUSED); refused || !wait.Sleep(ctx, leaderPoll) {
			return refused
		}
	}
}
