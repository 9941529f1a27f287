package auditing

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/loglevel"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/undo"
)

// ShareOffsetsMoved describes the start offsets that a request has set for a share group.
func ShareOffsetsMoved(_ *Broker, r *wire.Request) func(wire.Response) []Item {
	name := r.Msg.(*kmsg.AlterShareGroupOffsetsRequest).GroupID
	what := "reset the offsets of share group " + loglevel.Clip(name, shownValueMax)
	return func(answer wire.Response) (out []Item) {
		resp := answer.(*kmsg.AlterShareGroupOffsetsResponse)
		if resp.ErrorCode != 0 {
			return []Item{{What: what, Code: resp.ErrorCode}}
		}
		for _, t := range resp.Topics {
			item := Item{What: what + " in topic " + t.Topic, Topic: t.Topic, Shows: klammapi.ShowsOffsets, Group: name,
				Target: &undo.Target{Group: name}}
			moved := false
			for _, p := range t.Partitions {
				item.Code, moved = cmp.Or(item.Code, p.ErrorCode), moved || p.ErrorCode == 0
			}
			if moved {
				item.Code = 0
			}
			out = append(out, item)
		}
		return out
	}
}

// ShareOffsetsDeleted describes the topics whose state a request has deleted for a share group.
func ShareOffsetsDeleted(_ *Broker, r *wire.Request) func(wire.Response) []Item {
	name := r.Msg.(*kmsg.DeleteShareGroupOffsetsRequest).GroupID
	what := "delete offsets of share group " + loglevel.Clip(name, shownValueMax)
	return func(answer wire.Response) (out []Item) {
		resp := answer.(*kmsg.DeleteShareGroupOffsetsResponse)
		if resp.ErrorCode != 0 {
			return []Item{{What: what, Code: resp.ErrorCode}}
		}
		for _, t := range resp.Topics {
			out = append(out, Item{What: what + " in topic " + t.Topic, Topic: t.Topic, Code: t.ErrorCode, Shows: klammapi.ShowsOffsets, Group: name,
				Target: &undo.Target{Group: name}})
		}
		return out
	}
}
