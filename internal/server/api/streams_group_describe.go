package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/streams"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// StreamsGroupDescribe, key 89, versions 0-1. It needs DESCRIBE on each group, and on each topic of its topology. A
// group that is unknown or of another type gets GROUP_ID_NOT_FOUND. A group that is named twice is described once.
//
//	v1  the assignor; the description of the topology, which klamm never stores
func (h *Handlers) handleStreamsGroupDescribe(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.StreamsGroupDescribeRequest)
	groups := once(req.Groups)
	resp := req.ResponseKind().(*kmsg.StreamsGroupDescribeResponse)
	resp.Groups = make([]kmsg.StreamsGroupDescribeResponseGroup, len(groups))
	var asks []group.Request
	var at []int // the place in the answer of each ask
	for i, id := range groups {
		if !h.allowed(r, acl.Describe, acl.Group, id) {
			resp.Groups[i] = describedStreamsGroup(&streams.Description{Group: id, Err: groupDenied})
			continue
		}
		asks, at = append(asks, streams.Describe{Group: id}), append(at, i)
	}
	askGroups(h.d.Groups, r.Conn.Client(), asks, func(results []streams.Description) {
		for i, d := range results {
			if !h.seesTopics(r, d.Topology.Topics()) {
				d = streams.Description{Group: d.Group, Err: topologyTopicDenied}
			} else if code := take(r, streamsGroupBytes(&d), cluster.CoordinatorNotAvailable); code != cluster.None {
				d = streams.Description{Group: d.Group, Err: cluster.APIError{Code: code}}
			}
			out := describedStreamsGroup(&d)
			if req.IncludeAuthorizedOperations && !d.Err.Failed() {
				out.AuthorizedOperations = h.operationsOn(r, acl.Group, d.Group)
			}
			if req.IncludeTopologyDescription && !d.Err.Failed() {
				out.TopologyDescriptionStatus = descriptionNotStored
			}
			resp.Groups[at[i]] = out
		}
		r.Respond(resp, 0)
	})
}

// descriptionNotStored is the status of the topology's description at a broker without Kafka's plug-in.
const descriptionNotStored = 1

var topologyTopicDenied = cluster.APIError{Code: cluster.TopicAuthorizationFailed,
	Message: "The described group uses topics that the client is not authorized to describe."}

// streamsGroupBytes returns the approximate size of a group in the answer.
func streamsGroupBytes(d *streams.Description) (n int) {
	pairs := func(all []streams.KeyValue) {
		for _, kv := range all {
			n += listBytes + len(kv.Key) + len(kv.Value)
		}
	}
	for _, s := range d.Topology.Subtopologies {
		n += listBytes + len(s.ID)
		for _, name := range slices.Concat(s.Sources, s.RepartitionSinks) {
			n += 2 + len(name)
		}
		for _, t := range slices.Concat(s.Changelogs, s.RepartitionSources) {
			n += listBytes + len(t.Name)
			pairs(t.Settings)
		}
	}
	for _, m := range d.Members {
		n += 500 + len(m.MemberID) + len(m.InstanceID) + len(m.Rack) + len(m.ClientID) + len(m.Process)
		n += tasksBytes(&m.Assigned) + tasksBytes(&m.Target)
		pairs(m.Tags)
		for _, o := range slices.Concat(m.Offsets, m.EndOffsets) {
			n += listBytes + len(o.Subtopology)
		}
		if m.Endpoint != nil {
			n += len(m.Endpoint.Host)
		}
	}
	return n
}

func describedStreamsGroup(d *streams.Description) kmsg.StreamsGroupDescribeResponseGroup {
	out := kmsg.NewStreamsGroupDescribeResponseGroup()
	out.Group, out.ErrorCode, out.ErrorMessage = d.Group, int16(d.Err.Code), nullable(d.Err.Message)
	out.AuthorizedOperations = operationsNotAsked
	if d.Err.Failed() {
		return out
	}
	out.State, out.Epoch, out.AssignmentEpoch = d.State.String(), d.Epoch, d.AssignmentEpoch
	out.AssignorName, out.Members = new(streams.Assignor), each(d.Members, describedStreamsMember)
	out.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: d.Topology.Epoch,
		Subtopologies: []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{}}
	for _, s := range d.Topology.Subtopologies {
		out.Topology.Subtopologies = append(out.Topology.Subtopologies, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID: s.ID, SourceTopics: s.Sources, RepartitionSinkTopics: s.RepartitionSinks,
			StateChangelogTopics:    each(s.Changelogs, describedInternalTopic),
			RepartitionSourceTopics: each(s.RepartitionSources, describedInternalTopic)})
	}
	return out
}

func describedInternalTopic(t streams.InternalTopic) kmsg.TopicInfo {
	setting := func(s streams.KeyValue) kmsg.TopicInfoConfig { return kmsg.TopicInfoConfig{Key: s.Key, Value: s.Value} }
	return kmsg.TopicInfo{Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.ReplicationFactor,
		Configs: each(t.Settings, setting)}
}

func describedStreamsMember(m streams.MemberDescription) kmsg.StreamsGroupDescribeResponseGroupMember {
	tasks := func(a streams.Assignment) kmsg.StreamsAssignment {
		return kmsg.StreamsAssignment{ActiveTasks: tasksAnswered(a[streams.Active]),
			StandbyTasks: tasksAnswered(a[streams.Standby]), WarmupTasks: tasksAnswered(a[streams.Warmup])}
	}
	offset := func(o streams.TaskOffset) kmsg.TaskOffset {
		return kmsg.TaskOffset{SubtopologyID: o.Subtopology, Partition: o.Partition, Offset: o.Offset}
	}
	out := kmsg.StreamsGroupDescribeResponseGroupMember{MemberID: m.MemberID, MemberEpoch: m.Epoch,
		InstanceID: nullable(m.InstanceID), RackID: nullable(m.Rack), ClientID: m.ClientID, ClientHost: m.ClientHost,
		TopologyEpoch: m.TopologyEpoch, ProcessID: m.Process, Assignment: tasks(m.Assigned), TargetAssignment: tasks(m.Target),
		TaskOffsets: each(m.Offsets, offset), TaskEndOffsets: each(m.EndOffsets, offset)}
	for _, t := range m.Tags {
		out.ClientTags = append(out.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: t.Key, Value: t.Value})
	}
	if at := m.Endpoint; at != nil {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: at.Host, Port: at.Port}
	}
	return out
}
