// Package groups describes groups of every type in one form. Kafka has a request for each type, and answers the wrong
// one as if the group did not exist.
package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Type is the protocol between a group's members and its coordinator.
type Type string

// The types, as ListGroups names them.
const (
	Classic  Type = "classic"
	Consumer Type = "consumer" // KIP-848
	Share    Type = "share"    // KIP-932
	Streams  Type = "streams"  // KIP-1071
)

// TypeOf returns the type in an answer to ListGroups. Brokers before Kafka 3.8 do not send it.
func TypeOf(listed string) Type { return cmp.Or(Type(strings.ToLower(listed)), Classic) }

// Dead is the state of a group that does not exist.
const Dead = "Dead"

// Connect is the ProtocolType of the workers of Kafka Connect.
const Connect = "connect"

// Group describes a group.
type Group struct {
	Name         string
	Type         Type
	State        string
	ProtocolType string // such as consumer, connect or share; "" for a group that only stores offsets
	Assignor     string
	// Epoch and TargetEpoch are those of the group and of its target assignment. Classic groups have neither.
	Epoch, TargetEpoch int32
	Members            []Member
	Coordinator        kadm.BrokerDetail // only set by Describe
	Err                error
	// Topology is only set in groups of the type Streams.
	Topology []Subtopology
}

// Member is a member of a group.
type Member struct {
	ID         string
	InstanceID *string
	ClientID   string
	Host       string
	Topics     []string     // that it has subscribed to by name
	Assigned   []Partitions // in a streams group those of its active tasks, which only Describe sets
	URL        string       // that a worker of Connect advertises; only set by In
	// HasUserData is set if the assignor of a classic group has sent the member more than its partitions.
	HasUserData bool
	// The following fields are only set in groups of the type Consumer.
	Epoch     int32
	Target    []Partitions
	IsClassic bool // it still uses the classic protocol
	// The following fields are only set in groups of the type Streams.
	Process         string
	Active, Standby []Tasks
}

// Partitions are some partitions of a topic.
type Partitions = kmsg.ConsumerMemberAssignmentTopic

// SetOf returns partitions as a set.
func SetOf(all []Partitions) (set kadm.TopicsSet) {
	for _, t := range all {
		set.Add(t.Topic, t.Partitions...)
	}
	return set
}

// Request returns the request that describes groups of a type at their coordinator.
func Request(t Type, names []string) kmsg.Request {
	switch t {
	case Consumer:
		return &kmsg.ConsumerGroupDescribeRequest{Groups: names}
	case Share:
		return &kmsg.ShareGroupDescribeRequest{GroupIDs: names}
	case Streams:
		return &kmsg.StreamsGroupDescribeRequest{Groups: names}
	}
	return &kmsg.DescribeGroupsRequest{Groups: names}
}

// In returns the groups in the answer to a Request.
func In(answer kmsg.Response) (out []Group) {
	switch resp := answer.(type) {
	case *kmsg.DescribeGroupsResponse:
		for _, g := range resp.Groups {
			out = append(out, ofClassic(g))
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		for _, g := range resp.Groups {
			out = append(out, ofConsumer(g))
		}
	case *kmsg.ShareGroupDescribeResponse:
		for _, g := range resp.Groups {
			out = append(out, ofShare(g))
		}
	case *kmsg.StreamsGroupDescribeResponse:
		for _, g := range resp.Groups {
			out = append(out, ofStreams(g))
		}
	}
	return out
}

func ofClassic(d kmsg.DescribeGroupsResponseGroup) Group {
	g := Group{Name: d.Group, Type: Classic, State: d.State, ProtocolType: d.ProtocolType, Assignor: d.Protocol, Err: kerr.ErrorForCode(d.ErrorCode)}
	for _, m := range d.Members {
		var wanted kmsg.ConsumerMemberMetadata
		var assigned kmsg.ConsumerMemberAssignment
		if d.ProtocolType == "consumer" {
			_, _ = wanted.ReadFrom(m.ProtocolMetadata), assigned.ReadFrom(m.MemberAssignment) // both are empty during a rebalance
		}
		g.Members = append(g.Members, Member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost,
			Topics: wanted.Topics, Assigned: assigned.Topics, HasUserData: len(assigned.UserData) > 0})
		if d.ProtocolType == Connect {
			g.Members[len(g.Members)-1].URL = workerURL(m.ProtocolMetadata)
		}
	}
	return g
}

// workerURL returns the URL in the metadata of a worker, which follows the version in all of Connect's protocols.
func workerURL(metadata []byte) string {
	r := kbin.Reader{Src: metadata}
	r.Int16()
	return r.String()
}

func ofConsumer(d kmsg.ConsumerGroupDescribeResponseGroup) Group {
	g := Group{Name: d.Group, Type: Consumer, State: d.State, ProtocolType: "consumer", Assignor: d.AssignorName, Epoch: d.Epoch,
		TargetEpoch: d.AssignmentEpoch, Err: kerr.ErrorForCode(d.ErrorCode)}
	partitions := func(a kmsg.Assignment) (out []Partitions) {
		for _, t := range a.TopicPartitions {
			out = append(out, Partitions{Topic: t.Topic, Partitions: t.Partitions})
		}
		return out
	}
	for _, m := range d.Members {
		g.Members = append(g.Members, Member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Topics: m.SubscribedTopics,
			Assigned: partitions(m.Assignment), Epoch: m.MemberEpoch, Target: partitions(m.TargetAssignment), IsClassic: m.MemberType == 0})
	}
	return g
}

func ofShare(d kmsg.ShareGroupDescribeResponseGroup) Group {
	g := Group{Name: d.GroupID, Type: Share, State: d.GroupState, ProtocolType: "share", Assignor: d.Assignor, Epoch: d.GroupEpoch,
		TargetEpoch: d.AssignmentEpoch, Err: kerr.ErrorForCode(d.ErrorCode)}
	for _, m := range d.Members {
		member := Member{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Topics: m.SubscribedTopicNames}
		for _, t := range m.Assignment.TopicPartitions {
			member.Assigned = append(member.Assigned, Partitions{Topic: t.Topic, Partitions: t.Partitions})
		}
		g.Members = append(g.Members, member)
	}
	return g
}

// Describe returns groups of any type by name. One that does not exist has the state Dead. Like kadm, it returns the
// groups of the coordinators that have answered beside an error.
func Describe(ctx context.Context, client *kgo.Client, names ...string) (map[string]Group, error) {
	if len(names) == 0 { // kadm would describe all groups
		return nil, nil
	}
	described, err := kadm.NewClient(client).DescribeGroups(ctx, names...)
	out, absent := make(map[string]Group, len(described)), map[int32][]string{}
	for name, d := range described {
		g := ofDescribed(d)
		if g.isAbsent() {
			g.State, g.Err = Dead, nil
			absent[d.Coordinator.NodeID] = append(absent[d.Coordinator.NodeID], name)
		}
		out[name] = g
	}
	for _, broker := range slices.Sorted(maps.Keys(absent)) {
		names := absent[broker]
		for _, t := range []Type{Consumer, Share, Streams} {
			if len(names) > 0 {
				names = describeAs(ctx, client.Broker(int(broker)), t, names, out)
			}
		}
	}
	for name, g := range out {
		slices.SortFunc(g.Members, byInstance)
		if g.Type == Streams && g.Err == nil {
			g.Err = g.assignInputs(ctx, client)
			out[name] = g
		}
	}
	return out, err
}

func (g Group) isAbsent() bool {
	return errors.Is(g.Err, kerr.GroupIDNotFound) || g.Err == nil && g.State == Dead
}

// describeAs replaces the groups of a type, and returns the names of the others. Without an answer, the groups are not
// absent but get the error.
func describeAs(ctx context.Context, broker *kgo.Broker, t Type, names []string, all map[string]Group) (absent []string) {
	answer, err := broker.RetriableRequest(ctx, Request(t, names))
	if IsUnsupported(err) {
		return names
	}
	found := map[string]Group{}
	if err == nil {
		for _, g := range In(answer) {
			found[g.Name] = g
		}
	}
	for _, name := range names {
		g, ok := found[name]
		if !ok {
			g = Group{Name: name, Type: t, Err: cmp.Or(err, ErrLeftOut)}
		}
		if g.isAbsent() || IsUnsupported(g.Err) { // Kafka lists the requests also while the feature is off
			absent = append(absent, name)
			continue
		}
		g.Coordinator = all[name].Coordinator
		all[name] = g
	}
	return absent
}

// ErrLeftOut is the error of a group that was asked for in vain.
var ErrLeftOut = errors.New("the answer of the coordinator lacks the group")

// IsUnsupported reports whether a broker does not have a request. The client library exports no error for this.
func IsUnsupported(err error) bool {
	return err != nil && (errors.Is(err, kerr.UnsupportedVersion) || strings.Contains(err.Error(), "broker is too old"))
}

func ofDescribed(d kadm.DescribedGroup) Group {
	g := Group{Name: d.Group, Type: Classic, State: d.State, ProtocolType: d.ProtocolType, Assignor: d.Protocol, Coordinator: d.Coordinator, Err: d.Err}
	for _, m := range d.Members {
		member := Member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost}
		if wanted, ok := m.Join.AsConsumer(); ok {
			member.Topics = wanted.Topics
		}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			member.Assigned, member.HasUserData = assigned.Topics, len(assigned.UserData) > 0
		}
		g.Members = append(g.Members, member)
	}
	return g
}

// byInstance puts static members first.
func byInstance(a, b Member) int {
	switch {
	case a.InstanceID != nil && b.InstanceID != nil:
		return strings.Compare(*a.InstanceID, *b.InstanceID)
	case a.InstanceID != nil:
		return -1
	case b.InstanceID != nil:
		return 1
	}
	return strings.Compare(a.ID, b.ID)
}
