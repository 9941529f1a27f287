package consumer

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// A classic member of a consumer group joins and syncs as usual, but alone: its join is a heartbeat, its generation is
// its epoch, and there is no leader. Its heartbeats tell it when to join again.

// serveClassic returns the result of a request of the classic protocol.
func (g *Group) serveClassic(r group.Request) any {
	switch e := r.(type) {
	case group.Join:
		return g.classicJoin(&e)
	case group.Sync:
		return g.classicSync(&e)
	case group.Heartbeat:
		return group.ErrorResult{Err: g.classicHeartbeat(&e)}
	}
	return g.classicLeave(r.(group.Leave))
}

// embeddedVersionMax is the latest known version of the subscriptions and assignments of classic consumers.
const embeddedVersionMax = 3

// parseSubscription parses the metadata of a classic consumer. Some clients send invalid fields after the topics.
func parseSubscription(metadata []byte) (s kmsg.ConsumerMemberMetadata, ok bool) {
	if s.ReadFrom(metadata) == nil {
		return s, s.Version >= 0
	}
	return kmsg.ConsumerMemberMetadata{Topics: s.Topics}, len(s.Topics) > 0 && !slices.Contains(s.Topics, "")
}

// classicProfile returns the profile of a classic member with the fields of its subscription.
func classicProfile(p profile, s *kmsg.ConsumerMemberMetadata) profile {
	p.names, p.rack = sortNames(s.Topics), epochs.Or(s.Rack, "")
	return p
}

// appendNamed appends partitions of a topic, if it exists.
func (k *kind) appendNamed(to []assign.Partition, topic string, partitions []int32) []assign.Partition {
	if t, exists := k.Topics().ByName(topic); exists {
		for _, p := range partitions {
			to = append(to, assign.Partition{Topic: t.ID, Index: p})
		}
	}
	return to
}

// ownedIn returns the sorted partitions that a classic member owns while it joins. It never returns nil.
func (k *kind) ownedIn(s *kmsg.ConsumerMemberMetadata) []assign.Partition {
	owned := []assign.Partition{}
	for _, t := range s.OwnedPartitions {
		owned = k.appendNamed(owned, t.Topic, t.Partitions)
	}
	slices.SortFunc(owned, assign.Partition.Compare)
	return owned
}

// supports reports whether all classic members list a protocol.
func (g *Group) supports(p group.Protocol) bool { return g.supporters[p.Name] == g.classics }

// admitsClassic reports whether the migration policy lets a classic member join (Kafka:
// throwIfClassicMemberCannotJoinConsumerGroup). Unlike in Kafka, one that is in the group already may go on.
func (g *Group) admitsClassic(id string) bool {
	m := g.Members[id]
	return g.cfg.Upgrade || g.cfg.Downgrade || m != nil && m.isClassic()
}

func (g *Group) classicJoin(e *group.Join) group.JoinResult {
	fail := func(code cluster.ErrorCode, id string) group.JoinResult {
		return group.JoinResult{Err: code, Generation: -1, MemberID: id}
	}
	if limits := g.cfg.Classic; e.SessionTimeoutMs < limits.MinSessionTimeoutMs || e.SessionTimeoutMs > limits.MaxSessionTimeoutMs {
		return fail(cluster.InvalidSessionTimeout, e.MemberID)
	}
	if !g.admitsClassic(e.MemberID) || e.ProtocolType != group.ConsumerProtocol || !slices.ContainsFunc(e.Protocols, g.supports) {
		return fail(cluster.InconsistentGroupProtocol, "")
	}
	s, ok := parseSubscription(e.Protocols[0].Metadata)
	a := arrival{id: e.MemberID, before: g.Members[e.MemberID], joins: true, profile: classicProfile(profile{
		instance: e.InstanceID, clientID: e.ClientID, clientHost: e.ClientHost, rebalanceTimeoutMs: int32(e.RebalanceTimeoutMs),
		sessionTimeoutMs: int32(e.SessionTimeoutMs), protocols: e.Protocols}, &s)}
	var err *cluster.APIError
	owned := g.ownedIn(&s)
	switch {
	case e.MemberID == "" && e.InstanceID == "" && e.RequireKnownMember && len(owned) == 0:
		return fail(cluster.MemberIDRequired, e.NewMemberID)
	case !ok: // as in Kafka, a member gets its id whatever its subscription is
		return fail(cluster.InconsistentGroupProtocol, "")
	case e.MemberID == "":
		a.id, a.before = e.NewMemberID, g.Static[e.InstanceID]
	case e.InstanceID != "" || len(owned) > 0:
		// Unknown ids are accepted, because those of MEMBER_ID_REQUIRED are not kept. But a member that was removed must
		// give up its partitions, which others may have now.
		_, err = g.Identify(e.MemberID, e.InstanceID)
	}
	if a.before != nil && a.instance == "" { // a static member stays one (Kafka: maybeUpdateInstanceId)
		a.instance = a.before.instance
	}
	if err == nil {
		err = g.check(&a)
	}
	if err != nil {
		return fail(err.Code, e.MemberID)
	}
	if code := g.Stalled(g.id); code != cluster.None {
		return fail(code, e.MemberID)
	}
	m, reason := g.admit(&a)
	m.resets.Joined(g.home, e.Protocols)
	reason = g.advance(reason, true) // it would have to join again for a later assignment
	m.namesFirst = false
	g.reconcile(m, owned)
	g.keepAlive(m)
	g.setDue(m) // for its sync
	g.report(reason)
	g.downgrade("static member " + m.instance + " came back with the classic protocol")
	return group.JoinResult{Generation: m.epoch, ProtocolType: group.ConsumerProtocol, ProtocolName: e.Protocols[0].Name, MemberID: m.id}
}

// inGeneration returns the classic member that sent a request, after checking its generation.
func (g *Group) inGeneration(id, instance string, generation int32) (*member, cluster.ErrorCode) {
	switch m, err := g.Identify(id, instance); {
	case err != nil:
		return nil, err.Code
	case !m.isClassic():
		return nil, cluster.UnknownMemberID
	case m.epoch != generation:
		return nil, cluster.IllegalGeneration
	default:
		return m, cluster.None
	}
}

func (g *Group) classicSync(e *group.Sync) group.SyncResult {
	m, code := g.inGeneration(e.MemberID, e.InstanceID, e.Generation)
	switch {
	case code != cluster.None:
		return group.SyncResult{Err: code}
	case e.ProtocolType != "" && e.ProtocolType != group.ConsumerProtocol, e.ProtocolName != "" && e.ProtocolName != m.protocols[0].Name:
		return group.SyncResult{Err: cluster.InconsistentGroupProtocol}
	case m.epoch < g.assignmentEpoch && m.state != unrevoked:
		return group.SyncResult{Err: cluster.RebalanceInProgress}
	}
	if g.keepAlive(m); m.state != unrevoked {
		m.DueAt = 0
	}
	if !g.holdsWithheld(m, m.resets.Proof) {
		m.resets.Synced(g.LatestReset())
	}
	return group.SyncResult{ProtocolType: group.ConsumerProtocol, ProtocolName: m.protocols[0].Name, Assignment: g.classicAssignment(m)}
}

// classicAssignment returns the partitions of a classic member in the version of its subscription.
func (g *Group) classicAssignment(m *member) []byte {
	s, _ := parseSubscription(m.protocols[0].Metadata)
	a := kmsg.ConsumerMemberAssignment{Version: min(s.Version, embeddedVersionMax)}
	for _, t := range g.named(partitionsOf(m.assigned)) {
		a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: t.Partitions})
	}
	return a.AppendTo(nil)
}

func (g *Group) classicHeartbeat(e *group.Heartbeat) cluster.ErrorCode {
	m, code := g.inGeneration(e.MemberID, e.InstanceID, e.Generation)
	if code != cluster.None {
		return code
	}
	if g.keepAlive(m); g.Stalled(g.id) == cluster.None {
		g.report(g.advance("", false))
	}
	m.resets.Heartbeat()
	if !g.mustJoin(m) && !g.mustJoinForReset(m) {
		return cluster.None
	}
	if m.DueAt == 0 {
		g.setDue(m)
	}
	return cluster.RebalanceInProgress
}

// mustJoin reports whether a join would take a classic member further. It waits until all of its partitions are free,
// because each join stops an eager member.
func (g *Group) mustJoin(m *member) bool {
	if m.epoch != g.assignmentEpoch || m.state != unreleased {
		return g.isBehind(m)
	}
	_, _, add := differences(m.assigned, g.wanted(m))
	return !slices.ContainsFunc(add, func(p assign.Partition) bool { return !g.isFree(p, m) || g.isWithheld(p, m.resets.Proof) })
}

// classicLeave also serves operators, who can remove members of both protocols.
func (g *Group) classicLeave(e group.Leave) group.LeaveResult {
	leaving, r := g.Leaving(e)
	if len(leaving) > 0 {
		g.dismiss("member "+leaving[0].id+" left", leaving...)
	}
	return r
}
