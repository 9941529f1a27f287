package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/share"
	"klamm/internal/broker/share/leader"
	"klamm/internal/protocol/wire"
)

// ShareAcknowledge, key 79, versions 1-2. It needs READ on the group and on each topic. It is a ShareFetch that only
// acknowledges, and continues or closes the same session.
//
//	v2  renewal of locks, and their duration in the answer (KIP-1222)
func (h *Handlers) handleShareAcknowledge(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ShareAcknowledgeRequest)
	ask, refusal := h.shareRequest(r, req.GroupID, req.MemberID)
	if refusal.Failed() {
		h.answerShareAcknowledge(r, leader.Answer{Err: refusal})
		return
	}
	var named sharePartitions
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			n := named.of(t.TopicID, p.Partition)
			for _, b := range p.AcknowledgementBatches {
				n.Acknowledgements = append(n.Acknowledgements, share.Acknowledgement{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes})
			}
		}
	}
	ask.Epoch, ask.Renews, ask.Partitions = req.ShareSessionEpoch, req.IsRenewAck, named.all
	h.d.Shares.Serve(ctx, ask, func(a leader.Answer) { h.answerShareAcknowledge(r, a) })
}

func (h *Handlers) answerShareAcknowledge(r *wire.Request, a leader.Answer) {
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	resp.ErrorCode, resp.ErrorMessage = shareError(a.Err)
	resp.AcquisitionLockTimeoutMillis = int32(a.LockDuration.Milliseconds())
	for _, results := range byTopic(a.Partitions) {
		t := kmsg.ShareAcknowledgeResponseTopic{TopicID: results[0].TopicID}
		for _, res := range results {
			p := kmsg.ShareAcknowledgeResponseTopicPartition{Partition: res.Partition.Partition, ErrorCode: int16(res.Err)}
			if res.AcknowledgeErr.Failed() {
				p.ErrorCode, p.ErrorMessage = shareError(res.AcknowledgeErr)
			}
			l := h.shareLeader(r, res)
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch, resp.NodeEndpoints = int32(l.id), int32(l.epoch), addLeader(resp.NodeEndpoints, l)
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	r.Respond(resp, 0)
}
