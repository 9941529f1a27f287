package streams

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/broker/group/epochs"
)

// respond returns the result of a member's heartbeat, without its assignment.
func (g *Group) respond(m *member, e *Heartbeat) HeartbeatResult {
	s := g.settings()
	r := HeartbeatResult{MemberID: m.id, Epoch: m.epoch, IntervalMs: int32(s.HeartbeatIntervalMs),
		TaskOffsetIntervalMs: int32(s.TaskOffsetIntervalMs), AcceptableRecoveryLag: s.AcceptableRecoveryLag}
	if g.waitsBriefly(m) {
		r.IntervalMs = min(r.IntervalMs, epochs.WaitingIntervalMs)
	}
	r.Errand = g.nextErrand()
	r.EndpointEpoch, r.Endpoints = g.endpointsFor(m, e.EndpointEpoch)
	if m.topologyEpoch < g.topology.Epoch {
		r.Statuses = append(r.Statuses, Status{StaleTopology, fmt.Sprintf(
			"The member's topology epoch %d is behind the group's topology epoch %d.", m.topologyEpoch, g.topology.Epoch)})
	}
	r.Statuses = append(r.Statuses, g.statuses()...)
	missing := slices.DeleteFunc(slices.Clone(s.RequiredTags), m.hasTag)
	if len(missing) > 0 && e.KnowsMissingTags {
		r.Statuses = append(r.Statuses, Status{MissingClientTags, fmt.Sprintf("Missing required client tags for rack-aware "+
			"standby assignment: [%s]. Set client.tag.<key> for each in the application.", strings.Join(missing, ", "))})
	}
	return r
}

func (p *profile) hasTag(key string) bool {
	return slices.ContainsFunc(p.tags, func(tag KeyValue) bool { return tag.Key == key })
}

// waitsBriefly reports whether a member is about to get tasks without any help from people.
func (g *Group) waitsBriefly(m *member) bool {
	if !g.plan.isReady() {
		// Kafka Streams counts its patience with missing sources in heartbeat intervals.
		return g.plan.missing != nil && g.refusal == "" || g.plan.doubted != nil && g.plan.inTrash == nil
	}
	return m.state != unrevoked && (g.isBehind(m) || g.epoch > g.assignmentEpoch)
}

// statuses returns those that all members get.
func (g *Group) statuses() (all []Status) {
	if g.epoch > g.assignmentEpoch && (g.plan == nil || g.plan.doubted == nil) {
		all = append(all, Status{AssignmentDelayed, g.delay()})
	}
	if g.plan != nil && g.plan.status != nil {
		all = append(all, g.plan.status.With(g.refusal))
	}
	if g.shutdownBy != "" {
		all = append(all, Status{ShutdownApplication, fmt.Sprintf("Streams group member %s encountered a fatal error and "+
			"requested a shutdown for the entire application.", g.shutdownBy)})
	}
	return all
}
