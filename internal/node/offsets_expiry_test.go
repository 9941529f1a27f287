package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/testbroker"
)

// quietGroups starts brokers of which the first one coordinates all groups.
func quietGroups(t *testing.T, settings map[string]string, ids ...int32) *testbroker.Cluster {
	s := testbroker.NewCluster(t)
	s.Settings = testbroker.Settings(map[string]string{"offsets.retention.check.interval.ms": "20",
		"offsets.topic.num.partitions": "4", "offsets.topic.replication.factor": "1"}, settings)
	s.Start(1)
	s.Await("a coordinator", func() bool { return s.Admin().FindGroupCoordinators(t.Context(), "g").Ok() })
	s.Start(ids...)
	return s
}

// commitDaysAgo commits an offset of partition 0 with version 1, in which the client names the time.
func commitDaysAgo(s *testbroker.Cluster, group, topic string, offset int64, days int, metadata string) {
	s.Helper()
	conn, err := wire.Dial(s.Context(), s.First().Addr, wire.ClientConfig{})
	s.Check(err)
	defer conn.Close()
	req := &kmsg.OffsetCommitRequest{Version: 1, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
			{Offset: offset, Timestamp: time.Now().AddDate(0, 0, -days).UnixMilli(), Metadata: &metadata}}}}}
	s.Await("the commit of "+group, func() bool {
		resp, err := conn.Request(s.Context(), req)
		return err == nil && resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0
	})
}

func awaitGroups(s *testbroker.Cluster, want string) {
	s.Helper()
	adm := s.Admin()
	s.Await("the groups are "+want, func() bool {
		groups, err := adm.ListGroups(s.Context())
		return err == nil && strings.Join(groups.Groups(), " ") == want
	})
}

// The group "passed" shows each time that the coordinator has judged the others.
func TestAnOffsetStaysWhileItsGroupCouldContinueThere(t *testing.T) {
	s := quietGroups(t, nil, 2)
	for topic, broker := range map[string]int32{"here": 1, "there": 2, "hidden": 2, "purged": 1} {
		s.Create(topic, []int32{broker})
	}
	s.First().Command(t, "", "topic truncate hidden --yes", 0)
	s.First().Command(t, "", "topic truncate purged --purge --yes", 0)
	commitDaysAgo(s, "behind", "here", 1, 8, "")
	commitDaysAgo(s, "caught-up", "purged", 3, 8, "")
	commitDaysAgo(s, "elsewhere", "there", 1, 8, "")
	commitDaysAgo(s, "undoable", "hidden", 1, 8, "")
	commitDaysAgo(s, "young", "purged", 1, 6, "")
	commitDaysAgo(s, "passed", "purged", 1, 8, "")
	awaitGroups(s, "behind caught-up elsewhere undoable young")

	s.First().Command(t, "", "undo purge --topic hidden --yes", 0)
	awaitGroups(s, "behind caught-up elsewhere young")

	s.Stop(2)
	commitDaysAgo(s, "passed", "purged", 1, 8, "")
	awaitGroups(s, "behind caught-up elsewhere young")
}

func TestAnExplicitRetentionOfOffsetsCounts(t *testing.T) {
	s := quietGroups(t, map[string]string{"offsets.retention.minutes": "10080"})
	s.Create("t", []int32{1})
	commitDaysAgo(s, "young", "t", 1, 6, "")
	commitDaysAgo(s, "old", "t", 1, 8, "")
	awaitGroups(s, "young")
}

// A group takes about 6,250 bytes, so 152 are above 90 % of the limit.
func TestTheOldestOverdueOffsetsGiveWayNearTheLimitOfTheMemory(t *testing.T) {
	s := quietGroups(t, map[string]string{"klamm.state.memory.max": "1048576"})
	s.Create("t", []int32{1})
	var names []string
	for i := range 152 {
		names = append(names, fmt.Sprintf("g%03d", i))
		commitDaysAgo(s, names[i], "t", 1, 200-i, strings.Repeat("m", 4000))
	}
	adm := s.Admin()
	s.Await("the oldest groups are gone", func() bool {
		groups, err := adm.ListGroups(t.Context())
		left := groups.Groups()
		return err == nil && len(left) < 150 && len(left) > 135 && left[0] == names[len(names)-len(left)]
	})
	s.First().AwaitOutput(t, "audit", "klamm.state.memory.max is near: g000, g001")
}
