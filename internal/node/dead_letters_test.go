package node_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

// deadLetters waits for the dead letters of n offsets, and returns one line for each. A failover may repeat some.
func deadLetters(s *testbroker.Cluster, topic string, n int) []string {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), testcluster.Patience)
	defer cancel()
	cl, lines := s.First().Client(s, kgo.ConsumeTopics(topic)), map[string]bool{}
	for len(lines) < n {
		fetches := cl.PollFetches(ctx)
		s.Check(fetches.Err())
		for _, r := range fetches.Records() {
			line := fmt.Sprintf("%s:%.5s", r.Key, r.Value)
			for _, h := range r.Headers {
				line += fmt.Sprintf(" %s=%s", strings.TrimPrefix(h.Key, "__dlq.errors."), h.Value)
			}
			lines[line] = true
		}
	}
	return slices.Sorted(maps.Keys(lines))
}

const deadLetterGroup = "configs --alter --group g --add-config share.auto.offset.reset=earliest," +
	"share.delivery.count.limit=2,errors.deadletterqueue.topic.name=dlq.jobs"

func TestRecordsThatHaveUsedUpTheirDeliveriesOutliveTheirLeader(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = testbroker.QuickShareGroups()
	s.Start(1)
	s.ToolPrints(deadLetterGroup, "Completed")
	s.Create("first", []int32{1})
	s.ToolPrints("console-share-consumer --group g --topic first --max-messages 1", "Processed") // broker 1 coordinates
	s.Start(2)
	s.Create("jobs", []int32{2, 1})
	s.AcknowledgeAll("jobs", kgo.AckRelease)
	s.Brokers[2].AwaitPage(t, "/metrics", "klamm_share_records_exhausted_total 3")
	s.Await("the leader names the cause", func() bool {
		return strings.Contains(s.Brokers[2].Log.String(), "topic dlq.jobs: it does not exist")
	})
	s.Stop(2)
	s.ToolPrints("topics --create --topic dlq.jobs --config errors.deadletterqueue.group.enable=true", "Created")
	for offset, got := range deadLetters(s, "dlq.jobs", 3) {
		want := fmt.Sprintf(": topic=jobs partition=0 offset=%d group=g delivery.count=2 "+
			"message=Offset delivery count exceeded the threshold.", offset)
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRejectedRecordsAreCopiedToATopicThatIsCreatedForThem(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = testbroker.QuickShareGroups()
	s.Start(1)
	s.ToolPrints("configs --alter --broker 1 --add-config errors.deadletterqueue.auto.create.topics.enable=true", "Completed")
	s.ToolPrints("configs --alter --group g --add-config errors.deadletterqueue.topic.name=jobs", "must start with 'dlq.'")
	s.ToolPrints(deadLetterGroup+",errors.deadletterqueue.copy.record.enable=true", "Completed")
	s.ToolPrints("topics --create --topic jobs", "Created")
	records := make([]*kgo.Record, 2500) // more than the group may lock, and than one attempt sends
	for i := range records {
		records[i] = &kgo.Record{Topic: "jobs", Key: fmt.Appendf(nil, "%04d", i), Value: []byte("small")}
	}
	records[7].Value = bytes.Repeat([]byte("small"), 400_000) // only fits compressed
	cl := s.First().Client(t, kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(4<<20))
	s.Check(cl.ProduceSync(t.Context(), records...).FirstErr())
	s.AcknowledgeAll("jobs", kgo.AckReject)
	s.First().AwaitPage(t, "/metrics", "klamm_share_dead_letters_total 2500")
	for offset, got := range deadLetters(s, "dlq.jobs", len(records)) {
		want := fmt.Sprintf("%04d:small topic=jobs partition=0 offset=%[1]d group=g ", offset)
		if !strings.HasPrefix(got, want) || !strings.HasSuffix(got, " message=Offset rejected by client.") {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}
