// Package streams implements the members of streams groups (KIP-1071). It is a group.Kind, and follows
// GroupMetadataManager of Kafka 4.4.
//
// The members are the threads of a Kafka Streams application. Each joins with the application's topology, from which
// the coordinator derives the tasks and the internal topics. Epochs order the work as in a consumer group. But a task
// can also have standbys, which keep copies of its state, and the threads of a process share their state directories.
package streams

import (
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// Config holds the settings of streams groups. The comments have Kafka's names.
type Config struct {
	MaxSize int // group.streams.max.size
	// Settings returns the present settings of a group.
	Settings func(id string) Settings
}

// Settings can differ between groups.
type Settings struct {
	SessionTimeoutMs      int64    // streams.session.timeout.ms
	HeartbeatIntervalMs   int64    // streams.heartbeat.interval.ms
	AssignmentIntervalMs  int64    // streams.assignment.interval.ms
	InitialDelayMs        int64    // streams.initial.rebalance.delay.ms
	Standbys              int      // streams.num.standby.replicas
	RequiredTags          []string // streams.rack.aware.assignment.tags
	TaskOffsetIntervalMs  int64    // streams.task.offset.interval.ms
	AcceptableRecoveryLag int64    // streams.acceptable.recovery.lag
}

// Assignor is the name of the only assignor.
const Assignor = "sticky"

// protocolType is what ListGroups shows.
const protocolType = "streams"

type kind struct {
	group.Host
	cfg    Config
	loader *epochs.Loader[Group]
}

// New returns the kind of streams groups.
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
	case Exists:
		k.Reply(e.Token, k.find(e.Group) != nil)
	case Report:
		k.Reply(e.Token, k.takeReport(&e))
	case group.Leave:
		g := k.find(e.Group)
		if g == nil {
			return false
		}
		k.Answer(e, g.removeByRequest(e))
	default:
		return false
	}
	return true
}

// find returns the streams group with the id, or nil.
func (k *kind) find(id string) *Group {
	g, _ := k.Find(id).Members().(*Group)
	return g
}

// notFound returns the error for an id that has no streams group.
func (k *kind) notFound(id string) *cluster.APIError {
	return epochs.NotFound(k.Host, group.Streams, id)
}
