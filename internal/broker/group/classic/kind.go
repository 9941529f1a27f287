// Package classic implements the members of classic groups, which join and sync (KIP-62, KIP-345, KIP-394, KIP-814).
// It is a group.Kind, and follows GroupCoordinator and GroupMetadata of Kafka 3.9.
//
// Invariants, which the tests check after every step: (1) a member has at most one waiting join and one waiting sync;
// (2) a group that is Empty has no members; (3) the leader of a group with members is one of them; (4) every token gets
// exactly one reply.
package classic

import (
	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// Config holds the settings of classic groups. The comments have Kafka's names.
type Config struct {
	MinSessionTimeoutMs  int64 // group.min.session.timeout.ms
	MaxSessionTimeoutMs  int64 // group.max.session.timeout.ms
	MaxSize              int   // group.max.size
	InitialRebalanceMs   int64 // group.initial.rebalance.delay.ms
	NewMemberJoinTimeout int64 // time for a new member to join its first generation; 0 means Kafka's 5 minutes
}

// newMemberJoinTimeoutMs equals Kafka's GroupCoordinator.NewMemberJoinTimeoutMs.
const newMemberJoinTimeoutMs = 5 * 60 * 1000

type kind struct {
	group.Host
	cfg Config
}

// New returns the kind of classic groups.
func New(cfg Config) group.NewKind {
	return func(h group.Host) group.Kind { return newKind(h, cfg) }
}

func newKind(h group.Host, cfg Config) *kind {
	if cfg.NewMemberJoinTimeout == 0 {
		cfg.NewMemberJoinTimeout = newMemberJoinTimeoutMs
	}
	return &kind{h, cfg}
}

// Handle implements group.Kind.
func (c *kind) Handle(ev group.Event) bool {
	switch e := ev.(type) {
	case group.Join:
		c.handleJoin(e)
	case group.Sync:
		c.handleSync(e)
	case group.Heartbeat:
		c.Reply(e.Token, group.ErrorResult{Err: c.heartbeat(e)})
	case group.Leave:
		c.handleLeave(e)
	case group.Describe:
		g := c.find(e.Group)
		if g == nil {
			return false
		}
		c.Reply(e.Token, g.describe())
	default:
		return false
	}
	return true
}

// find returns the classic group with the id, or nil.
func (c *kind) find(id string) *Group {
	g, _ := c.Find(id).Members().(*Group)
	return g
}

// create makes an empty classic group the membership of an id.
func (c *kind) create(id string) *Group {
	g := newGroup(id, c.Now())
	g.kind, g.home = c, c.Open(id)
	g.home.SetMembers(g)
	return g
}

func (c *kind) startTimer(g *Group, kind group.TimerKind, member string, at group.Time) {
	c.Emit(group.StartTimer{Timer: group.Timer{Kind: kind, Group: g.id, Member: member}, At: at})
}

// transition changes a group's state and emits a StateChange.
func (c *kind) transition(g *Group, to group.State, reason string) {
	c.Emit(group.StateChange{Group: g.id, Type: group.Classic, From: g.state, To: to, Generation: g.generation,
		Members: len(g.members), Reason: reason})
	g.state, g.stateSince = to, c.Now()
}

// Status implements group.Membership.
func (g *Group) Status() group.Status {
	return group.Status{Type: group.Classic, ProtocolType: g.protocolType, State: g.state, Since: g.stateSince,
		Epoch: g.generation, Members: len(g.members), InUse: len(g.pending) > 0}
}

// Reads implements group.Membership.
func (g *Group) Reads(topic string) bool { return g.subscribed == nil || g.subscribed[topic] }

// CheckCommit implements group.Membership (Kafka: validateOffsetCommit).
func (g *Group) CheckCommit(e *group.Commit) cluster.ErrorCode {
	switch {
	case e.Generation < 0 && g.state == group.Empty:
		// The sender is an operator, or a consumer that assigns its partitions itself.
		return cluster.None
	case e.Generation < 0 && e.MemberID == "" && e.InstanceID == "" && e.Txn != nil:
		return cluster.None // producers before TxnOffsetCommit v3 do not name the member
	case e.Generation < 0 && e.MemberID == "" && e.InstanceID == "":
		// Clients that are not members must not change the offsets of live members.
		return cluster.UnknownMemberID
	}
	m, code := g.current(e.MemberID, e.InstanceID)
	switch {
	case code != cluster.None:
		return code
	case e.Generation != g.generation:
		return cluster.IllegalGeneration
	case e.Txn != nil:
		return cluster.None
	case g.state == group.CompletingRebalance:
		return cluster.RebalanceInProgress
	}
	g.kind.keepAlive(g, m, m.sessionTimeoutMs)
	return cluster.None
}

// CheckFetch implements group.Membership. Anybody may read the offsets.
func (g *Group) CheckFetch(*group.FetchOffsets) cluster.ErrorCode { return cluster.None }

// Timer implements group.Membership.
func (g *Group) Timer(t group.Timer) {
	switch t.Kind {
	case group.TimerMember:
		g.kind.memberTimer(g, t.Member)
	case group.TimerJoin:
		g.kind.joinTimer(g)
	case group.TimerSync:
		g.kind.syncTimer(g)
	}
}

// Needs implements group.Membership.
func (g *Group) Needs(t group.Timer) bool {
	switch t.Kind {
	case group.TimerJoin:
		return g.joinDeadline != 0
	case group.TimerSync:
		return g.syncDeadline != 0
	}
	_, isPending := g.pending[t.Member]
	return isPending || g.members[t.Member] != nil
}

// Close implements group.Membership.
func (g *Group) Close(code cluster.ErrorCode) {
	g.state = group.Dead // so that the callbacks of appends do not continue
	for _, m := range g.inOrder() {
		g.kind.answerJoin(g, m, joinError(code, m.id))
		g.kind.answerSync(m, group.SyncResult{Err: code})
	}
}

// describe returns the members' metadata only while the group is stable, because otherwise there is no common protocol.
func (g *Group) describe() group.Description {
	d := group.Description{Group: g.id, State: g.state.String(), ProtocolType: g.protocolType}
	if g.state == group.Stable {
		d.Protocol = g.protocol
	}
	for _, m := range g.inOrder() {
		md := group.MemberDescription{MemberID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost}
		if g.state == group.Stable {
			md.Metadata, md.Assignment = m.metadata(g.protocol), m.assignment
		}
		d.Members = append(d.Members, md)
	}
	return d
}
