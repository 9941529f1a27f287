package group

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

// The records of __consumer_offsets equal Kafka's: OffsetCommitKey v1 with OffsetCommitValue v3 (v1 if the client has
// set a retention), and GroupMetadataKey v2 with GroupMetadataValue v3 (Kafka: GroupMetadataManager,
// inter.broker.protocol >= 2.3). notes.go describes klamm's additions.

func offsetKey(group string, tp cluster.TopicPartition) []byte {
	k := kmsg.NewOffsetCommitKey()
	k.Version, k.Group, k.Topic, k.Partition = 1, group, tp.Topic, tp.Partition
	return k.AppendTo(nil)
}

func offsetRecord(group string, tp cluster.TopicPartition, o offset) Record {
	v := kmsg.NewOffsetCommitValue()
	v.Version, v.Offset, v.LeaderEpoch, v.Metadata = 3, o.offset, o.leaderEpoch, o.metadata
	v.CommitTimestamp = int64(o.committed)
	if o.expires >= 0 {
		v.Version, v.ExpireTimestamp = 1, int64(o.expires)
	}
	return Record{offsetKey(group, tp), v.AppendTo(nil), offsetNote(o)}
}

func offsetTombstone(group string, tp cluster.TopicPartition) Record {
	return Record{Key: offsetKey(group, tp)}
}

func groupKey(group string) []byte {
	k := kmsg.NewGroupMetadataKey()
	k.Version, k.Group = 2, group
	return k.AppendTo(nil)
}

func groupTombstone(group string) Record { return Record{Key: groupKey(group)} }

// groupRecord returns the record of the group's present state with the given assignments. shift is that of the core.
func groupRecord(g *group, assignments map[string][]byte, shift Time) Record {
	v := kmsg.NewGroupMetadataValue()
	v.Version, v.ProtocolType, v.Generation = 3, g.protocolType, g.generation
	v.CurrentStateTimestamp = int64(g.stateSince + shift)
	if g.protocol != "" {
		v.Protocol = &g.protocol
	}
	if g.leader != "" {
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
	return Record{Key: groupKey(g.id), Value: v.AppendTo(nil)}
}

// load applies one record of the log. Later records replace earlier ones. It ignores unknown kinds of records, such as
// groups of the newer protocol.
func (c *Core) load(r LoadRecord) {
	if len(r.Key) < 2 {
		return
	}
	switch version := binary.BigEndian.Uint16(r.Key); version {
	case 0, 1:
		c.loadOffset(r)
	case 2:
		c.loadGroup(r)
	}
}

func (c *Core) loadOffset(r LoadRecord) {
	k := kmsg.NewOffsetCommitKey()
	if err := k.ReadFrom(r.Key); err != nil {
		return
	}
	tp := cluster.TopicPartition{Topic: k.Topic, Partition: k.Partition}
	g := c.groups[k.Group]
	if r.Value == nil {
		c.loadTombstoneNote(k.Group, tp, r.Note)
		switch {
		case g == nil:
		case r.Txn != nil:
			g.unstage(r.Txn.ID, tp, func(staged) bool { return true })
		default:
			g.forget(tp, c.nextAppend) // also in open transactions, as compaction does
		}
		return
	}
	o, ok := c.parseOffset(r.Value)
	if !ok {
		return
	}
	if g == nil {
		g = newGroup(k.Group, c.now)
		c.groups[k.Group] = g
	}
	c.nextAppend++
	o.order = c.nextAppend
	o = o.withNote(r.Note)
	if r.Txn != nil {
		c.stage(g, r.Txn, tp, o)
		g.unstage(r.Txn.ID, tp, func(v staged) bool { return v.order < o.order })
	} else {
		g.put(tp, o)
	}
}

// parseOffset parses the value of an offset's record.
func (c *Core) parseOffset(value []byte) (o offset, ok bool) {
	v := kmsg.NewOffsetCommitValue()
	if err := v.ReadFrom(value); err != nil {
		return o, false
	}
	o = offset{offset: v.Offset, leaderEpoch: v.LeaderEpoch, metadata: v.Metadata, committed: Time(v.CommitTimestamp), expires: -1}
	if v.Version < 3 {
		o.leaderEpoch = -1
	}
	if v.Version == 1 && v.ExpireTimestamp >= 0 {
		o.expires = Time(v.ExpireTimestamp)
	}
	return o.shifted(-c.shift), true
}

func (c *Core) loadGroup(r LoadRecord) {
	k := kmsg.NewGroupMetadataKey()
	if err := k.ReadFrom(r.Key); err != nil {
		return
	}
	g := newGroup(k.Group, c.now)
	if old := c.groups[k.Group]; old != nil {
		g.committed = old.committed // offsets have their own records
	}
	if r.Value != nil {
		v := kmsg.NewGroupMetadataValue()
		if err := v.ReadFrom(r.Value); err != nil {
			return
		}
		g.restore(&v, c.shift)
	}
	c.groups[k.Group] = g
}

// restore sets the state of a stored group. It is Stable if there are members, and Empty otherwise.
func (g *group) restore(v *kmsg.GroupMetadataValue, shift Time) {
	g.generation, g.protocolType = v.Generation, v.ProtocolType
	if v.Protocol != nil {
		g.protocol = *v.Protocol
	}
	for _, mv := range v.Members {
		// Without copies, one member would keep the memory of the whole record.
		m := &member{id: mv.MemberID, clientID: mv.ClientID, clientHost: mv.ClientHost, sessionTimeoutMs: int64(mv.SessionTimeoutMillis),
			rebalanceTimeoutMs: int64(mv.RebalanceTimeoutMillis), assignment: bytes.Clone(mv.Assignment),
			protocols: []Protocol{{g.protocol, bytes.Clone(mv.Subscription)}}}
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
		g.state = Stable
	}
	g.stateSince = -1
	if v.Version >= 2 {
		g.stateSince = Time(v.CurrentStateTimestamp) - shift
	}
	g.subscribe(g.subscribedTopics())
}

// finishLoading ends the load. Members then have the length of their session to send a request.
func (c *Core) finishLoading() {
	c.loading = false
	c.touchAll()
	for _, id := range sortedKeys(c.groups) {
		g := c.groups[id]
		for _, m := range g.inOrder() {
			c.keepAlive(g, m, m.sessionTimeoutMs)
		}
		if len(g.members) > c.cfg.MaxSize {
			// The limit was lowered: all members rejoin, and the last ones are refused.
			c.maybeRebalance(g, "the loaded group is above group.max.size")
		}
		c.maybeForget(g)
	}
	c.dropFound()
	for _, e := range c.deleted {
		c.removePartitions(e)
	}
	c.deleted = nil
}

// consumerProtocol is the protocol type with metadata that the coordinator can parse (Kafka:
// ConsumerProtocol.PROTOCOL_TYPE).
const consumerProtocol = "consumer"

// subscribedTopics returns the topics that the members of a consumer group subscribe to. It returns nil if they are
// unknown.
func (g *group) subscribedTopics() map[string]bool {
	if g.protocolType != consumerProtocol || g.protocol == "" && len(g.members) > 0 {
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

// subscribedTopicBytes is the approximate memory of a topic in group.subscribed, without its name.
const subscribedTopicBytes = 40

// subscribe replaces the topics of the members, which can take several times the memory of their metadata.
func (g *group) subscribe(topics map[string]bool) {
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

// groupAppendError returns the error code for a member after a failed append of its group (Kafka:
// GroupMetadataManager.storeGroup).
func groupAppendError(code cluster.ErrorCode) cluster.ErrorCode {
	switch code {
	case cluster.RequestTimedOut:
		return cluster.RebalanceInProgress
	case cluster.MessageTooLarge, cluster.RecordListTooLarge, cluster.InvalidFetchSize:
		return cluster.UnknownServerError
	}
	return cluster.CoordinatorError(code)
}

// commitAppendError returns the error code for a commit after a failed append (Kafka:
// GroupMetadataManager.storeOffsets).
func commitAppendError(code cluster.ErrorCode) cluster.ErrorCode {
	switch code {
	case cluster.MessageTooLarge, cluster.RecordListTooLarge, cluster.InvalidFetchSize:
		return cluster.InvalidCommitOffsetSize
	}
	return cluster.CoordinatorError(code)
}
