package consumer

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/assign"
	"klamm/internal/broker/group/classic"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// upgraded returns a consumer group with the members of a classic one. It is not installed yet; see begin.
func (k *kind) upgraded(home *group.Group) (*Group, *cluster.APIError) {
	cannot := func(why string) (*Group, *cluster.APIError) {
		return nil, epochs.Refuse(cluster.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s.", home.ID(), why)
	}
	switch s := home.Status(); {
	case !k.cfg.Upgrade:
		return cannot("online upgrade is disabled by group.consumer.migration.policy")
	case s.ProtocolType != group.ConsumerProtocol:
		return cannot("the group does not use the consumer embedded protocol")
	case s.Members > k.cfg.MaxSize:
		return cannot("the group size exceeds group.consumer.max.size")
	}
	from := home.Members().(*classic.Group).Snapshot()
	g := k.newGroup(home.ID())
	g.epoch, g.assignmentEpoch = from.Generation, from.Generation
	members, owned := make([]*member, len(from.Members)), make([][]assign.Partition, len(from.Members))
	taken := map[assign.Partition]bool{}
	take := func(m *member, partitions []assign.Partition) {
		for _, p := range partitions {
			if !taken[p] {
				m.assigned, taken[p] = append(m.assigned, held{p, g.epoch}), true
			}
		}
	}
	for i, c := range from.Members {
		s, ok := parseSubscription(c.Protocols[0].Metadata)
		var a kmsg.ConsumerMemberAssignment
		if !ok || len(c.Assignment) > 0 && a.ReadFrom(c.Assignment) != nil {
			return cannot("the subscription or assignment of member " + c.ID + " is malformed")
		}
		// librdkafka copies the user data of a subscription into the assignment, where no sticky assignor reads it.
		if len(a.UserData) > 0 && from.Protocol != "cooperative-sticky" {
			return cannot("an unsupported custom assignor is in use. Please refer to the documentation or switch to a default " +
				"assignor before re-attempting the upgrade")
		}
		members[i] = &member{id: c.ID, progress: progress{epoch: g.epoch, previousEpoch: g.epoch}, profile: classicProfile(profile{
			instance: c.Instance, clientID: c.ClientID, clientHost: c.ClientHost, rebalanceTimeoutMs: int32(c.RebalanceTimeoutMs),
			sessionTimeoutMs: int32(c.SessionTimeoutMs), protocols: c.Protocols}, &s)}
		members[i].resets.Proof = c.Proof
		for _, t := range a.Topics {
			take(members[i], k.appendNamed(nil, t.Topic, t.Partitions))
		}
		owned[i] = k.ownedIn(&s)
	}
	for i, m := range members {
		take(m, owned[i]) // in a rebalance, a cooperative member can still own what its assignment lacks
		m.assigned = sortHeld(m.assigned)
		m.target = partitionsOf(m.assigned)
		g.add(m)
		g.subscribe(m, nil)
	}
	return g, nil
}

// begin installs a new group, and writes the members that it has taken over. Their waiting requests get
// REBALANCE_IN_PROGRESS.
func (g *Group) begin() {
	g.install()
	members := g.Sorted()
	if len(members) == 0 {
		return
	}
	for _, m := range members {
		g.home.Write(g.profileRecord(m.id, &m.profile))
	}
	g.epochHash = g.hash
	g.home.Write(g.epochRecord())
	for _, m := range members {
		g.home.Write(g.targetRecord(m))
	}
	g.home.Write(g.assignmentRecord())
	for _, m := range members {
		g.home.Write(g.progressRecord(m))
		g.keepAlive(m)
	}
	g.reported = g.state()
}

// downgrade replaces a group that has only classic members with a classic one, if it may. It reports whether it has.
func (g *Group) downgrade(reason string) bool {
	if !g.cfg.Downgrade || g.classics == 0 || g.classics < len(g.Members) || g.classics > g.cfg.Classic.MaxSize {
		return false
	}
	members := g.Sorted()
	common := slices.IndexFunc(members[0].protocols, g.supports)
	if common < 0 {
		return false
	}
	to := classic.Snapshot{Generation: g.epoch, Protocol: members[0].protocols[common].Name}
	for _, m := range members {
		to.Members = append(to.Members, classic.Member{ID: m.id, Instance: m.instance, ClientID: m.clientID, ClientHost: m.clientHost,
			SessionTimeoutMs: int64(m.sessionTimeoutMs), RebalanceTimeoutMs: int64(m.rebalanceTimeoutMs),
			Protocols: m.protocols, Assignment: g.classicAssignment(m), Proof: m.resets.Proof})
	}
	return classic.TakeOver(g.Host, g.cfg.Classic, g.home, to, "only classic members are left: "+reason)
}
