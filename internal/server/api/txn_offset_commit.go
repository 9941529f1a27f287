package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/txn/verifier"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/clients"
	"klamm/internal/storage/producer"
)

// TxnOffsetCommit, key 28, versions 0-6. It stores offsets that become valid when the producer's transaction commits.
// It needs WRITE on the transactional id and READ on the group and each topic. The group coordinator first asks the
// transaction coordinator whether its partition of __consumer_offsets belongs to the transaction, as partition leaders
// do.
//
//	v0-v1  COORDINATOR_LOAD_IN_PROGRESS is reported as COORDINATOR_NOT_AVAILABLE
//	v2     the leader epoch of the record before the offset
//	v3     the member that commits, which must be in the group (KIP-447); flexible
//	v4     TRANSACTION_ABORTABLE
//	v5     the group's coordinator adds its partition to the transaction; before, clients do it with AddOffsetsToTxn
//	v6     topic ids instead of names; GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH (KIP-1319)
func (h *Handlers) handleTxnOffsetCommit(_ context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.TxnOffsetCommitRequest)
	resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	txn := &group.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	if req.Version < 5 {
		txn.Conn = r.Conn.ID()
	}
	c := &offsetCommit{Commit: group.Commit{Group: req.Group, MemberID: req.MemberID, InstanceID: text(req.InstanceID), Generation: req.Generation,
		Txn: txn, ReportsUnknownGroup: req.Version >= 6, NeedsGroup: !h.d.LikeKafka39, Client: senderOf(r)}, h: h, r: r}
	if !h.allowed(r, acl.Write, acl.TransactionalID, req.TransactionalID) {
		c.refused = cluster.TransactionalIDAuthorizationFailed
	}
	c.checkGroup()
	resp.Topics = make([]kmsg.TxnOffsetCommitResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		out := &resp.Topics[i]
		var refused cluster.ErrorCode
		t.Topic, refused = c.checkTopic(t.Topic, t.TopicID, req.Version >= 6)
		out.Topic, out.TopicID = t.Topic, t.TopicID
		out.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			out.Partitions[j].Partition = p.Partition
			c.add(group.CommitOffset{TopicPartition: cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch,
				Metadata: text(p.Metadata), CommitTimestamp: -1, ExpireTimestamp: -1, TopicID: t.TopicID},
				refused, &out.Partitions[j].ErrorCode)
		}
	}
	if !c.proceeds(resp) {
		return
	}
	answer := func(codes ...cluster.ErrorCode) { // one for all, or one for each offset
		for i, out := range c.codes {
			code := codes[min(i, len(codes)-1)]
			if code == cluster.CoordinatorLoadInProgress && req.Version < 2 {
				code = cluster.CoordinatorNotAvailable
			}
			*out = int16(code)
		}
		c.respond(resp)
	}
	h.verifyOffsets(r, req, txn, func(code cluster.ErrorCode) {
		if code != cluster.None {
			answer(code)
			return
		}
		askGroup(h.d.Groups, r.Conn.Client(), c.Commit, func(res group.CommitResult) {
			if res.NeedsFetch {
				clients.NoteStalePosition(r, req.Group)
			}
			answer(res.Errs...)
		})
	})
}

// verifyOffsets sets the producer's guard for the group's partition. It calls done with the code to answer, or None.
func (h *Handlers) verifyOffsets(r *wire.Request, req *kmsg.TxnOffsetCommitRequest, txn *group.Producer, done func(cluster.ErrorCode)) {
	add := req.Version >= 5
	if !add && !h.d.Config.Broker().TransactionPartitionVerification {
		txn.Guard = producer.Unverified
		done(cluster.None)
		return
	}
	tp := cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: h.d.Groups.PartitionFor(req.Group)}
	if !h.admitGuard(r, tp, req.TransactionalID, req.ProducerID) {
		done(cluster.PolicyViolation)
		return
	}
	guard, needed, code := h.d.Replicas.GuardTxn(tp, req.TransactionalID, req.ProducerID, req.ProducerEpoch, record.NoSequence)
	if code != cluster.None || !needed { // the group's shard answers
		done(cluster.None)
		return
	}
	txn.Guard = guard
	q := verifier.Question{TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch, Add: add,
		Partitions: []cluster.TopicPartition{tp}}
	h.d.Transactions.Ask(q, func(a verifier.Answer) {
		switch {
		case !a.Unsupported:
			done(offsetCommitCodes.unverified(a.Codes[0], req.Version))
		case add:
			done(offsetCommitCodes.unverified(cluster.InvalidTxnState, req.Version)) // the partition was not added to the transaction
		default:
			txn.Guard = producer.Unverified
			done(cluster.None)
		}
	})
}
