package api

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/api/auditing"
)

// WriteTxnMarkers, key 27, versions 0-2. It ends transactions in partitions that this broker leads. Transaction
// coordinators send it with CLUSTER_ACTION. An administrator with ALTER on the cluster can send it to end a hanging
// transaction (KIP-664).
//
// Each marker is appended with acks=all. A marker in __consumer_offsets is answered after the group coordinator has
// applied the outcome. So a client that fetches offsets after the end of the transaction gets the new ones.
// klamm's coordinators add a tag by which the leader refuses late markers; see cluster.MarkerStamp.
//
//	v1  flexible
//	v2  the transaction.version: from 2 on a marker has a later epoch than its transaction (KIP-1228)
func (h *Handlers) handleWriteTxnMarkers(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.WriteTxnMarkersRequest)
	resp, markers := markersOf(req)
	isCoordinator := h.senders.IsFromCoordinator(r)
	r.Exempt = isCoordinator // consumers wait for its markers
	if !isCoordinator && !h.senders.HasBrokerRights(r) && !h.allowedOnCluster(r, acl.Alter) {
		for _, m := range markers {
			m.setCode(resp, cluster.ClusterAuthorizationFailed)
		}
		r.Respond(resp, 0)
		return
	}
	if !isCoordinator {
		markers = h.withoutFencing(r, resp, markers)
	}
	a := replica.AppendRequest{Acks: -1, Timeout: h.d.Config.Broker().RequestTimeout, Origin: record.Coordinator, InternalTopicsAllowed: true,
		EndsHanging: !isCoordinator}
	for i := range markers {
		m := &markers[i]
		a.Partitions = append(a.Partitions, replica.AppendPartition{TP: m.tp, TopicID: m.topicID, Records: m.Batch(), RaisesEpoch: m.raisesEpoch, Stamp: m.stamp})
	}
	h.d.Replicas.Append(a, func(results []replica.AppendResult) {
		var left atomic.Int32
		left.Store(1)
		one := func() {
			if left.Add(-1) == 0 {
				r.Respond(resp, 0)
			}
		}
		for i, res := range results {
			m := &markers[i]
			m.setCode(resp, h.markerCode(m.tp, &res))
			if res.Err == cluster.None && m.tp.Topic == cluster.GroupOffsetsTopic {
				left.Add(1)
				e := group.TxnEnded{ProducerID: m.ProducerID, Commit: m.Type == record.Commit}
				if m.raisesEpoch {
					e.NextEpoch = m.ProducerEpoch
				}
				h.d.Groups.EndTxn(m.tp.Partition, e, one)
			}
		}
		one()
	})
}

// withoutFencing returns the markers that an administrator may write, and answers the others. Such a marker ends a
// transaction, but the partition still accepts the producer and its coordinator afterwards.
func (h *Handlers) withoutFencing(r *wire.Request, resp *kmsg.WriteTxnMarkersResponse, markers []marker) []marker {
	kept, refusal := markers[:0], cluster.None
	for _, m := range markers {
		last, code := h.d.Replicas.LastEpochs(m.tp, m.ProducerID)
		if code == cluster.None && m.ProducerEpoch > last.Producer {
			if refusal == cluster.None { // one report is enough for a request
				refusal = h.refuseRaisedEpoch(r, &m, last.Producer)
			}
			code = refusal
		}
		if code != cluster.None {
			m.setCode(resp, h.markerCode(m.tp, &replica.AppendResult{Err: code}))
			continue
		}
		m.CoordinatorEpoch = min(m.CoordinatorEpoch, last.Coordinator)
		m.stamp = cluster.MarkerStamp{} // a high one would keep the coordinator's markers out
		kept = append(kept, m)
	}
	return kept
}

// refuseRaisedEpoch reports a marker with a later producer epoch than its partition, and returns its code.
//
// On ZooKeeper the sender may be a Kafka broker whose registration was not read yet. It would give up the transaction
// after INVALID_PRODUCER_EPOCH (Kafka: TransactionMarkerRequestCompletionHandler), so it gets a code that it retries.
func (h *Handlers) refuseRaisedEpoch(r *wire.Request, m *marker, last int16) cluster.ErrorCode {
	if suppressed, write := h.controlLog.Allow(r.Conn.Client(), time.Now()); write {
		h.d.Log.Warn("refused a transaction marker, because only a coordinator may raise the producer epoch. Use the partition's epoch",
			append([]any{"topic", m.tp.Topic, "partition", m.tp.Partition, "producer", m.ProducerID, "epoch", m.ProducerEpoch, "want", last,
				"remote", r.Conn.RemoteAddr().String(), "principal", r.Conn.Principal()}, suppressed...)...)
	}
	if h.d.Audit != nil {
		h.auditChange(r, auditing.Item{What: fmt.Sprintf("raise the epoch of producer %d to %d in topic %s", m.ProducerID, m.ProducerEpoch, m.tp.Topic),
			Topic: m.tp.Topic, Refused: "only a transaction coordinator may do that"})
	}
	if h.d.Config.Broker().ZooKeeper.Connect != "" && h.senders.HasBrokerRights(r) {
		return cluster.NotEnoughReplicas
	}
	return cluster.InvalidProducerEpoch
}

// marker is a marker for one partition, with its place in the answer.
type marker struct {
	record.EndTxnMarker
	tp                       cluster.TopicPartition
	topicID                  cluster.TopicID // zero if the sender has named none
	producer, topic, ordinal int
	raisesEpoch              bool
	stamp                    cluster.MarkerStamp
}

func (m *marker) setCode(resp *kmsg.WriteTxnMarkersResponse, code cluster.ErrorCode) {
	resp.Markers[m.producer].Topics[m.topic].Partitions[m.ordinal].ErrorCode = int16(code)
}

// markersOf returns an answer without codes and the markers to write. Kafka's coordinators expect one entry for each
// producer in the answer, so several markers of one producer are merged.
func markersOf(req *kmsg.WriteTxnMarkersRequest) (*kmsg.WriteTxnMarkersResponse, []marker) {
	resp := req.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	var markers []marker
	producers := map[int64]int{}
	now := time.Now().UnixMilli()
	for _, in := range req.Markers {
		at, known := producers[in.ProducerID]
		if !known {
			at = len(resp.Markers)
			producers[in.ProducerID] = at
			resp.Markers = append(resp.Markers, kmsg.WriteTxnMarkersResponseMarker{ProducerID: in.ProducerID})
		}
		m := marker{producer: at, raisesEpoch: in.TransactionVersion >= 2, EndTxnMarker: record.EndTxnMarker{ProducerID: in.ProducerID, ProducerEpoch: in.ProducerEpoch,
			Type: record.Abort, CoordinatorEpoch: in.CoordinatorEpoch, TimestampMs: now}}
		m.stamp = wire.TaggedMarkerStamp(&in.UnknownTags)
		if in.Committed {
			m.Type = record.Commit
		}
		for _, t := range in.Topics {
			m.topic, m.topicID = len(resp.Markers[at].Topics), wire.TaggedTopicID(&t.UnknownTags)
			out := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for i, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p})
				m.tp, m.ordinal = cluster.TopicPartition{Topic: t.Topic, Partition: p}, i
				markers = append(markers, m)
			}
			resp.Markers[at].Topics = append(resp.Markers[at].Topics, out)
		}
	}
	return resp, markers
}

// markerCode returns the code for a marker's append. If Kafka's coordinators get an unexpected code, they forget this
// transaction and others. So such a code becomes KAFKA_STORAGE_ERROR, which they retry.
func (h *Handlers) markerCode(tp cluster.TopicPartition, res *replica.AppendResult) cluster.ErrorCode {
	switch res.Err {
	case cluster.None, cluster.UnknownTopicOrPartition, cluster.NotLeaderOrFollower, cluster.RequestTimedOut, cluster.NotEnoughReplicas,
		cluster.NotEnoughReplicasAfterAppend, cluster.KafkaStorageError, cluster.InvalidProducerEpoch, cluster.TransactionCoordinatorFenced:
		return res.Err
	}
	h.d.Log.Error("cannot write a transaction marker, the transaction coordinator retries", "topic", tp.Topic, "partition", tp.Partition,
		"code", res.Err.String(), "err", res.ErrMessage)
	return cluster.KafkaStorageError
}
