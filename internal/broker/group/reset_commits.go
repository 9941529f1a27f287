package group

import (
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// A commit of an outdated position would undo a reset. An error is no help, because clients commit when they give up
// partitions, and many throw it or end. So such a commit is acknowledged and discarded.

// Client identifies the sender of a request across its connections.
type Client struct{ ID, Host string }

func (m WaitingMember) client() Client {
	return Client{m.ClientID, strings.TrimPrefix(m.ClientHost, "/")}
}

// sender is a client that uses a group without membership.
type sender struct {
	group string
	Client
}

// senderState is what a sender has done during the common resets.
type senderState struct {
	fetchedAfter ResetNumber // the latest reset when it last fetched offsets
	isLogged     bool        // one of its commits was discarded
}

// senderStatesMax limits Core.senderStates. Further clients count as if they had fetched their offsets.
const senderStatesMax = 10_000

// CommitDiscarded reports the first commit of a client without membership that a reset has discarded. It requires no
// action.
type CommitDiscarded struct {
	KindEffect
	Group  string
	Client Client
	cluster.TopicPartition
	Offset int64
}

// checkPosition reports whether an offset may be a position from before a reset. If so, code is the answer for it.
func (g *Group) checkPosition(e *Commit, o *CommitOffset) (isOutdated bool, code cluster.ErrorCode) {
	if !g.MayWithhold() || e.Restored || e.Live || e.ByOperator {
		return false, cluster.None
	}
	switch revoker := g.revoker(); {
	case revoker != nil && e.Txn != nil:
		// The transaction must not commit its records without its offsets: they would be written a second time.
		return g.isAheadOfReset(revoker, e, o), cluster.IllegalGeneration
	case revoker != nil:
		return g.isAheadOfReset(revoker, e, o), cluster.None
	case e.Generation >= 0 || e.Txn != nil:
		return false, cluster.None
	case g.isFromAbsentMember(e, o): // aiokafka commits once more, without membership, when it learns of its removal
		return true, cluster.UnknownMemberID
	}
	return g.mayBeInLostEnd(e, o), cluster.None
}

// isAheadOfReset reports whether the sender has not given up the partition yet, or nobody has fetched its new offset.
// Applications that track offsets themselves also commit those of partitions that they have given up.
func (g *Group) isAheadOfReset(revoker Revoker, e *Commit, o *CommitOffset) bool {
	return slices.ContainsFunc(g.resetsIn(o.Topic), func(r *reset) bool {
		owes := e.Generation >= 0 && revoker.Proof(e.MemberID) < r.number && r.covers(o.Partition)
		return !r.keepsCommits && owes || r.awaitsFetch(o.Partition, g.c.now)
	})
}

func (g *Group) isFromAbsentMember(e *Commit, o *CommitOffset) bool {
	outdates := func(r *reset) bool { return !r.keepsCommits && r.covers(o.Partition) }
	isSender := func(m absentMember) bool { return m.client() == e.Client && !m.hasFetched }
	return slices.ContainsFunc(g.resetsIn(o.Topic), outdates) && slices.ContainsFunc(g.c.resets[g.id].absent, isSender)
}

// mayBeInLostEnd is for members that the coordinator has lost together with the end of its own log. They cannot be
// told from consumers that assign their partitions themselves, whose positions are as doubtful.
func (g *Group) mayBeInLostEnd(e *Commit, o *CommitOffset) bool {
	c, from := g.c, sender{g.id, e.Client}
	state := c.senderStates[from]
	isDoubtful := func(r *commonReset) bool {
		lost, isLost := r.ends[o.Partition]
		return isLost && c.now < r.until && state.fetchedAfter < r.number && lost.MayHaveHad(o.TopicID, o.Offset, o.LeaderEpoch)
	}
	if !slices.ContainsFunc(c.common[o.Topic], isDoubtful) || !c.noteSender(from, senderState{state.fetchedAfter, true}) {
		return false
	}
	if !state.isLogged {
		discarded := CommitDiscarded{Group: g.id, Client: e.Client, TopicPartition: o.TopicPartition, Offset: o.Offset}
		c.effects = append(c.effects, discarded)
	}
	return true
}

// noteSender reports whether there is room for the client.
func (c *Core) noteSender(s sender, state senderState) bool {
	if _, isKnown := c.senderStates[s]; !isKnown && len(c.senderStates) >= senderStatesMax {
		return false
	}
	if c.senderStates == nil {
		c.senderStates = map[sender]senderState{}
	}
	c.senderStates[s] = state
	return true
}

// noteFetched lets the commits count again that a client makes for these offsets. Only its own fetch does that: tools
// that watch consumer lag fetch offsets, too.
func (c *Core) noteFetched(e *FetchOffsets, offsets []FetchedOffset) {
	if c.now < c.commonUntil {
		c.noteSender(sender{e.Group, e.Client}, senderState{fetchedAfter: c.lastReset})
	}
	all := c.resets[e.Group]
	if all == nil {
		return
	}
	var proof ResetNumber
	for m := range c.groups[e.Group].readers() {
		if m.client() == e.Client {
			proof = max(proof, m.Proof)
		}
	}
	concernsReset := false
	for _, o := range offsets {
		if o.Err != cluster.None {
			continue
		}
		for _, r := range all.byTopic[o.Topic] {
			concernsReset = true
			if proof >= r.number && r.awaitsFetch(o.Partition, c.now) {
				r.fetched[o.Partition] = true
			}
		}
	}
	for i := range all.absent {
		if m := &all.absent[i]; concernsReset && m.client() == e.Client {
			m.hasFetched = true
		}
	}
}
