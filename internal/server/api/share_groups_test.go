package api

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
)

func shareJoin(id string, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{GroupID: id, MemberID: "m", SubscribedTopicNames: topics}
}

func shareOffsetsOf(id string, topics ...string) *kmsg.DescribeShareGroupOffsetsRequest {
	g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: id}
	for _, name := range topics {
		g.Topics = append(g.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: name, Partitions: []int32{0}})
	}
	return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
}

func guardedShareGroupRequests() []guardedRequest {
	describe := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: groupResource, ResourceName: guardedGroup}}}
	alter := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{changes(groupResource, guardedGroup)}}
	return []guardedRequest{
		{1, shareJoin(guardedGroup), acl.Read, acl.Group, groupRefused, func(r kmsg.Response) int16 { return r.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode }},
		{1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{guardedGroup}}, acl.Describe, acl.Group, groupRefused, func(r kmsg.Response) int16 {
			return r.(*kmsg.ShareGroupDescribeResponse).Groups[0].ErrorCode
		}},
		{1, shareOffsetsOf(guardedGroup), acl.Describe, acl.Group, groupRefused, func(r kmsg.Response) int16 {
			return r.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].ErrorCode
		}},
		{0, &kmsg.AlterShareGroupOffsetsRequest{GroupID: guardedGroup}, acl.Read, acl.Group, groupRefused, func(r kmsg.Response) int16 {
			return r.(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode
		}},
		{0, &kmsg.DeleteShareGroupOffsetsRequest{GroupID: guardedGroup}, acl.Delete, acl.Group, groupRefused, func(r kmsg.Response) int16 {
			return r.(*kmsg.DeleteShareGroupOffsetsResponse).ErrorCode
		}},
		{4, describe, acl.DescribeConfigs, acl.Group, groupRefused, func(r kmsg.Response) int16 { return r.(*kmsg.DescribeConfigsResponse).Resources[0].ErrorCode }},
		{1, alter, acl.AlterConfigs, acl.Group, groupRefused, func(r kmsg.Response) int16 { return r.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode }},
		{1, &kmsg.ListConfigResourcesRequest{}, acl.DescribeConfigs, acl.Cluster, clusterRefused, func(r kmsg.Response) int16 {
			return r.(*kmsg.ListConfigResourcesResponse).ErrorCode
		}},
	}
}

// shareOffsets returns the answer for each partition.
func (b *testBroker) shareOffsets(id string, topics ...string) (out []string) {
	for _, t := range b.do(1, shareOffsetsOf(id, topics...)).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
		for _, p := range t.Partitions {
			out = append(out, fmt.Sprint(t.Topic, " ", p.StartOffset, " ", p.Lag, " ", cluster.ErrorCode(p.ErrorCode)))
		}
	}
	return out
}

func (b *testBroker) alterShareOffset(id, topic string, offset int64) cluster.ErrorCode {
	resp := b.do(0, &kmsg.AlterShareGroupOffsetsRequest{GroupID: id, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}}}}).(*kmsg.AlterShareGroupOffsetsResponse)
	if resp.ErrorCode != 0 {
		return cluster.ErrorCode(resp.ErrorCode)
	}
	return cluster.ErrorCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (b *testBroker) deleteShareOffsets(id, topic string) cluster.ErrorCode {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: id, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}}
	return cluster.ErrorCode(b.do(0, req).(*kmsg.DeleteShareGroupOffsetsResponse).Topics[0].ErrorCode)
}

func TestShareGroupsShowAndChangeOnlyPermittedTopics(t *testing.T) {
	settings := maps.Clone(withAuthorizer)
	settings["offsets.topic.num.partitions"] = "1"
	inBubble(t, settings, func(b *testBroker) {
		b.lead(cluster.GroupOffsetsTopic, 1)
		b.lead(cluster.ShareStateTopic, 1)
		id := b.lead("t", 1)
		synctest.Wait() // the coordinators have loaded
		for _, op := range []acl.Operation{acl.Read, acl.Delete} {
			b.grant(op, acl.Group, "g")
		}
		join := func() *kmsg.ShareGroupHeartbeatResponse {
			return b.do(1, shareJoin("g", "t", "t")).(*kmsg.ShareGroupHeartbeatResponse)
		}
		describe := func() kmsg.ShareGroupDescribeResponseGroup {
			return b.do(1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}}).(*kmsg.ShareGroupDescribeResponse).Groups[0]
		}
		b.wantCode("join", join().ErrorCode, topicRefused)
		b.grant(acl.Describe, acl.Topic, "t")
		same(t, topicRefused, b.alterShareOffset("g", "t", 0))
		same(t, []kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{{TopicID: id, Partitions: []int32{0}}}, join().Assignment.TopicPartitions)
		g := describe()
		same(t, "Stable simple [t] t", fmt.Sprint(g.GroupState, " ", g.Assignor, " ", g.Members[0].SubscribedTopicNames, " ", g.Members[0].Assignment.TopicPartitions[0].Topic))
		same(t, []string{"t -1 -1 NONE"}, b.shareOffsets("g"))

		b.revoke(acl.Describe)
		b.wantCode("describe", describe().ErrorCode, topicRefused)
		same(t, []string(nil), b.shareOffsets("g"))
		same(t, []string{"t -1 -1 TOPIC_AUTHORIZATION_FAILED"}, b.shareOffsets("g", "t"))
		b.do(1, &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", MemberEpoch: -1})
		same(t, topicRefused, b.deleteShareOffsets("g", "t"))
	})
}

func TestOperatorsMoveShareGroupsAndAreAudited(t *testing.T) {
	inQueueBubble(t, map[string]string{"offsets.topic.num.partitions": "1"}, func(q queue) {
		q.lead(cluster.GroupOffsetsTopic, 1)
		q.add(10)
		synctest.Wait() // the coordinator has loaded
		told := audited(q.testBroker)
		same(t, cluster.None, q.alterShareOffset("jobs", "t", 4))
		same(t, []string{"t 4 6 NONE", "unknown -1 -1 NONE"}, q.shareOffsets("jobs", "t", "unknown"))
		same(t, cluster.None, q.deleteShareOffsets("jobs", "t"))
		same(t, []string(nil), q.shareOffsets("jobs"))
		q.alter(1, changes(groupResource, "jobs", set("share.delivery.count.limit", "3"), unset("share.isolation.level")))
		synctest.Wait()
		same(t, []string{"reset the offsets of share group jobs in topic t", "delete offsets of share group jobs in topic t",
			"set share.delivery.count.limit=3 of group jobs"}, whats(told))
	})
}
