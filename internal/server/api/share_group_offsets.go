package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/share"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// shareOffsetBytes is the approximate memory of a partition in an answer about the offsets of a share group.
const shareOffsetBytes = 100

// DescribeShareGroupOffsets, key 90, versions 0-1 (KIP-932). It needs DESCRIBE on each group and each topic. Without a
// list of topics it returns all partitions that the group has state for, in topics that the client may describe. The
// start offset is -1 until a member has fetched from the partition, and for unknown groups and partitions.
//
//	v1  lag (KIP-1226)
func (h *Handlers) handleDescribeShareGroupOffsets(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeShareGroupOffsetsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeShareGroupOffsetsResponse)
	var asks []group.Request
	var denied [][]share.OffsetResult // parallel to asks
	seen := map[string]bool{}
	for _, g := range req.Groups {
		if seen[g.GroupID] {
			continue
		}
		if seen[g.GroupID] = true; !h.allowed(r, acl.Describe, acl.Group, g.GroupID) {
			resp.Groups = append(resp.Groups, describedShareOffsets(g.GroupID, share.OffsetsResult{Err: groupDenied}))
			continue
		}
		e, refused := h.shareOffsetsAsked(r, &g)
		asks, denied = append(asks, e), append(denied, refused)
	}
	askGroups(h.d.Groups, r.Conn.Client(), asks, func(results []share.OffsetsResult) {
		for i, res := range results {
			visible := denied[i]
			for _, o := range res.Offsets {
				if h.allowedQuietly(r, acl.Describe, acl.Topic, o.Topic) {
					visible = append(visible, o)
				}
			}
			if res.Offsets = visible; !res.Err.Failed() {
				res.Err.Code = take(r, shareOffsetBytes*len(visible), cluster.CoordinatorNotAvailable)
			}
			resp.Groups = append(resp.Groups, describedShareOffsets(asks[i].GroupID(), res))
		}
		r.Respond(resp, 0)
	})
}

// shareOffsetsAsked returns the request for the coordinator, and the results for topics that the client may not
// describe.
func (h *Handlers) shareOffsetsAsked(r *wire.Request, g *kmsg.DescribeShareGroupOffsetsRequestGroup) (e share.DescribeOffsets, refused []share.OffsetResult) {
	e.Group, e.All = g.GroupID, g.Topics == nil
	seen := map[cluster.TopicPartition]bool{}
	for _, t := range g.Topics {
		allowed := h.allowed(r, acl.Describe, acl.Topic, t.Topic)
		for _, p := range t.Partitions {
			tp := cluster.TopicPartition{Topic: t.Topic, Partition: p}
			switch {
			case seen[tp]:
			case allowed:
				e.Partitions = append(e.Partitions, tp)
			default:
				refused = append(refused, share.OffsetResult{TopicPartition: tp, Err: topicDenied, StartOffset: -1, Lag: -1})
			}
			seen[tp] = true
		}
	}
	return e, refused
}

func describedShareOffsets(id string, res share.OffsetsResult) kmsg.DescribeShareGroupOffsetsResponseGroup {
	out := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: id, ErrorCode: int16(res.Err.Code), ErrorMessage: nullable(res.Err.Message)}
	if res.Err.Failed() {
		return out
	}
	for _, offsets := range shareOffsetsByTopic(res.Offsets) {
		t := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: offsets[0].Topic, TopicID: offsets[0].TopicID}
		for _, o := range offsets {
			t.Partitions = append(t.Partitions, kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{Partition: o.Partition,
				StartOffset: o.StartOffset, LeaderEpoch: int32(o.LeaderEpoch), Lag: o.Lag, ErrorCode: int16(o.Err.Code), ErrorMessage: nullable(o.Err.Message)})
		}
		out.Topics = append(out.Topics, t)
	}
	return out
}

// shareOffsetsByTopic groups results, with the topics in the order of their first one.
func shareOffsetsByTopic(offsets []share.OffsetResult) (topics [][]share.OffsetResult) {
	at := map[string]int{}
	for _, o := range offsets {
		i, known := at[o.Topic]
		if !known {
			i, at[o.Topic], topics = len(topics), len(topics), append(topics, nil)
		}
		topics[i] = append(topics[i], o)
	}
	return topics
}

// AlterShareGroupOffsets, key 91, version 0 (KIP-932). It needs READ on the group and on each topic. It sets the start
// offsets of a group without members, and creates the group if needed. The partitions forget their delivery counts.
func (h *Handlers) handleAlterShareGroupOffsets(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AlterShareGroupOffsetsRequest)
	resp := req.ResponseKind().(*kmsg.AlterShareGroupOffsetsResponse)
	var refused []share.OffsetResult
	answer := func(res share.OffsetsResult) {
		if resp.ErrorCode, resp.ErrorMessage = int16(res.Err.Code), nullable(res.Err.Message); res.Err.Failed() {
			refused = nil
		}
		for _, offsets := range shareOffsetsByTopic(append(res.Offsets, refused...)) {
			t := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: offsets[0].Topic, TopicID: offsets[0].TopicID}
			for _, o := range offsets {
				t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: o.Partition,
					ErrorCode: int16(o.Err.Code), ErrorMessage: nullable(o.Err.Message)})
			}
			resp.Topics = append(resp.Topics, t)
		}
		r.Respond(resp, 0)
	}
	if !h.allowed(r, acl.Read, acl.Group, req.GroupID) {
		answer(share.OffsetsResult{Err: groupDenied})
		return
	}
	e := share.AlterOffsets{Asked: share.Asked{Group: req.GroupID}}
	for _, t := range req.Topics {
		allowed := h.allowed(r, acl.Read, acl.Topic, t.Topic)
		for _, p := range t.Partitions {
			if tp := (cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}); allowed {
				e.Offsets = append(e.Offsets, share.StartOffset{TopicPartition: tp, Offset: p.StartOffset})
			} else {
				refused = append(refused, share.OffsetResult{TopicPartition: tp, Err: topicDenied})
			}
		}
	}
	changeGroup(ctx, h, r, e, answer)
}

// DeleteShareGroupOffsets, key 92, version 0 (KIP-932). It needs DELETE on the group and READ on each topic. It removes
// the state of a group without members for whole topics. The group then begins by share.auto.offset.reset again.
func (h *Handlers) handleDeleteShareGroupOffsets(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DeleteShareGroupOffsetsRequest)
	resp := req.ResponseKind().(*kmsg.DeleteShareGroupOffsetsResponse)
	var refused []share.OffsetResult
	answer := func(res share.OffsetsResult) {
		if resp.ErrorCode, resp.ErrorMessage = int16(res.Err.Code), nullable(res.Err.Message); res.Err.Failed() {
			refused = nil
		}
		for _, offsets := range shareOffsetsByTopic(append(res.Offsets, refused...)) {
			o := offsets[0]
			resp.Topics = append(resp.Topics, kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: o.Topic, TopicID: o.TopicID,
				ErrorCode: int16(o.Err.Code), ErrorMessage: nullable(o.Err.Message)})
		}
		r.Respond(resp, 0)
	}
	if !h.allowed(r, acl.Delete, acl.Group, req.GroupID) {
		answer(share.OffsetsResult{Err: groupDenied})
		return
	}
	e := share.DeleteOffsets{Asked: share.Asked{Group: req.GroupID}}
	for _, t := range req.Topics {
		if h.allowed(r, acl.Read, acl.Topic, t.Topic) {
			e.Topics = append(e.Topics, t.Topic)
		} else {
			refused = append(refused, share.OffsetResult{TopicPartition: cluster.TopicPartition{Topic: t.Topic}, Err: topicDenied})
		}
	}
	changeGroup(ctx, h, r, e, answer)
}
