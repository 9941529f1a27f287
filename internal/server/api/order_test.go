package api

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// follow makes broker 1 fetch from partition 0 of a topic at an offset, which acknowledges all records before it.
func (b *testBroker) follow(name string, id cluster.TopicID, offset int64) {
	b.t.Helper()
	req := fetchRequest(12, name, id, 0, offset)
	req.ReplicaID, req.MaxWaitMillis = 1, 0
	if got := b.doOn(b.inner(), 12, req).(*kmsg.FetchResponse); got.ErrorCode != 0 || got.Topics[0].Partitions[0].ErrorCode != 0 {
		b.t.Fatalf("fetch of a follower: %+v", got)
	}
}

// replicated creates a topic that this broker leads and broker 1 follows.
func (b *testBroker) replicated(name string) cluster.TopicID {
	b.t.Helper()
	replicas := [][]cluster.BrokerID{{0, 1}}
	id := b.topic(name, replicas...)
	b.sendLeadership(name, id, 1, replicas)
	return id
}

// behind sends requests over one connection without waiting, and returns a function that waits for an answer.
func (b *testBroker) behind(requests ...kmsg.Request) func(i int) kmsg.Response {
	b.t.Helper()
	answers := make([]chan kmsg.Response, len(requests))
	for i, req := range requests {
		answers[i] = make(chan kmsg.Response, 1)
		go func() {
			resp, err := b.client.Request(b.ctx, req)
			if err != nil {
				b.t.Errorf("%T: %v", req, err)
			}
			answers[i] <- resp
		}()
		synctest.Wait()
	}
	return func(i int) kmsg.Response { return <-answers[i] }
}

func TestAReadSeesTheWriteBeforeItOnItsConnection(t *testing.T) {
	inBubble(t, map[string]string{"offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "2"}, func(b *testBroker) {
		id := b.replicated("t")
		produce := produceRequest("t", -1, batch(t, record.BuilderOptions{}, "a", "b"))
		produce.SetVersion(9)
		latest := kmsg.NewPtrListOffsetsRequest()
		latest.Version, latest.ReplicaID = 5, -1
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = -1
		latest.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		answer := b.behind(produce, latest)
		b.follow("t", id, 2)
		if got := answer(0).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; got.ErrorCode != 0 {
			t.Fatalf("produce: %v", cluster.ErrorCode(got.ErrorCode))
		}
		if got := answer(1).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; got.Offset != 2 {
			t.Errorf("behind two records the partition ends at %d", got.Offset)
		}

		offsets := b.replicated(cluster.GroupOffsetsTopic)
		synctest.Wait()
		commit := kmsg.NewPtrOffsetCommitRequest()
		commit.Version, commit.Group, commit.Generation = 8, "g", -1
		commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 2, LeaderEpoch: -1}}}}
		committed := kmsg.NewPtrOffsetFetchRequest()
		committed.Version, committed.Group = 5, "g"
		committed.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		answer = b.behind(commit, committed)
		b.follow(cluster.GroupOffsetsTopic, offsets, 1)
		if got := answer(0).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0]; got.ErrorCode != 0 {
			t.Fatalf("commit: %v", cluster.ErrorCode(got.ErrorCode))
		}
		if got := answer(1).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]; got.Offset != 2 {
			t.Errorf("behind the commit of 2 the group is at %d", got.Offset)
		}
	})
}

func TestProducersDoNotWaitForTheirEarlierRecords(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		id := b.replicated("t")
		var requests []kmsg.Request
		for range 5 {
			req := produceRequest("t", -1, batch(t, record.BuilderOptions{}, "v"))
			req.SetVersion(9)
			requests = append(requests, req)
		}
		answer := b.behind(requests...)
		p, _ := b.h.d.Replicas.Partition(cluster.TopicPartition{Topic: "t"})
		if end := p.State().LogEndOffset; end != 5 {
			t.Errorf("%d records are written before the first is acknowledged, want 5", end)
		}
		b.follow("t", id, 5)
		for i := range requests {
			answer(i)
		}
	})
}
