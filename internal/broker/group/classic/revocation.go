package classic

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// The leader of a classic group knows nothing of a reset of positions. So the coordinator removes the partitions from
// its assignments, and begins another rebalance when all members have applied them.

// Progress is how far a member of the classic protocol has followed the resets of positions. Its proof has three steps:
//
//  1. It gets an assignment without the partitions.
//  2. It sends a heartbeat in that generation. A JoinGroup instead would prove nothing: kafka-python discards an
//     assignment if it joins again before its next poll, and the response may have been lost.
//  3. It joins without owning the partitions. Java sends heartbeats before its application has seen the assignment.
type Progress struct {
	Proof         group.ResetNumber
	sent, applied group.ResetNumber // after the steps 1 and 2
}

// Applied returns the proof that the member's next join will confirm.
func (p *Progress) Applied() group.ResetNumber { return max(p.Proof, p.applied) }

// Synced notes an assignment that lacks the partitions of all resets up to the latest.
func (p *Progress) Synced(latest group.ResetNumber) { p.sent = latest }

// Heartbeat notes a heartbeat in the member's generation.
func (p *Progress) Heartbeat() { p.applied = p.sent }

// Joined notes a join of the member.
func (p *Progress) Joined(home *group.Group, protocols []group.Protocol) {
	if p.applied > p.Proof && !ownsWithheld(home, p.Proof, protocols) {
		p.Proof = p.applied
	}
	p.sent, p.applied = 0, 0
}

func ownsWithheld(home *group.Group, proof group.ResetNumber, protocols []group.Protocol) bool {
	var subscription kmsg.ConsumerMemberMetadata
	if !home.MayWithhold() || subscription.ReadFrom(protocols[0].Metadata) != nil {
		return false
	}
	return slices.ContainsFunc(subscription.OwnedPartitions, func(t kmsg.ConsumerMemberMetadataOwnedPartition) bool {
		return slices.ContainsFunc(t.Partitions, func(n int32) bool {
			return home.Withholds(proof, cluster.TopicPartition{Topic: t.Topic, Partition: n})
		})
	})
}

// streamsProtocol is the protocol name of Kafka Streams, which ends if its partitions do not match the tasks in the
// user data of its assignment.
const streamsProtocol = "stream"

// CanRevoke implements group.Revoker.
func (g *Group) CanRevoke() bool {
	return g.protocolType == group.ConsumerProtocol && g.supporters[streamsProtocol] == 0
}

// Revoke implements group.Revoker. A member whose present assignment lacks the partitions has taken the first two steps
// of its proof.
func (g *Group) Revoke(reason string) {
	for _, m := range g.inOrder() {
		if !g.home.Owes(m.resets.Applied()) {
			continue
		}
		_, holds := without(m.assignment, func(tp cluster.TopicPartition) bool { return g.home.Withholds(m.resets.Proof, tp) })
		if holds || g.state != group.Stable || m.resets.applied == 0 {
			g.kind.maybeRebalance(g, reason)
			return
		}
		m.resets.Synced(g.kind.LatestReset())
		m.resets.Heartbeat()
		g.provisional = true
	}
}

// Readers implements group.Revoker.
func (g *Group) Readers() iter.Seq[group.Reader] {
	return func(yield func(group.Reader) bool) {
		for _, m := range g.members {
			if !yield(m.reader()) {
				return
			}
		}
	}
}

func (m *member) reader() group.Reader {
	who := group.WaitingMember{MemberID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost}
	return group.Reader{WaitingMember: who, Proof: m.resets.Proof, Applied: m.resets.Applied(), IsJoining: m.join != nil}
}

// Proof implements group.Revoker.
func (g *Group) Proof(id string) group.ResetNumber {
	if m := g.members[id]; m != nil {
		return m.resets.Proof
	}
	return 0
}

// Reset implements group.Membership. It removes the members of Kafka Streams, which then close their tasks.
func (g *Group) Reset(r group.Reset, stored func(cluster.ErrorCode)) {
	defer stored(cluster.None)
	if g.protocolType != group.ConsumerProtocol || g.CanRevoke() || !slices.ContainsFunc(r.Topics, g.Reads) {
		return
	}
	c := g.kind
	for _, m := range g.inOrder() {
		c.dismiss(g, m)
	}
	c.maybeRebalance(g, "a restore or a lost log end resets its positions, so the members must join again")
	c.completeJoin(g)
	if c.find(g.id) == g { // completeJoin does not retry, and the next coordinator must not load the members
		g.home.Write(groupRecord(g, nil, c.Shift()))
	}
}

// owes reports whether a member has yet to prove that it has followed a reset.
func (g *Group) owes(m *member) bool { return g.CanRevoke() && g.home.Owes(m.resets.Proof) }

// withhold removes the partitions from the leader's assignments that members must not have. It reports whether another
// rebalance must follow.
func (g *Group) withhold(assignments map[string][]byte) (isProvisional bool) {
	g.lacking = nil
	if !g.home.MayWithhold() || !g.CanRevoke() {
		return false
	}
	members, lacking := g.inOrder(), map[string]bool{}
	for _, m := range members {
		isWithheld := func(tp cluster.TopicPartition) bool {
			withholds := g.home.Withholds(m.resets.Proof, tp)
			lacking[tp.Topic] = lacking[tp.Topic] || withholds
			return withholds
		}
		if rest, changed := without(assignments[m.id], isWithheld); changed {
			assignments[m.id], isProvisional = rest, true
		}
	}
	for topic, isLacking := range lacking {
		if isLacking {
			g.lacking = append(g.lacking, topic)
		}
	}
	return isProvisional || slices.ContainsFunc(members, g.owes)
}

// without returns an assignment without some partitions. It keeps the version, and all that follows the partitions.
func without(assignment []byte, isWithheld func(cluster.TopicPartition) bool) (rest []byte, changed bool) {
	r := kbin.Reader{Src: assignment}
	version := r.Int16()
	var topics []byte
	count := 0
	for i := r.ArrayLen(); i > 0 && r.Ok(); i-- {
		name := r.String()
		var kept []int32
		for j := r.ArrayLen(); j > 0 && r.Ok(); j-- {
			n := r.Int32()
			if isWithheld(cluster.TopicPartition{Topic: name, Partition: n}) {
				changed = true
			} else {
				kept = append(kept, n)
			}
		}
		if len(kept) == 0 {
			continue
		}
		count++
		topics = kbin.AppendArrayLen(kbin.AppendString(topics, name), len(kept))
		for _, n := range kept {
			topics = kbin.AppendInt32(topics, n)
		}
	}
	if !changed || !r.Ok() {
		return assignment, false
	}
	return slices.Concat(kbin.AppendArrayLen(kbin.AppendInt16(nil, version), count), topics, r.Src), true
}

// maybeReturnPartitions ends a provisional generation when all members have applied their assignments.
func (c *kind) maybeReturnPartitions(g *Group) {
	if !g.provisional || g.state != group.Stable || g.home.HasWithheldTopic() {
		return
	}
	mustConfirm := false
	for _, m := range g.members {
		if g.home.Owes(m.resets.Applied()) {
			return
		}
		mustConfirm = mustConfirm || g.owes(m)
	}
	isAvailable := func(topic string) bool { return !g.home.AwaitsTopic(topic) }
	if !mustConfirm && len(g.lacking) > 0 && !slices.ContainsFunc(g.lacking, isAvailable) {
		return
	}
	c.maybeRebalance(g, "the members have given up their positions, and get their partitions back")
}
