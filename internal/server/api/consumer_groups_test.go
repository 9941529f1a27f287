package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

func consumerJoin(id, member string, topics ...string) *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis = id, member, 20_000
	req.SubscribedTopicNames, req.Topics = topics, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return req
}

func (b *testBroker) consumerBeat(version int16, req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	b.t.Helper()
	return b.do(version, req).(*kmsg.ConsumerGroupHeartbeatResponse)
}

func (b *testBroker) describeConsumers(version int16, id string) kmsg.ConsumerGroupDescribeResponseGroup {
	b.t.Helper()
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{id, id}
	groups := b.do(version, req).(*kmsg.ConsumerGroupDescribeResponse).Groups
	if len(groups) != 1 {
		b.t.Fatalf("%d groups are described", len(groups))
	}
	return groups[0]
}

func TestAConsumerLivesInEveryVersion(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		for version, member := range []string{"", "mine"} {
			v, id := int16(version), "g"+member
			joined := b.consumerBeat(v, consumerJoin(id, member, "t"))
			b.wantCode("join", joined.ErrorCode, cluster.None)
			if a := joined.Assignment; text(joined.MemberID) == "" || joined.HeartbeatIntervalMillis != 5000 || a == nil || len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 2 {
				t.Fatalf("v%d: %+v", v, joined)
			}
			d := b.describeConsumers(v, id)
			if d.State != "Stable" || d.AssignorName != "uniform" || len(d.Members) != 1 || d.Members[0].Assignment.TopicPartitions[0].Topic != "t" {
				t.Errorf("v%d: %+v", v, d)
			}
			list := kmsg.NewPtrListGroupsRequest()
			list.TypesFilter, list.StatesFilter = []string{"CONSUMER"}, []string{"stable"}
			if got := b.do(5, list).(*kmsg.ListGroupsResponse).Groups; len(got) != 1 || got[0].GroupType != "consumer" || got[0].ProtocolType != "consumer" {
				t.Errorf("listed: %+v", got)
			}

			commit := func(version int16, epoch int32) int16 {
				req := commitRequest(id, "t", 5)
				req.MemberID, req.Generation = *joined.MemberID, epoch
				return b.do(version, req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
			}
			b.wantCode("commit", commit(9, joined.MemberEpoch), cluster.None)
			b.wantCode("commit at a later epoch", commit(9, joined.MemberEpoch+1), cluster.StaleMemberEpoch)
			b.wantCode("commit with an old version", commit(8, joined.MemberEpoch), cluster.UnsupportedVersion)
			fetch := func(member *string, epoch int32) int16 {
				req := kmsg.NewPtrOffsetFetchRequest()
				req.Groups = []kmsg.OffsetFetchRequestGroup{{Group: id, MemberID: member, MemberEpoch: epoch}}
				return b.do(9, req).(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode
			}
			b.wantCode("fetch", fetch(joined.MemberID, joined.MemberEpoch), cluster.None)
			b.wantCode("fetch of an operator", fetch(nil, -1), cluster.None)
			b.wantCode("fetch of an operator with an empty id", fetch(pointer(""), -1), cluster.None)
			b.wantCode("fetch of an operator with epoch 0", fetch(nil, 0), cluster.None)
			b.wantCode("fetch with an epoch and an empty id", fetch(pointer(""), joined.MemberEpoch), cluster.UnknownMemberID)
			b.wantCode("fetch at a later epoch", fetch(joined.MemberID, joined.MemberEpoch+1), cluster.StaleMemberEpoch)
			b.wantCode("fetch of a stranger", fetch(pointer("other"), 1), cluster.UnknownMemberID)

			leave := kmsg.NewPtrConsumerGroupHeartbeatRequest()
			leave.Group, leave.MemberID, leave.MemberEpoch = id, *joined.MemberID, -1
			if left := b.consumerBeat(v, leave); left.ErrorCode != 0 || left.MemberEpoch != -1 || b.describeConsumers(v, id).State != "Empty" {
				t.Errorf("v%d: left with %+v", v, left)
			}
		}
	})
}

func TestBadHeartbeatsOfConsumersMakeNoGroup(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		type request = kmsg.ConsumerGroupHeartbeatRequest
		for name, c := range map[string]struct {
			change func(*request)
			want   cluster.ErrorCode
		}{
			"no member id":         {func(r *request) { r.MemberID = "" }, cluster.InvalidRequest},
			"no group id":          {func(r *request) { r.Group = "" }, cluster.InvalidRequest},
			"blank instance":       {func(r *request) { r.InstanceID = pointer(" ") }, cluster.InvalidRequest},
			"blank rack":           {func(r *request) { r.RackID = pointer("") }, cluster.InvalidRequest},
			"no timeout":           {func(r *request) { r.RebalanceTimeoutMillis = -1 }, cluster.InvalidRequest},
			"no partitions":        {func(r *request) { r.Topics = nil }, cluster.InvalidRequest},
			"no subscription":      {func(r *request) { r.SubscribedTopicNames = nil }, cluster.InvalidRequest},
			"pause of a dynamic":   {func(r *request) { r.MemberEpoch = -2 }, cluster.InvalidRequest},
			"epoch below all":      {func(r *request) { r.MemberEpoch = -3 }, cluster.InvalidRequest},
			"an epoch":             {func(r *request) { r.MemberEpoch = 1 }, cluster.GroupIDNotFound},
			"unknown assignor":     {func(r *request) { r.ServerAssignor = pointer("mine") }, cluster.UnsupportedAssignor},
			"unclosed pattern":     {func(r *request) { r.SubscribedTopicRegex = pointer("a)|(b") }, cluster.InvalidRegularExpression},
			"pattern of Java":      {func(r *request) { r.SubscribedTopicRegex = pointer("(?!a).*") }, cluster.InvalidRegularExpression},
			"pattern of many MB":   {func(r *request) { r.SubscribedTopicRegex = pointer(strings.Repeat("a{1000}", 1000)) }, cluster.InvalidRegularExpression},
			"subscription of 2 MB": {func(r *request) { r.SubscribedTopicNames = longNames(10_000) }, cluster.UnknownServerError},
		} {
			req := consumerJoin("g", "m", "t")
			c.change(req)
			resp := b.consumerBeat(1, req)
			if b.wantCode(name, resp.ErrorCode, c.want); text(resp.ErrorMessage) == "" {
				t.Errorf("%s: no message", name)
			}
			b.wantCode("the group after "+name, b.describeConsumers(1, "g").ErrorCode, cluster.GroupIDNotFound)
		}
	})
}

func TestConsumerGroupsThatAreTurnedOffGetAnError(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		b.h.d.NewGroups = func() wire.Offers { return wire.ShareGroups }
		b.wantCode("join", b.consumerBeat(1, consumerJoin("g", "m", "t")).ErrorCode, cluster.UnsupportedVersion)
		b.wantCode("describe", b.describeConsumers(1, "g").ErrorCode, cluster.UnsupportedVersion)
	})
}

func longNames(n int) (names []string) {
	for i := range n {
		names = append(names, strings.Repeat("x", 200)+string(rune('Ā'+i)))
	}
	return names
}
