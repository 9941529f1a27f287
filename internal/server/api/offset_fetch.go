package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/api/auditing"
)

// OffsetFetch, key 9, versions 1-10. It needs DESCRIBE on the group and on each topic. Version 0, which reads from
// ZooKeeper, is not served. A partition without a committed offset is answered with -1 and no error, whether it exists
// or not.
//
//	v1  an error of the group is reported in each partition
//	v2  an error of its own for the group; null asks for all partitions
//	v5  leader epochs
//	v6  flexible
//	v7  only stable offsets: UNSTABLE_OFFSET_COMMIT where a transaction is open (KIP-447)
//	v8  several groups, each with its error
//	v9  member id and epoch, for members of the consumer protocol
//	v10 topic ids instead of names
func (h *Handlers) handleOffsetFetch(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.OffsetFetchRequest)
	groups := allOffsetsOnce(req.Groups)
	if req.Version < 8 {
		groups = []kmsg.OffsetFetchRequestGroup{oneGroup(req)}
	}
	answers := make([]kmsg.OffsetFetchResponseGroup, len(groups))
	var asks []group.Request
	var fetches []*groupFetch
	image := h.d.Cache.Image()
	for i := range groups {
		g := &groupFetch{at: i, group: &groups[i], topics: map[string]bool{}}
		if !h.allowed(r, acl.Describe, acl.Group, g.group.Group) {
			answers[i] = fetchedGroup(g.group.Group, &group.FetchOffsetsResult{Err: cluster.GroupAuthorizationFailed})
			continue
		}
		if req.Version >= 10 {
			g.resolveIDs(image)
		}
		asks, fetches = append(asks, h.askedOffsets(r, g, req.RequireStable)), append(fetches, g)
	}
	askGroups(h.d.Groups, r.Conn.Client(), asks, func(results []group.FetchOffsetsResult) {
		for i, g := range fetches {
			if auditing.IsFromTool(r) {
				dropMetadata(&results[i])
			}
			if code := take(r, offsetsBytes(&results[i]), cluster.CoordinatorLoadInProgress); code != cluster.None {
				results[i] = group.FetchOffsetsResult{Err: code}
			}
			h.hideOffsets(r, g, &results[i])
			answers[g.at] = fetchedGroup(g.group.Group, &results[i])
			if req.Version >= 10 {
				g.addIDs(image, &answers[g.at])
			}
		}
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		resp.Groups = answers
		if req.Version < 8 {
			fillOneGroup(resp, req)
		}
		r.Respond(resp, 0)
	})
}

// dropMetadata removes the texts that clients have committed with their offsets. klamm's command line and console do
// not use them, and they can make the answer for many groups 200 times as large.
func dropMetadata(res *group.FetchOffsetsResult) {
	for i := range res.Offsets {
		res.Offsets[i].Metadata = ""
	}
}

// offsetsBytes returns the approximate size of a group's offsets in the answer.
func offsetsBytes(res *group.FetchOffsetsResult) int {
	n := 0
	for i := range res.Offsets {
		n += 100 + len(res.Offsets[i].Metadata)
	}
	return n
}

// groupFetch is one group whose offsets are requested. topics has, for each topic, whether the client may DESCRIBE it.
type groupFetch struct {
	at     int // its place in the answer
	group  *kmsg.OffsetFetchRequestGroup
	topics map[string]bool
	// unknown has the response for the topic ids that do not exist.
	unknown []kmsg.OffsetFetchResponseGroupTopic
	// replaced has the ids by which the request has named restored topics, if these are not their own.
	replaced map[string]cluster.TopicID
}

// resolveIDs gives the topics of the request their names, and takes out those that do not exist.
//
// The id of a topic that a restore has replaced stands for the restored one. A member of franz-go has no partitions
// during the restore, and so no reason to refresh its metadata. After UNKNOWN_TOPIC_ID it would never read them again.
func (g *groupFetch) resolveIDs(im *metadata.Image) {
	known := g.group.Topics[:0] // stays nil if the request is for all topics
	for _, t := range g.group.Topics {
		name, ok := im.TopicName(t.TopicID)
		if !ok {
			if name, ok = im.RestoredInPlaceOf(t.TopicID); ok {
				if g.replaced == nil {
					g.replaced = map[string]cluster.TopicID{}
				}
				g.replaced[name] = t.TopicID
			}
		}
		if ok {
			t.Topic = name
			known = append(known, t)
			continue
		}
		out := kmsg.OffsetFetchResponseGroupTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: new(""), ErrorCode: int16(cluster.UnknownTopicID)})
		}
		g.unknown = append(g.unknown, out)
	}
	g.group.Topics = known
}

// addIDs gives the topics of the response their ids. It leaves out the offsets of topics that do not exist any more.
func (g *groupFetch) addIDs(im *metadata.Image, resp *kmsg.OffsetFetchResponseGroup) {
	if resp.ErrorCode != 0 {
		return
	}
	known := resp.Topics[:0]
	for _, t := range resp.Topics {
		if id := im.TopicID(t.Topic); !id.IsZero() {
			t.TopicID = cmp.Or(g.replaced[t.Topic], id)
			known = append(known, t)
		}
	}
	resp.Topics = append(known, g.unknown...)
}

// askedOffsets returns the request to the group coordinator, for the topics that the client may DESCRIBE.
func (h *Handlers) askedOffsets(r *wire.Request, g *groupFetch, requireStable bool) group.Request {
	e := group.FetchOffsets{Group: g.group.Group, All: g.group.Topics == nil, RequireStable: requireStable,
		MemberID: text(g.group.MemberID), MemberEpoch: g.group.MemberEpoch, Client: senderOf(r), ByOperator: isOperator(r)}
	// Kafka also refuses an empty id with epoch -1, but that is what a program sends that has no null strings.
	e.ClaimsMember = g.group.MemberID != nil && g.group.MemberEpoch >= 0
	asked := 0
	for _, t := range g.group.Topics {
		asked += len(t.Partitions)
	}
	e.Partitions = make([]cluster.TopicPartition, 0, asked)
	for _, t := range g.group.Topics {
		if g.topics[t.Topic] = h.allowed(r, acl.Describe, acl.Topic, t.Topic); !g.topics[t.Topic] {
			continue
		}
		for _, p := range t.Partitions {
			e.Partitions = append(e.Partitions, cluster.TopicPartition{Topic: t.Topic, Partition: p})
		}
	}
	if len(e.Partitions) > 1 {
		e.Partitions = once(e.Partitions)
	}
	return e
}

// hideOffsets adds TOPIC_AUTHORIZATION_FAILED for named topics that the client may not DESCRIBE. If the request asks
// for all topics, it leaves them out.
func (h *Handlers) hideOffsets(r *wire.Request, g *groupFetch, res *group.FetchOffsetsResult) {
	if res.Err != cluster.None {
		return
	}
	if g.group.Topics == nil {
		res.Offsets = slices.DeleteFunc(res.Offsets, func(o group.FetchedOffset) bool {
			may, known := g.topics[o.Topic]
			if !known {
				may = h.allowedQuietly(r, acl.Describe, acl.Topic, o.Topic)
				g.topics[o.Topic] = may
			}
			return !may
		})
		return
	}
	for _, t := range g.group.Topics {
		if g.topics[t.Topic] {
			continue
		}
		for _, p := range t.Partitions {
			res.Offsets = append(res.Offsets, group.FetchedOffset{TopicPartition: cluster.TopicPartition{Topic: t.Topic, Partition: p},
				Offset: -1, LeaderEpoch: -1, Err: cluster.TopicAuthorizationFailed})
		}
	}
}

// oneGroup converts a request below v8 to the form of later versions.
func oneGroup(req *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = req.Group
	if req.Topics == nil {
		return g
	}
	g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(req.Topics))
	for i, t := range req.Topics {
		g.Topics[i].Topic, g.Topics[i].Partitions = t.Topic, t.Partitions
	}
	return g
}

// fetchedGroup groups the offsets by topic, in the order in which the topics first appear.
func fetchedGroup(id string, res *group.FetchOffsetsResult) kmsg.OffsetFetchResponseGroup {
	out := kmsg.NewOffsetFetchResponseGroup()
	out.Group, out.ErrorCode = id, int16(res.Err)
	var topics cluster.Grouped[kmsg.OffsetFetchResponseGroupTopic]
	for _, o := range res.Offsets {
		t := topics.Topic(o.Topic, func() kmsg.OffsetFetchResponseGroupTopic { return kmsg.OffsetFetchResponseGroupTopic{Topic: o.Topic} })
		p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode = o.Partition, o.Offset, o.LeaderEpoch, &o.Metadata, int16(o.Err)
		t.Partitions = append(t.Partitions, p)
	}
	out.Topics = topics.Topics
	return out
}

// fillOneGroup fills in an answer below v8.
func fillOneGroup(resp *kmsg.OffsetFetchResponse, req *kmsg.OffsetFetchRequest) {
	g := resp.Groups[0]
	resp.ErrorCode = g.ErrorCode
	for _, t := range g.Topics {
		out := kmsg.NewOffsetFetchResponseTopic()
		out.Topic = t.Topic
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.OffsetFetchResponseTopicPartition{Partition: p.Partition, Offset: p.Offset,
				LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, ErrorCode: p.ErrorCode})
		}
		resp.Topics = append(resp.Topics, out)
	}
	if req.Version >= 2 || g.ErrorCode == 0 {
		return
	}
	for _, t := range req.Topics {
		out := kmsg.NewOffsetFetchResponseTopic()
		out.Topic = t.Topic
		for _, p := range t.Partitions {
			metadata := ""
			out.Partitions = append(out.Partitions, kmsg.OffsetFetchResponseTopicPartition{Partition: p, Offset: -1, LeaderEpoch: -1,
				Metadata: &metadata, ErrorCode: g.ErrorCode})
		}
		resp.Topics = append(resp.Topics, out)
	}
}
