package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/quota"
	"klamm/internal/broker/share"
	"klamm/internal/broker/share/leader"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// ShareFetch, key 78, versions 1-2. It needs READ on the group and on each topic. The partitions' leader applies the
// acknowledgements in the request, and then locks records of the member's share session for it. The request waits for
// records, and until the share coordinators have stored both.
//
// The batch size is a hint for Kafka's bookkeeping, and has no effect.
//
//	v2  a strict limit of records (KIP-1206); renewal of locks, by a request that asks for no records (KIP-1222)
func (h *Handlers) handleShareFetch(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.ShareFetchRequest)
	f := leader.Fetch{MaxWait: time.Duration(req.MaxWaitMillis) * time.Millisecond, MaxBytes: min(req.MaxBytes, int32(h.d.Config.Broker().FetchMaxBytes)),
		MaxRecords: req.MaxRecords, Strict: req.ShareAcquireMode == acquireRecordLimit}
	if most, ok := h.d.Quotas.WindowMax(quota.Fetch, clientOf(r)); ok {
		f.MaxBytes = int32(min(max(most, 1), float64(f.MaxBytes)))
	}
	f.MinBytes = min(req.MinBytes, f.MaxBytes)
	for _, t := range req.ForgottenTopicsData {
		for _, p := range t.Partitions {
			f.Forgotten = append(f.Forgotten, state.Partition{TopicID: t.TopicID, Partition: p})
		}
	}
	var named sharePartitions
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			n := named.of(t.TopicID, p.Partition)
			for _, b := range p.AcknowledgementBatches {
				n.Acknowledgements = append(n.Acknowledgements, share.Acknowledgement{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes})
				named.acknowledges = true
			}
		}
	}
	ask, refusal := h.shareRequest(r, req.GroupID, req.MemberID)
	switch {
	case refusal.Failed():
	case req.ShareAcquireMode != acquireBatches && req.ShareAcquireMode != acquireRecordLimit:
		refusal = cluster.Errorf(cluster.InvalidRequest, "The mode of acquisition %d is unknown.", req.ShareAcquireMode)
	case req.IsRenewAck && req.MaxWaitMillis|req.MinBytes|req.MaxBytes|req.MaxRecords != 0:
		refusal = cluster.Errorf(cluster.InvalidRequest, "A request that renews locks must not ask for records or wait.")
	case req.ShareSessionEpoch == share.OpeningEpoch && named.acknowledges:
		refusal = cluster.Errorf(cluster.InvalidRequest, "A request that opens a share session must not acknowledge records.")
	}
	if refusal.Failed() {
		h.answerShareFetch(r, leader.Answer{Err: refusal})
		return
	}
	ask.Epoch, ask.Renews, ask.Partitions, ask.Fetch = req.ShareSessionEpoch, req.IsRenewAck, named.all, &f
	h.d.Shares.Serve(ctx, ask, func(a leader.Answer) {
		if a.Err.Code == cluster.ShareSessionLimitReached { // clients try again at once
			time.AfterFunc(min(f.MaxWait, time.Second), func() { h.answerShareFetch(r, a) })
			return
		}
		h.answerShareFetch(r, a)
	})
}

// The modes of acquisition.
const (
	acquireBatches     = 0
	acquireRecordLimit = 1
)

// shareMemberMax is the length of a UUID as text.
const shareMemberMax = 36

// shareRequest checks the group and the member of ShareFetch or ShareAcknowledge, and returns a request with them.
func (h *Handlers) shareRequest(r *wire.Request, group, member *string) (leader.Request, cluster.APIError) {
	switch {
	case group == nil || *group == "":
		return leader.Request{}, cluster.Errorf(cluster.InvalidRequest, "The request has no group id.")
	case !h.allowed(r, acl.Read, acl.Group, *group):
		return leader.Request{}, groupDenied
	case member == nil || *member == "" || len(*member) > shareMemberMax:
		return leader.Request{}, cluster.Errorf(cluster.InvalidRequest, "The member id must have 1 to %d characters.", shareMemberMax)
	}
	return leader.Request{Group: *group, Member: *member, Conn: r.Conn.ID(), Client: r.Conn.Client(),
		MayRead: func(topic string) bool { return h.allowed(r, acl.Read, acl.Topic, topic) }}, cluster.APIError{}
}

// sharePartitions collects the partitions of a request. It joins the entries of a partition that is named twice.
type sharePartitions struct {
	all          []leader.Named
	at           map[state.Partition]int
	acknowledges bool
}

// of returns the entry of a partition, which is valid until the next call.
func (s *sharePartitions) of(id cluster.TopicID, partition int32) *leader.Named {
	p := state.Partition{TopicID: id, Partition: partition}
	i, again := s.at[p]
	if !again {
		if s.at == nil {
			s.at = map[state.Partition]int{}
		}
		i, s.all = len(s.all), append(s.all, leader.Named{Partition: p})
		s.at[p] = i
	}
	return &s.all[i]
}

// byTopic returns the results of each topic.
func byTopic(results []*leader.Result) (topics [][]*leader.Result) {
	at := map[cluster.TopicID]int{}
	for _, res := range results {
		i, again := at[res.TopicID]
		if !again {
			i, topics = len(topics), append(topics, nil)
			at[res.TopicID] = i
		}
		topics[i] = append(topics[i], res)
	}
	return topics
}

// shareLeader returns the leader of a partition that this broker does not lead, and no broker for others.
func (h *Handlers) shareLeader(r *wire.Request, res *leader.Result) leaderNode {
	if res.Err == cluster.NotLeaderOrFollower || res.AcknowledgeErr.Code == cluster.NotLeaderOrFollower {
		return h.currentLeader(res.TP, r.Conn.Listener())
	}
	return leaderNode{id: cluster.NoBroker, epoch: cluster.NoLeaderEpoch}
}

// shareError returns the fields of an error in an answer.
func shareError(e cluster.APIError) (code int16, message *string) {
	if e.Message != "" {
		text := e.Message
		message = &text
	}
	return int16(e.Code), message
}

func (h *Handlers) answerShareFetch(r *wire.Request, a leader.Answer) {
	resp := &wire.ShareFetchResponse{Sources: make([]wire.RecordSource, 0, len(a.Partitions))}
	resp.ErrorCode, resp.ErrorMessage = shareError(a.Err)
	resp.AcquisitionLockTimeoutMillis = int32(a.LockDuration.Milliseconds())
	bytes := fetchAnswerBytes
	for _, results := range byTopic(a.Partitions) {
		t := kmsg.ShareFetchResponseTopic{TopicID: results[0].TopicID}
		for _, res := range results {
			p := kmsg.ShareFetchResponseTopicPartition{Partition: res.Partition.Partition, ErrorCode: int16(res.Err)}
			p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage = shareError(res.AcknowledgeErr)
			l := h.shareLeader(r, res)
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch, resp.NodeEndpoints = int32(l.id), int32(l.epoch), addLeader(resp.NodeEndpoints, l)
			for _, got := range res.Acquired {
				p.AcquiredRecords = append(p.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{FirstOffset: got.First, LastOffset: got.Last, DeliveryCount: got.Count})
			}
			if res.Records != nil {
				bytes += fetchPartitionBytes + res.Records.Len()
			}
			t.Partitions, resp.Sources = append(t.Partitions, p), append(resp.Sources, res.Records)
		}
		resp.Topics = append(resp.Topics, t)
	}
	// The records are locked, so a client over its quota gets them and waits afterwards.
	var throttle time.Duration
	if quotas := h.d.Quotas; quotas.Active(quota.Fetch) {
		client, now := clientOf(r), time.Now()
		if throttle = quotas.Charge(quota.Fetch, client, float64(bytes), now); throttle > 0 {
			quotas.NoteThrottle(quota.Fetch, client, throttle, now)
		}
	}
	r.Respond(resp, throttle)
}
