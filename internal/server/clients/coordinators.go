package clients

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// This file reads the requests to the coordinators of groups and transactions.

// A membership is what a request says about a member of a group.
type membership struct {
	group    string
	instance *string // of a static member
	code     cluster.ErrorCode
	// joins is set if the member has no id yet. reason is its own one for leaving.
	joins, leaves bool
	reason        *string
	isAssigned    bool // it has got an assignment of the classic protocol
	isOutsider    bool // it commits without being a member
	// mayWait is set for the requests of a rebalance. They also get UNKNOWN_MEMBER_ID if their member leaves meanwhile,
	// so only its next join shows a removal.
	mayWait bool
}

// The member epochs with which a member of a consumer, share or streams group joins and leaves.
const joinEpoch, leaveEpoch = 0, -1

// membershipOf returns the zero value for other requests.
func membershipOf(r *wire.Request, resp wire.Response) membership {
	switch req := r.Msg.(type) {
	case *kmsg.JoinGroupRequest:
		code := resp.(*kmsg.JoinGroupResponse).ErrorCode
		return membership{group: req.Group, instance: req.InstanceID, code: cluster.ErrorCode(code),
			joins: req.MemberID == "", mayWait: true}
	case *kmsg.SyncGroupRequest:
		code := resp.(*kmsg.SyncGroupResponse).ErrorCode
		return membership{group: req.Group, instance: req.InstanceID, code: cluster.ErrorCode(code),
			isAssigned: code == 0, mayWait: true}
	case *kmsg.HeartbeatRequest:
		code := resp.(*kmsg.HeartbeatResponse).ErrorCode
		return membership{group: req.Group, instance: req.InstanceID, code: cluster.ErrorCode(code)}
	case *kmsg.LeaveGroupRequest:
		m := membership{group: req.Group, leaves: true}
		if len(req.Members) > 0 {
			m.reason = req.Members[0].Reason
		}
		return m
	case *kmsg.OffsetCommitRequest:
		m := membership{group: req.Group, instance: req.InstanceID, isOutsider: req.MemberID == ""}
		topics := resp.(*kmsg.OffsetCommitResponse).Topics
		if len(topics) > 0 && len(topics[0].Partitions) > 0 {
			m.code = cluster.ErrorCode(topics[0].Partitions[0].ErrorCode)
		}
		return m
	case *kmsg.ConsumerGroupHeartbeatRequest:
		code := resp.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode
		return membership{group: req.Group, instance: req.InstanceID, code: cluster.ErrorCode(code),
			joins: req.MemberEpoch == joinEpoch, leaves: req.MemberEpoch <= leaveEpoch}
	case *kmsg.StreamsGroupHeartbeatRequest:
		code := resp.(*kmsg.StreamsGroupHeartbeatResponse).ErrorCode
		return membership{group: req.Group, instance: req.InstanceID, code: cluster.ErrorCode(code),
			joins: req.MemberEpoch == joinEpoch, leaves: req.MemberEpoch <= leaveEpoch}
	case *kmsg.ShareGroupHeartbeatRequest:
		code := resp.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode
		return membership{group: req.GroupID, code: cluster.ErrorCode(code),
			joins: req.MemberEpoch == joinEpoch, leaves: req.MemberEpoch == leaveEpoch}
	}
	return membership{}
}

// noteMember notes the group of a member, and whether it keeps losing its place there.
//
// Members also leave in each deployment. But then another process joins, on another connection. One that joins again on
// the connection on which it has left, or that learns of its removal, is still the same process. So is one that
// joins as a new member where it has an assignment: librdkafka does that when it finds that its session has ended.
func (w *watch) noteMember(r *wire.Request, resp wire.Response) {
	m := membershipOf(r, resp)
	if m.group == "" || m.code == cluster.GroupAuthorizationFailed {
		return
	}
	group := clip(m.group, nameMax)
	w.with(r, func(s *seen, now moment) {
		s.groups.add(group, now, groupsMax, 0)
		w.noteCoordination(s, r, "group", m.group, m.code, now)
		o := occurrence{host: w.conn.RemoteHost(),
			SymptomKey: klammapi.SymptomKey{Kind: klammapi.LeavesGroup, Resource: "group", Subject: group}}
		switch {
		case m.isOutsider:
		case m.leaves:
			w.left, w.reason, w.memberOf = group, "", ""
			if m.reason != nil {
				w.reason = clip(*m.reason, detailMax)
			}
		case m.instance != nil && (m.code == cluster.FencedInstanceID || m.code == cluster.UnreleasedInstanceID):
			o.Kind, o.Cause, o.detail, w.memberOf = klammapi.Fenced, klammapi.FencedByOther, *m.instance, ""
		case m.joins && w.left == group:
			o.Cause, o.detail, w.left = klammapi.LeavesAndReturns, w.reason, ""
		case m.code == cluster.UnknownMemberID && !m.mayWait && w.left != group, m.joins && w.memberOf == group:
			o.Cause, w.memberOf = klammapi.Removed, ""
		case m.isAssigned:
			w.memberOf = group
		}
		if o.Cause != "" {
			s.addSymptom(o, now)
		}
	})
}

// NoteStalePosition notes that a commit was refused, because its sender has not fetched the offsets since a reset.
func NoteStalePosition(r *wire.Request, group string) {
	if w := watchOf(r); w != nil {
		w.fail(r, occurrence{SymptomKey: klammapi.SymptomKey{Kind: klammapi.StalePosition, Cause: klammapi.CommitsRefused,
			Resource: "group", Subject: group}})
	}
}

// noteTransaction notes a producer that its coordinator has refused or fenced.
func (w *watch) noteTransaction(r *wire.Request, resp wire.Response) {
	var id *string
	var code int16
	switch req := r.Msg.(type) {
	case *kmsg.InitProducerIDRequest:
		id, code = req.TransactionalID, resp.(*kmsg.InitProducerIDResponse).ErrorCode
	case *kmsg.AddOffsetsToTxnRequest:
		id, code = &req.TransactionalID, resp.(*kmsg.AddOffsetsToTxnResponse).ErrorCode
	case *kmsg.EndTxnRequest:
		id, code = &req.TransactionalID, resp.(*kmsg.EndTxnResponse).ErrorCode
	case *kmsg.AddPartitionsToTxnRequest:
		topics := resp.(*kmsg.AddPartitionsToTxnResponse).Topics
		if len(topics) > 0 && len(topics[0].Partitions) > 0 {
			id, code = &req.TransactionalID, topics[0].Partitions[0].ErrorCode
		}
	}
	if id == nil {
		return
	}
	w.with(r, func(s *seen, now moment) {
		w.noteCoordination(s, r, "transactional-id", *id, cluster.ErrorCode(code), now)
	})
	if isFenced(cluster.ErrorCode(code)) {
		w.fail(r, fencedProducer(id, ""))
	}
}

func isFenced(code cluster.ErrorCode) bool {
	return code == cluster.ProducerFenced || code == cluster.InvalidProducerEpoch
}

// fencedProducer returns the zero value without a transactional id.
func fencedProducer(id *string, host string) occurrence {
	if id == nil {
		return occurrence{}
	}
	return occurrence{host: host, SymptomKey: klammapi.SymptomKey{Kind: klammapi.Fenced, Cause: klammapi.FencedByOther,
		Resource: "transactional-id", Subject: *id}}
}
