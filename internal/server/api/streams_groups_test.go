package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

type subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

func streamsJoin(id, member string, subtopologies ...subtopology) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.ProcessID = id, member, 20_000, pointer("process")
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: subtopologies}
	return req
}

func (b *testBroker) streamsBeat(version int16, req *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	b.t.Helper()
	return b.do(version, req).(*kmsg.StreamsGroupHeartbeatResponse)
}

func (b *testBroker) describeStreams(version int16, id string) kmsg.StreamsGroupDescribeResponseGroup {
	b.t.Helper()
	req := kmsg.NewPtrStreamsGroupDescribeRequest()
	req.Groups = []string{id}
	return b.do(version, req).(*kmsg.StreamsGroupDescribeResponse).Groups[0]
}

func TestAStreamsThreadLivesInEveryVersion(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		for v := range int16(2) {
			id := fmt.Sprint("g", v)
			join := streamsJoin(id, "m", subtopology{SubtopologyID: "0", SourceTopics: []string{"t"}})
			join.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "host", Port: 80}
			joined := b.streamsBeat(v, join)
			if joined.ErrorCode != 0 || joined.MemberEpoch != 1 || joined.ActiveTasks == nil || len(joined.Status) != 1 {
				t.Fatalf("v%d: joined with %+v", v, joined)
			}
			time.Sleep(3 * time.Second) // of the bubble's clock
			beat := kmsg.NewPtrStreamsGroupHeartbeatRequest()
			beat.Group, beat.MemberID, beat.MemberEpoch = id, "m", joined.MemberEpoch
			got := b.streamsBeat(v, beat)
			if got.MemberEpoch != 2 || got.Status == nil || len(got.Status) > 0 || got.HeartbeatIntervalMillis != 5000 ||
				len(got.ActiveTasks) != 1 || len(got.PartitionsByUserEndpoint[0].ActivePartitions[0].Partitions) != 2 {
				t.Fatalf("v%d: %+v", v, got)
			}
			d := b.describeStreams(v, id)
			if d.State != "Stable" || len(d.Members[0].Assignment.ActiveTasks[0].Partitions) != 2 || d.Members[0].UserEndpoint.Port != 80 {
				t.Errorf("v%d: %+v", v, d)
			}
			list := kmsg.NewPtrListGroupsRequest()
			list.TypesFilter, list.StatesFilter = []string{"Streams"}, []string{"stable"}
			if got := b.do(5, list).(*kmsg.ListGroupsResponse).Groups; len(got) != 1 || got[0].ProtocolType != "streams" {
				t.Errorf("listed: %+v", got)
			}
			commit := func(epoch int32) int16 {
				req := commitRequest(id, "t", 5)
				req.MemberID, req.Generation = "m", epoch
				return b.do(9, req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
			}
			b.wantCode("commit", commit(2), cluster.None)
			b.wantCode("commit from before the task", commit(1), cluster.StaleMemberEpoch)
			gone := commitRequest(id, "deleted", 5)
			gone.MemberID, gone.Generation = "m", 2
			b.wantCode("commit for a deleted topic", b.do(9, gone).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode, cluster.None)
			inTxn := kmsg.NewPtrTxnOffsetCommitRequest()
			inTxn.TransactionalID, inTxn.Group, inTxn.MemberID, inTxn.Generation = "txn", id, "m", 2
			inTxn.Topics = []kmsg.TxnOffsetCommitRequestTopic{{TopicID: [16]byte{9}, Partitions: make([]kmsg.TxnOffsetCommitRequestTopicPartition, 1)}}
			aborted := b.do(6, inTxn).(*kmsg.TxnOffsetCommitResponse)
			b.wantCode("the same in a transaction", aborted.Topics[0].Partitions[0].ErrorCode, cluster.IllegalGeneration)

			beat.MemberEpoch = -1
			if left := b.streamsBeat(v, beat); left.ErrorCode != 0 || left.MemberEpoch != -1 || b.describeStreams(v, id).State != "Empty" {
				t.Errorf("v%d: left with %+v", v, left)
			}
		}
	})
}

func TestInternalTopicsOfAStreamsGroupAreCreatedAsItsClientAsks(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		told := audited(b)
		join := func(id string, changelog kmsg.TopicInfo) string {
			changelog.Topic = id + "-changelog"
			resp := b.streamsBeat(1, streamsJoin(id, "m", subtopology{SubtopologyID: "0", SourceTopics: []string{"t"},
				StateChangelogTopics: []kmsg.TopicInfo{changelog}}))
			return resp.Status[len(resp.Status)-1].StatusDetail
		}
		with := func(key, value string) kmsg.TopicInfo {
			return kmsg.TopicInfo{Configs: []kmsg.TopicInfoConfig{{Key: key, Value: value}}}
		}
		same(t, "Internal topics are missing: app-changelog", join("app", with("cleanup.policy", "compact")))
		same(t, []string{"create topic app-changelog for a streams group | klamm topic delete app-changelog"}, whats(told))
		stored, _ := b.inStore("app-changelog")
		same(t, 2, len(stored.Partitions))
		same(t, map[string]string{"cleanup.policy": "compact"}, b.storedConfig("topics", "app-changelog"))

		for id, c := range map[string]struct {
			changelog kmsg.TopicInfo
			want      string
		}{
			"replicas": {kmsg.TopicInfo{ReplicationFactor: 9}, "eplication factor"},
			"setting":  {with("retention.ms", "x"), "retention.ms"},
			"restore":  {with("trash.restore", "latest"), "Only CreateTopics"},
		} {
			got := join(id, c.changelog)
			_, isStored := b.inStore(id + "-changelog")
			if isStored || !strings.Contains(got, "; Creation failed: ") || !strings.Contains(got, c.want) {
				t.Errorf("%s: %s", id, got)
			}
		}
	})
}

func TestStreamsGroupsThatAreTurnedOffGetAnError(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		b.h.d.NewGroups = func() wire.Offers { return wire.ConsumerGroups }
		b.wantCode("join", b.streamsBeat(1, streamsJoin("g", "m")).ErrorCode, cluster.UnsupportedVersion)
		b.wantCode("describe", b.describeStreams(1, "g").ErrorCode, cluster.UnsupportedVersion)
	})
}

func TestBadHeartbeatsOfStreamsThreadsMakeNoGroup(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		type request = kmsg.StreamsGroupHeartbeatRequest
		type copartition = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
		first := func(r *request) *subtopology { return &r.Topology.Subtopologies[0] }
		const invalid, topology = cluster.InvalidRequest, cluster.StreamsInvalidTopology
		for name, c := range map[string]struct {
			change func(*request)
			want   cluster.ErrorCode
		}{
			"no member id":    {func(r *request) { r.MemberID = "" }, invalid},
			"no group id":     {func(r *request) { r.Group = "" }, invalid},
			"no timeout":      {func(r *request) { r.RebalanceTimeoutMillis = -1 }, invalid},
			"no standbys":     {func(r *request) { r.StandbyTasks = nil }, invalid},
			"tasks":           {func(r *request) { r.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0"}} }, invalid},
			"no topology":     {func(r *request) { r.Topology = nil }, invalid},
			"a late topology": {func(r *request) { r.MemberEpoch = 1 }, invalid},
			"an epoch":        {func(r *request) { r.MemberEpoch, r.Topology = 1, nil }, cluster.GroupIDNotFound},
			"a pattern":       {func(r *request) { first(r).SourceTopicRegex = []string{".*"} }, invalid},
			"Kafka's topic":   {func(r *request) { first(r).RepartitionSinkTopics = []string{"__consumer_offsets"} }, topology},
			"illegal name":    {func(r *request) { first(r).SourceTopics = []string{"a b"} }, topology},
			"no source":       {func(r *request) { first(r).SourceTopics = nil }, topology},
			"no writer":       {func(r *request) { first(r).RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: "r"}} }, topology},
			"sized changelog": {func(r *request) { first(r).StateChangelogTopics = []kmsg.TopicInfo{{Topic: "c", NumPartitions: 2}} }, topology},
			"wrong index":     {func(r *request) { first(r).CopartitionGroups = []copartition{{SourceTopics: []int16{1}}} }, topology},
			"an id twice":     {func(r *request) { r.Topology.Subtopologies = append(r.Topology.Subtopologies, *first(r)) }, topology},
			"2 MB of sources": {func(r *request) { first(r).SourceTopics = slices.Repeat([]string{strings.Repeat("x", 200)}, 10_000) }, cluster.UnknownServerError},
		} {
			req := streamsJoin("g", "m", subtopology{SubtopologyID: "0", SourceTopics: []string{"t"}})
			c.change(req)
			resp := b.streamsBeat(1, req)
			b.wantCode(name, resp.ErrorCode, c.want)
			if text(resp.ErrorMessage) == "" {
				t.Errorf("%s: no message", name)
			}
			b.wantCode("the group after "+name, b.describeStreams(1, "g").ErrorCode, cluster.GroupIDNotFound)
		}
	})
}
