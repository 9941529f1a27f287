package classic

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
)

// A group has one record, which equals Kafka's: GroupMetadataKey v2 with GroupMetadataValue v3 (Kafka:
// GroupMetadataManager, inter.broker.protocol >= 2.3).
const recordType = 2

func groupKey(id string) []byte {
	k := kmsg.NewGroupMetadataKey()
	k.Version, k.Group = recordType, id
	return k.AppendTo(nil)
}

// Tombstones implements group.Membership. A group without a generation has no record.
func (g *Group) Tombstones() []group.Record {
	if g.generation == 0 {
		return nil
	}
	return []group.Record{{Key: groupKey(g.id)}}
}

// groupRecord returns the record of the group's present state with the given assignments. shift is that of the core.
func groupRecord(g *Group, assignments map[string][]byte, shift group.Time) group.Record {
	v := kmsg.NewGroupMetadataValue()
	v.Version, v.ProtocolType, v.Generation = 3, g.protocolType, g.generation
	v.CurrentStateTimestamp = int64(g.stateSince + shift)
	if g.protocol != "" {
		v.Protocol = &g.protocol
	}
	if g.leader != "" && !g.provisional {
		v.Leader = &g.leader
	}
	for _, m := range g.inOrder() {
		mv := kmsg.NewGroupMetadataValueMember()
		mv.MemberID, mv.ClientID, mv.ClientHost = m.id, m.clientID, m.clientHost
		if m.instance != "" {
			mv.InstanceID = &m.instance
		}
		mv.RebalanceTimeoutMillis, mv.SessionTimeoutMillis = int32(m.rebalanceTimeoutMs), int32(m.sessionTimeoutMs)
		mv.Subscription, mv.Assignment = m.metadata(g.protocol), assignments[m.id]
		v.Members = append(v.Members, mv)
	}
	return group.Record{Key: groupKey(g.id), Value: v.AppendTo(nil)}
}

// Load implements group.Kind.
func (c *kind) Load(t int16, r group.LoadRecord) {
	k, v := kmsg.NewGroupMetadataKey(), kmsg.NewGroupMetadataValue()
	if t != recordType || k.ReadFrom(r.Key) != nil {
		return
	}
	if r.Value == nil {
		if g := c.find(k.Group); g != nil {
			g.home.SetMembers(nil)
		}
	} else if v.ReadFrom(r.Value) == nil {
		c.create(k.Group).restore(&v, c.Shift())
	}
}

// restore sets the state of a stored group. It is Stable if there are members, and Empty otherwise.
func (g *Group) restore(v *kmsg.GroupMetadataValue, shift group.Time) {
	g.generation, g.protocolType = v.Generation, v.ProtocolType
	if v.Protocol != nil {
		g.protocol = *v.Protocol
	}
	for _, mv := range v.Members {
		// Without copies, one member would keep the memory of the whole record.
		m := &member{id: mv.MemberID, clientID: mv.ClientID, clientHost: mv.ClientHost, sessionTimeoutMs: int64(mv.SessionTimeoutMillis),
			rebalanceTimeoutMs: int64(mv.RebalanceTimeoutMillis), assignment: bytes.Clone(mv.Assignment),
			protocols: []group.Protocol{{Name: g.protocol, Metadata: bytes.Clone(mv.Subscription)}}}
		if v.Version == 0 || m.rebalanceTimeoutMs < 0 {
			m.rebalanceTimeoutMs = m.sessionTimeoutMs
		}
		if mv.InstanceID != nil {
			m.instance = *mv.InstanceID
		}
		if g.members[m.id] == nil && (m.instance == "" || g.static[m.instance] == "") { // defends against duplicates, which no broker writes
			g.add(m)
			g.assignedBytes += len(m.assignment)
		}
	}
	if v.Leader != nil && g.members[*v.Leader] != nil {
		g.leader = *v.Leader
	}
	if len(g.members) > 0 {
		g.state, g.provisional = group.Stable, v.Leader == nil
	}
	g.stateSince = -1
	if v.Version >= 2 {
		g.stateSince = group.Time(v.CurrentStateTimestamp) - shift
	}
	g.subscribe(g.subscribedTopics())
}

// Loaded implements group.Membership. Members have the length of their session to send a request.
func (g *Group) Loaded() {
	for _, m := range g.inOrder() {
		g.kind.keepAlive(g, m, m.sessionTimeoutMs)
		if !g.provisional {
			m.resets.Proof = group.ProofAtLoad
		}
	}
	if len(g.members) > g.kind.cfg.MaxSize {
		// The limit was lowered: all members rejoin, and the last ones are refused.
		g.kind.maybeRebalance(g, "the loaded group is above group.max.size")
	}
	if g.provisional {
		g.kind.maybeRebalance(g, "the loaded group has no complete assignment of a leader")
	}
}

// subscribedTopics returns the topics that the members of a consumer group subscribe to. It returns nil if they are
// unknown.
func (g *Group) subscribedTopics() map[string]bool {
	if g.protocolType != group.ConsumerProtocol || g.protocol == "" && len(g.members) > 0 {
		return nil
	}
	topics := map[string]bool{}
	for _, m := range g.members {
		if !addSubscription(topics, m.metadata(g.protocol)) {
			return nil
		}
	}
	return topics
}

// subscribedTopicBytes is the approximate memory of a topic in Group.subscribed, without its name.
const subscribedTopicBytes = 40

// subscribe replaces the topics of the members, which can take several times the memory of their metadata.
func (g *Group) subscribe(topics map[string]bool) {
	g.subscribed, g.subscribedBytes = topics, 0
	for name := range topics {
		g.subscribedBytes += subscribedTopicBytes + len(name)
	}
}

// addSubscription adds a member's topics. All versions of the consumer protocol begin with the fields of version 0. It
// parses no further than the topics, because some clients send invalid later fields.
func addSubscription(topics map[string]bool, metadata []byte) bool {
	if len(metadata) < 6 {
		return false
	}
	n := int32(binary.BigEndian.Uint32(metadata[2:]))
	rest := metadata[6:]
	for ; n > 0; n-- {
		if len(rest) < 2 {
			return false
		}
		size := int(int16(binary.BigEndian.Uint16(rest)))
		if size < 0 || len(rest) < 2+size {
			return false
		}
		topics[string(rest[2:2+size])] = true
		rest = rest[2+size:]
	}
	return true
}
