package api

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group/streams"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// StreamsGroupHeartbeat, key 88, versions 0-1. A thread of a Kafka Streams application (KIP-1071) joins, stays and
// leaves with it, and gets its tasks. It needs READ on the group, and DESCRIBE on each topic of a topology. Missing
// internal topics are created as by a CreateTopics of the client, see streams_topics.go.
//
//	v1  the acceptable recovery lag; the status of missing client tags
func (h *Handlers) handleStreamsGroupHeartbeat(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.StreamsGroupHeartbeatRequest)
	if !h.allowed(r, acl.Read, acl.Group, req.Group) {
		r.Respond(streamsHeartbeatAnswer(req, &streams.HeartbeatResult{Err: groupDenied}), 0)
		return
	}
	e := streamsHeartbeat(req)
	e.ClientID, e.ClientHost = r.ClientID, "/"+r.Conn.RemoteHost()
	if err := h.checkTopicsOf(r, e.Topology); err.Failed() {
		r.Respond(streamsHeartbeatAnswer(req, &streams.HeartbeatResult{Err: err}), 0)
		return
	}
	askGroup(h.d.Groups, r.Conn.Client(), e, func(res streams.HeartbeatResult) {
		code := takeForMember(r, streamsHeartbeatBytes(&res))
		switch {
		case code != cluster.None:
			r.Respond(streamsHeartbeatAnswer(req, &streams.HeartbeatResult{Err: cluster.APIError{Code: code}}), 0)
		case res.Errand != nil:
			h.queue(r, h.bounded(func(ctx context.Context, r *wire.Request) { h.runErrand(ctx, r, &res) }, r))
		default:
			r.Respond(streamsHeartbeatAnswer(req, &res), 0)
		}
	})
}

// checkTopicsOf decides whether a client may use the topics of a topology, which may be nil.
func (h *Handlers) checkTopicsOf(r *wire.Request, t *streams.Topology) cluster.APIError {
	if t == nil {
		return cluster.APIError{}
	}
	const listedMax = 10
	var internal, illegal []string
	names := t.Topics()
	for _, name := range names {
		switch {
		case (cluster.IsInternalTopic(name) || name == clusterMetadataTopic) && len(internal) < listedMax:
			internal = append(internal, name)
		case cluster.ValidateTopicName(name) != nil && len(illegal) < listedMax:
			illegal = append(illegal, strings.ToValidUTF8(name[:min(len(name), cluster.MaxTopicNameLength+1)], ""))
		}
	}
	switch {
	case internal != nil:
		return cluster.Errorf(cluster.StreamsInvalidTopology,
			"Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", strings.Join(internal, ","))
	case illegal != nil:
		return cluster.Errorf(cluster.StreamsInvalidTopology, "Topic names %s are not valid topic names.",
			strings.Join(illegal, ","))
	case !h.seesTopics(r, names):
		return cluster.APIError{Code: cluster.TopicAuthorizationFailed}
	}
	return cluster.APIError{}
}

func (h *Handlers) seesTopics(r *wire.Request, names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !h.allowed(r, acl.Describe, acl.Topic, name) })
}

// each converts the elements of a list. It returns nil only for nil, which is null in a message.
func each[From, To any](all []From, convert func(From) To) []To {
	if all == nil {
		return nil
	}
	out := make([]To, len(all))
	for i, one := range all {
		out[i] = convert(one)
	}
	return out
}

func streamsHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) streams.Heartbeat {
	tasks := func(t kmsg.TaskIDs) streams.TaskIDs {
		return streams.TaskIDs{Subtopology: t.SubtopologyID, Partitions: t.Partitions}
	}
	offset := func(o kmsg.TaskOffset) streams.TaskOffset {
		return streams.TaskOffset{Task: streams.Task{Subtopology: o.SubtopologyID, Partition: o.Partition}, Offset: o.Offset}
	}
	e := streams.Heartbeat{Group: req.Group, MemberID: req.MemberID, Epoch: req.MemberEpoch, InstanceID: req.InstanceID,
		Rack: req.RackID, RebalanceTimeoutMs: req.RebalanceTimeoutMillis, Process: req.ProcessID,
		Owned:   streams.Assignment{each(req.ActiveTasks, tasks), each(req.StandbyTasks, tasks), each(req.WarmupTasks, tasks)},
		Offsets: each(req.TaskOffsets, offset), EndOffsets: each(req.TaskEndOffsets, offset),
		EndpointEpoch: req.EndpointInformationEpoch, Shutdown: req.ShutdownApplication, KnowsMissingTags: req.Version >= 1}
	e.Tags = each(req.ClientTags, func(t kmsg.StreamsGroupHeartbeatRequestClientTag) streams.KeyValue {
		return streams.KeyValue{Key: t.Key, Value: t.Value}
	})
	if at := req.UserEndpoint; at != nil {
		e.Endpoint = &streams.Endpoint{Host: at.Host, Port: at.Port}
	}
	if t := req.Topology; t != nil {
		e.Topology = &streams.Topology{Epoch: t.Epoch, Subtopologies: each(t.Subtopologies, subtopologyAsked)}
	}
	return e
}

func subtopologyAsked(s kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) streams.Subtopology {
	setting := func(c kmsg.TopicInfoConfig) streams.KeyValue { return streams.KeyValue{Key: c.Key, Value: c.Value} }
	topic := func(t kmsg.TopicInfo) streams.InternalTopic {
		return streams.InternalTopic{Name: t.Topic, Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor,
			Settings: each(t.Configs, setting)}
	}
	copartition := func(c kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup) streams.Copartition {
		return streams.Copartition{Sources: c.SourceTopics, Patterns: c.SourceTopicRegex,
			RepartitionSources: c.RepartitionSourceTopics}
	}
	return streams.Subtopology{ID: s.SubtopologyID, Sources: s.SourceTopics, Patterns: s.SourceTopicRegex,
		Changelogs: each(s.StateChangelogTopics, topic), RepartitionSinks: s.RepartitionSinkTopics,
		RepartitionSources: each(s.RepartitionSourceTopics, topic), Copartitions: each(s.CopartitionGroups, copartition)}
}

// listBytes is the approximate memory of a list of partitions in an answer, without its name and its numbers.
const listBytes = 100

func tasksBytes(a *streams.Assignment) (n int) {
	for _, ids := range slices.Concat(a[:]...) {
		n += listBytes + len(ids.Subtopology) + 8*len(ids.Partitions)
	}
	return n
}

func streamsHeartbeatBytes(res *streams.HeartbeatResult) (n int) {
	if res.Assignment != nil {
		n = tasksBytes(res.Assignment)
	}
	for _, e := range res.Endpoints {
		n += listBytes + len(e.Host)
		for _, t := range slices.Concat(e.Active, e.Standby) {
			n += listBytes + len(t.Topic) + 8*len(t.Partitions)
		}
	}
	return n
}

// tasksAnswered never returns nil.
func tasksAnswered(tasks []streams.TaskIDs) []kmsg.TaskIDs {
	out := make([]kmsg.TaskIDs, len(tasks))
	for i, t := range tasks {
		out[i] = kmsg.TaskIDs{SubtopologyID: t.Subtopology, Partitions: t.Partitions}
	}
	return out
}

func streamsHeartbeatAnswer(req *kmsg.StreamsGroupHeartbeatRequest,
	res *streams.HeartbeatResult) *kmsg.StreamsGroupHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.StreamsGroupHeartbeatResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(res.Err.Code), nullable(res.Err.Message)
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = res.MemberID, res.Epoch, res.IntervalMs
	resp.Status = make([]kmsg.StreamsGroupHeartbeatResponseStatus, len(res.Statuses)) // null would mean "as before"
	for i, s := range res.Statuses {
		resp.Status[i].StatusCode, resp.Status[i].StatusDetail = int8(s.Code), s.Detail
	}
	if res.IntervalMs == 0 { // the member is refused, or has left
		return resp
	}
	resp.TaskOffsetIntervalMillis, resp.AcceptableRecoveryLag = res.TaskOffsetIntervalMs, res.AcceptableRecoveryLag
	if a := res.Assignment; a != nil {
		resp.ActiveTasks, resp.StandbyTasks = tasksAnswered(a[streams.Active]), tasksAnswered(a[streams.Standby])
		resp.WarmupTasks = tasksAnswered(a[streams.Warmup])
	}
	resp.EndpointInformationEpoch, resp.PartitionsByUserEndpoint = res.EndpointEpoch, each(res.Endpoints, endpointAnswered)
	return resp
}

func endpointAnswered(e streams.EndpointPartitions) (out kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint) {
	type (
		active  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
		standby = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
	)
	out.UserEndpoint = kmsg.Endpoint{Host: e.Host, Port: e.Port}
	for _, t := range e.Active {
		out.ActivePartitions = append(out.ActivePartitions, active{Topic: t.Topic, Partitions: t.Partitions})
	}
	for _, t := range e.Standby {
		out.StandbyPartitions = append(out.StandbyPartitions, standby{Topic: t.Topic, Partitions: t.Partitions})
	}
	return out
}
