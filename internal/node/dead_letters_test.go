package node

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// deadLetters waits for the dead letters of n offsets, and returns one line for each. A failover may repeat some.
func (s *site) deadLetters(topic string, n int) []string {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), testcluster.Patience)
	defer cancel()
	cl, lines := s.first().client(s, kgo.ConsumeTopics(topic)), map[string]bool{}
	for len(lines) < n {
		fetches := cl.PollFetches(ctx)
		s.check(fetches.Err())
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

// work lets a member of the share group g give each record the same acknowledgement, until the test ends.
func (s *site) work(topic string, how kgo.AckStatus) {
	cl := s.first().client(s, kgo.ShareGroup("g"), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(50*time.Millisecond))
	var member sync.WaitGroup
	s.Cleanup(member.Wait)
	member.Go(func() {
		for s.Context().Err() == nil {
			cl.PollFetches(s.Context()).EachRecord(func(r *kgo.Record) { r.Ack(how) })
		}
	})
}

const deadLetterGroup = "configs --alter --group g --add-config share.auto.offset.reset=earliest," +
	"share.delivery.count.limit=2,errors.deadletterqueue.topic.name=dlq.jobs"

var quickShareGroups = map[string]string{"share.coordinator.state.topic.num.partitions": "1", "offsets.topic.num.partitions": "1",
	"group.share.heartbeat.interval.ms": "100", "group.share.min.heartbeat.interval.ms": "100"}

func TestRecordsThatHaveUsedUpTheirDeliveriesOutliveTheirLeader(t *testing.T) {
	s := newSite(t)
	s.settings = quickShareGroups
	s.start(1)
	s.wantOf(deadLetterGroup, "Completed")
	s.create("first", []int32{1})
	s.wantOf("console-share-consumer --group g --topic first --max-messages 1", "Processed") // broker 1 coordinates
	s.start(2)
	s.create("jobs", []int32{2, 1})
	s.work("jobs", kgo.AckRelease)
	s.brokers[2].getWith(t, "/metrics", "klamm_share_records_exhausted_total 3")
	s.await("the leader names the cause", func() bool {
		return strings.Contains(s.brokers[2].log.String(), "topic dlq.jobs: it does not exist")
	})
	s.stop(2)
	s.wantOf("topics --create --topic dlq.jobs --config errors.deadletterqueue.group.enable=true", "Created")
	for offset, got := range s.deadLetters("dlq.jobs", 3) {
		want := fmt.Sprintf(": topic=jobs partition=0 offset=%d group=g delivery.count=2 "+
			"message=Offset delivery count exceeded the threshold.", offset)
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRejectedRecordsAreCopiedToATopicThatIsCreatedForThem(t *testing.T) {
	s := newSite(t)
	s.settings = quickShareGroups
	s.start(1)
	s.wantOf("configs --alter --broker 1 --add-config errors.deadletterqueue.auto.create.topics.enable=true", "Completed")
	s.wantOf("configs --alter --group g --add-config errors.deadletterqueue.topic.name=jobs", "must start with 'dlq.'")
	s.wantOf(deadLetterGroup+",errors.deadletterqueue.copy.record.enable=true", "Completed")
	s.wantOf("topics --create --topic jobs", "Created")
	records := make([]*kgo.Record, 2500) // more than the group may lock, and than one attempt sends
	for i := range records {
		records[i] = &kgo.Record{Topic: "jobs", Key: fmt.Appendf(nil, "%04d", i), Value: []byte("small")}
	}
	records[7].Value = bytes.Repeat([]byte("small"), 400_000) // only fits compressed
	cl := s.first().client(t, kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(4<<20))
	s.check(cl.ProduceSync(t.Context(), records...).FirstErr())
	s.work("jobs", kgo.AckReject)
	s.first().getWith(t, "/metrics", "klamm_share_dead_letters_total 2500")
	for offset, got := range s.deadLetters("dlq.jobs", len(records)) {
		want := fmt.Sprintf("%04d:small topic=jobs partition=0 offset=%[1]d group=g ", offset)
		if !strings.HasPrefix(got, want) || !strings.HasSuffix(got, " message=Offset rejected by client.") {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}
