package auditing

import (
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/loglevel"
	"klamm/internal/broker/group"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/undo"
)

// OffsetsDeleted describes the offsets that a request has deleted.
func OffsetsDeleted(_ *Broker, r *wire.Request) func(wire.Response) []Item {
	name := r.Msg.(*kmsg.OffsetDeleteRequest).Group
	what := "delete offsets of group " + loglevel.Clip(name, shownValueMax)
	return func(answer wire.Response) (out []Item) {
		resp := answer.(*kmsg.OffsetDeleteResponse)
		if resp.ErrorCode != 0 {
			return []Item{{What: what, Code: resp.ErrorCode}}
		}
		for _, t := range resp.Topics {
			if len(t.Partitions) > 0 {
				out = append(out, Item{What: what + " in topic " + t.Topic, Topic: t.Topic, Code: t.Partitions[0].ErrorCode, Shows: klammapi.ShowsOffsets, Group: name,
					Target: &undo.Target{Group: name}})
			}
		}
		return out
	}
}

// GroupsDeleted describes the groups that a request has deleted.
func GroupsDeleted(*Broker, *wire.Request) func(wire.Response) []Item {
	return func(answer wire.Response) (out []Item) {
		for _, g := range answer.(*kmsg.DeleteGroupsResponse).Groups {
			out = append(out, Item{What: "delete group " + g.Group, Code: g.ErrorCode, Target: &undo.Target{Group: g.Group}})
		}
		return out
	}
}

// OffsetsMoved reports offsets that klamm's own tools set for a group, and all live resets. It ignores the frequent
// commits of consumers, which use the same request.
func OffsetsMoved(b *Broker, r *wire.Request) func(wire.Response) []Item {
	req := r.Msg.(*kmsg.OffsetCommitRequest)
	software, _ := r.Conn.ClientSoftware()
	isLive := req.MemberID == klammapi.LiveResetMember
	if req.Generation >= 0 || software != wire.OwnSoftware && !isLive {
		return nil
	}
	before := b.committedBefore(r, req)
	return func(answer wire.Response) (out []Item) {
		was, reported := before.Load(), map[string]bool{}
		for _, t := range answer.(*kmsg.OffsetCommitResponse).Topics {
			if len(t.Partitions) == 0 || reported[t.Topic] {
				continue
			}
			reported[t.Topic] = true // its undo has the offsets of all its entries
			item := Item{What: fmt.Sprintf("reset the offsets of group %s in topic %s", req.Group, t.Topic), Topic: t.Topic, Code: t.Partitions[0].ErrorCode,
				Shows: klammapi.ShowsOffsets, Group: req.Group, Target: &undo.Target{Group: req.Group}}
			if isLive {
				item.What += ", live"
			}
			if was != nil {
				offsets := klammapi.Offsets{t.Topic: (*was)[t.Topic]}
				item.Undo = klammapi.SeekCommand(req.Group, offsets.String())
			}
			out = append(out, item)
		}
		return out
	}
}

// committedBefore asks for the offsets that a commit will replace. The coordinator handles the requests of a client in
// order, so the result is there before the commit is answered. It is nil if the offsets are not known.
func (b *Broker) committedBefore(r *wire.Request, req *kmsg.OffsetCommitRequest) *atomic.Pointer[klammapi.Offsets] {
	ask := group.FetchOffsets{Group: req.Group}
	for _, t := range req.Topics {
		if req.Version >= 10 {
			t.Topic, _ = b.Cache.Image().TopicName(t.TopicID) // the commit of an unknown id fails
		}
		for _, p := range t.Partitions {
			ask.Partitions = append(ask.Partitions, cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition})
		}
	}
	before := &atomic.Pointer[klammapi.Offsets]{}
	b.AskGroup(r.Conn.Client(), ask, func(result any) {
		res := result.(group.FetchOffsetsResult)
		if res.Err != cluster.None {
			return
		}
		offsets := klammapi.Offsets{}
		for _, o := range res.Offsets {
			offsets.Add(o.Topic, o.Partition, o.Offset)
		}
		before.Store(&offsets)
	})
	return before
}
