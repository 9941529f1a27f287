package streams

import (
	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// Describe reads a streams group. Result: Description.
type Describe struct {
	group.KindEvent
	Token group.Token
	Group string
}

// GroupID implements group.Request.
func (e Describe) GroupID() string { return e.Group }

// WithToken implements group.Request.
func (e Describe) WithToken(t group.Token) group.Request { e.Token = t; return e }

// ReplyToken implements group.KindRequest.
func (e Describe) ReplyToken() group.Token { return e.Token }

// Refusal implements group.KindRequest.
func (e Describe) Refusal(code cluster.ErrorCode) any {
	return Description{Err: cluster.APIError{Code: code}, Group: e.Group}
}

// Exists asks whether an id belongs to a streams group. Result: bool.
type Exists struct {
	group.KindEvent
	Token group.Token
	Group string
}

// GroupID implements group.Request.
func (e Exists) GroupID() string { return e.Group }

// WithToken implements group.Request.
func (e Exists) WithToken(t group.Token) group.Request { e.Token = t; return e }

// ReplyToken implements group.KindRequest.
func (e Exists) ReplyToken() group.Token { return e.Token }

// Refusal implements group.KindRequest.
func (e Exists) Refusal(cluster.ErrorCode) any { return false }

// Description is the result of Describe. Its slices must not be changed.
type Description struct {
	Err                    cluster.APIError
	Group                  string
	State                  group.State
	Epoch, AssignmentEpoch int32
	// Topology is sorted. While the group is ready, its internal topics have their numbers of partitions.
	Topology Topology
	Statuses []Status            // that all members get
	InTrash  []string            // the deleted topics for whose undo the members wait
	Members  []MemberDescription // sorted by id
}

// MemberDescription is one member of a Description.
type MemberDescription struct {
	MemberID, InstanceID, Rack string
	ClientID, ClientHost       string
	Epoch, TopologyEpoch       int32
	Process                    string
	Endpoint                   *Endpoint
	Tags                       []KeyValue
	Offsets, EndOffsets        []TaskOffset
	Assigned, Target           Assignment
}

func (k *kind) describe(id string) Description {
	g := k.find(id)
	if g == nil {
		return Description{Err: *k.notFound(id), Group: id}
	}
	d := Description{Group: id, State: g.state(), Epoch: g.epoch, AssignmentEpoch: g.assignmentEpoch,
		Topology: g.describeTopology()}
	if len(g.Members) > 0 {
		d.Statuses = g.statuses()
	}
	if len(g.Members) > 0 && g.plan != nil {
		d.InTrash = g.plan.inTrash
	}
	for _, m := range g.Sorted() {
		d.Members = append(d.Members, MemberDescription{MemberID: m.id, InstanceID: m.instance, Rack: m.rack,
			ClientID: m.clientID, ClientHost: m.clientHost, Epoch: m.epoch, TopologyEpoch: m.topologyEpoch,
			Process: m.process, Endpoint: m.endpoint, Tags: m.tags, Offsets: m.offsets, EndOffsets: m.endOffsets,
			Assigned: assignmentOf(m.assigned), Target: assignmentOf(m.target)})
	}
	return d
}

func (g *Group) describeTopology() Topology {
	t, p := Topology{Epoch: g.topology.Epoch}, g.planFor(g.topology, true)
	for _, s := range g.topology.sorted {
		c := s.canonical()
		for _, topics := range [][]InternalTopic{c.Changelogs, c.RepartitionSources} {
			for i := 0; i < len(topics) && p.isReady(); i++ {
				topics[i].Partitions = p.partitions[topics[i].Name]
			}
		}
		t.Subtopologies = append(t.Subtopologies, c)
	}
	return t
}
