// Package share implements the members of share groups (KIP-932), and the administration of their offsets. It is a
// group.Kind. The records that members hold, and how far a group is, belong to package broker/share.
//
// A group has one job at a time with the share coordinators: it initializes or deletes the state of partitions.
// Heartbeats wait a moment for an initialization, so that the answer to a join has partitions. Requests that need a
// group without a job wait for its end.
//
// Invariants, which Group.Check tests: (1) the target has only partitions whose state was initialized when it was
// computed; (2) no member is ahead of the assignment epoch, nor is that ahead of the group epoch; (3) requests only
// wait during a job.
package share

import (
	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// Config holds the settings of share groups.
type Config struct {
	MaxSize int // group.share.max.size
	// Timing returns the present settings of a group.
	Timing func(id string) Timing
}

// Timing holds the times of a group's members.
type Timing struct{ SessionTimeoutMs, HeartbeatIntervalMs int64 }

type kind struct {
	group.Host
	cfg      Config
	lastCall Call
	calls    map[Call]func(Returned)
}

// New returns the kind of share groups.
func New(cfg Config) group.NewKind {
	return func(h group.Host) group.Kind { return &kind{Host: h, cfg: cfg, calls: map[Call]func(Returned){}} }
}

// Handle implements group.Kind.
func (k *kind) Handle(ev group.Event) bool {
	switch e := ev.(type) {
	case Heartbeat:
		k.heartbeat(e)
	case Describe:
		k.describe(e)
	case DescribeOffsets:
		k.describeOffsets(e)
	case AlterOffsets:
		k.alterOffsets(e)
	case DeleteOffsets:
		k.deleteOffsets(e)
	case group.DeleteGroup:
		g := k.find(e.Group)
		if g == nil {
			return false
		}
		g.delete(e)
	case Returned:
		if then := k.calls[e.Call]; then != nil {
			delete(k.calls, e.Call)
			then(e)
		}
	default:
		return false
	}
	return true
}

// find returns the share group with the id, or nil.
func (k *kind) find(id string) *Group {
	g, _ := k.Find(id).Members().(*Group)
	return g
}

// create makes an empty share group the membership of an id.
func (k *kind) create(id string) *Group {
	g := &Group{kind: k, home: k.Open(id), id: id, emptySince: -1, members: map[string]*member{}, topics: map[cluster.TopicID]*topic{},
		reading: map[group.Token]DescribeOffsets{}}
	g.home.SetMembers(g)
	return g
}

// begin creates a group that has no records yet.
func (k *kind) begin(id string) *Group {
	g := k.create(id)
	g.epoch, g.assignmentEpoch = group.InitialEpoch, group.InitialEpoch
	return g
}

// notFound returns the error for an id that no share group has.
func (k *kind) notFound(id string) cluster.APIError {
	if k.Find(id) == nil {
		return cluster.Errorf(cluster.GroupIDNotFound, "Group %s not found.", id)
	}
	return cluster.Errorf(cluster.GroupIDNotFound, "Group %s is not a share group.", id)
}

// expect returns the name for a call of the share coordinators. then receives its result.
func (k *kind) expect(then func(Returned)) Call {
	k.lastCall++
	k.calls[k.lastCall] = then
	return k.lastCall
}

// refuse answers a request with an error at once.
func (k *kind) refuse(r group.Request, code cluster.ErrorCode) {
	switch r := r.(type) {
	case group.DeleteGroup:
		k.Reply(r.Token, group.Refusal(r, code))
	case group.KindRequest:
		k.Reply(r.ReplyToken(), r.Refusal(code))
	}
}

var noRoom = cluster.Errorf(cluster.PolicyViolation, "The broker has no memory for more groups and members; see klamm.state.memory.max.")
