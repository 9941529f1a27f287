// Package consumer implements the members of groups of the consumer protocol (KIP-848). It is a group.Kind, and follows
// GroupMetadataManager of Kafka 4.4.
//
// The coordinator assigns the partitions, and members only send heartbeats. Three epochs order the work:
//
//   - The group epoch grows when the members, their subscriptions or their topics change.
//   - The assignment epoch is the group epoch for which the target assignment was computed.
//   - A member's epoch is the assignment epoch that it has reached. It first gives up what is not in its target, and
//     gets a partition when no other member holds it any more.
//
// Members of the classic protocol can take part. A classic group becomes a consumer group when the first member of this
// protocol joins, and a classic one again when the last one leaves.
package consumer

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/classic"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// Config holds the settings of consumer groups. The comments have Kafka's names.
type Config struct {
	MaxSize            int      // group.consumer.max.size
	Assignors          []string // group.consumer.assignors: keys of assign.ByName, at least one
	Upgrade, Downgrade bool     // group.consumer.migration.policy
	RegexRefreshMs     int64    // group.consumer.regex.refresh.interval.ms
	Classic            classic.Config
	// Settings returns the present settings of a group.
	Settings func(id string) Settings
}

// Settings can differ between groups.
type Settings struct {
	SessionTimeoutMs     int64 // consumer.session.timeout.ms
	HeartbeatIntervalMs  int64 // consumer.heartbeat.interval.ms
	AssignmentIntervalMs int64 // consumer.assignment.interval.ms
}

type kind struct {
	group.Host
	cfg    Config
	loader *epochs.Loader[Group]
}

// New returns the kind of consumer groups.
func New(cfg Config) group.NewKind {
	return func(h group.Host) group.Kind {
		k := &kind{Host: h, cfg: cfg}
		k.loader = k.newLoader()
		return k
	}
}

// Handle implements group.Kind.
func (k *kind) Handle(ev group.Event) bool {
	switch e := ev.(type) {
	case Heartbeat:
		k.Answer(e, k.heartbeat(&e))
	case Describe:
		k.Answer(e, k.describe(e.Group))
	case group.Join, group.Sync, group.Heartbeat, group.Leave:
		r := ev.(group.Request)
		g := k.find(r.GroupID())
		if g == nil || len(g.Members) == 0 {
			return false
		}
		k.Answer(r, g.serveClassic(r))
	default:
		return false
	}
	return true
}

// find returns the consumer group with the id, or nil.
func (k *kind) find(id string) *Group {
	g, _ := k.Find(id).Members().(*Group)
	return g
}

// notFound returns the error for an id that has no consumer group.
func (k *kind) notFound(id string) *cluster.APIError {
	return epochs.NotFound(k.Host, group.Consumer, id)
}
