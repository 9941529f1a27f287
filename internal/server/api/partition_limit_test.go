package api

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/fuzz"
)

var eightPartitions = map[string]string{"klamm.partitions.max": "8", "offsets.topic.replication.factor": "1"}

// wantCreations sends the request and compares the code of each topic.
func (b *testBroker) wantCreations(req *kmsg.CreateTopicsRequest, want ...cluster.ErrorCode) {
	b.t.Helper()
	for i, topic := range b.do(7, req).(*kmsg.CreateTopicsResponse).Topics {
		b.wantCode(topic.Topic+" "+text(topic.ErrorMessage), topic.ErrorCode, want[i])
	}
	synctest.Wait()
}

func validating(req *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsRequest {
	req.ValidateOnly = true
	return req
}

func TestNoRequestCreatesPartitionsAboveTheLimit(t *testing.T) {
	inBubble(t, eightPartitions, func(b *testBroker) {
		three := []kmsg.CreateTopicsRequestTopic{newTopic("a", 5, 1), newTopic("b", 4, 1), newTopic("c", 1, 1)}
		b.wantCreations(validating(createRequest(1000, three...)), cluster.None, cluster.PolicyViolation, cluster.None)
		same(t, topics.PartitionUsage{Max: 8}, b.h.PartitionUsage())
		b.wantCreations(createRequest(1000, three...), cluster.None, cluster.PolicyViolation, cluster.None)
		same(t, topics.PartitionUsage{Used: 6, Max: 8, Reached: true}, b.h.PartitionUsage())

		const refusal = "The cluster has room for 2 more partitions, not 3: klamm.partitions.max is 8. Delete topics, or raise this setting of the brokers."
		same(t, partitionsAnswer(3, partitionsResult("a", cluster.PolicyViolation, refusal), partitionsResult("c", cluster.None, "")),
			b.do(3, partitionsRequest(1000, morePartitions("a", 8), morePartitions("c", 3))))
		b.wantCreations(createRequest(1000, newTopic("assigned", -1, -1, withReplicas(0, 0))), cluster.PolicyViolation)
		b.wantCode("auto-creation", b.do(9, metadataRequest(true, "auto")).(*kmsg.MetadataResponse).Topics[0].ErrorCode, cluster.PolicyViolation)
		same(t, 8, b.h.PartitionUsage().Used)

		b.do(9, metadataRequest(true, cluster.GroupOffsetsTopic))
		synctest.Wait() // until their reservation is released, the new partitions count twice
		if _, exists := b.inStore(cluster.GroupOffsetsTopic); !exists {
			t.Error("groups cannot work at the limit")
		}
		b.config.ApplyClusterDefault(map[string]string{"klamm.partitions.max": "100"})
		b.wantCreations(createRequest(1000, three[1]), cluster.None)
		time.Sleep(time.Minute) // advances synctest's clock
		same(t, topics.PartitionUsage{Used: 62, Max: 100}, b.h.PartitionUsage())
	})
}

func TestPartitionsFarAboveTheLimitAreNotAssigned(t *testing.T) {
	inBubble(t, eightPartitions, func(b *testBroker) {
		b.wantCreations(createRequest(1000, newTopic("a", 1, 1)), cluster.None)
		fuzz.LimitAllocations(b.t, fuzz.Small, 0)
		b.wantCreations(createRequest(1000, newTopic("b", 50_000, 1)), cluster.PolicyViolation)
		added := b.do(3, partitionsRequest(1000, morePartitions("a", 50_000))).(*kmsg.CreatePartitionsResponse)
		b.wantCode("more partitions", added.Topics[0].ErrorCode, cluster.PolicyViolation)
	})
}

func TestPartitionsCountFromTheirWrite(t *testing.T) {
	inBubble(t, eightPartitions, func(b *testBroker) {
		b.store.SetHook(func(c memstore.Call) memstore.Fault {
			if len(c.Ops) > 0 {
				return memstore.Fault{Err: coord.ErrUnavailable}
			}
			return memstore.Fault{}
		})
		b.wantCreations(createRequest(0, newTopic("failed", 8, 1)), cluster.UnknownServerError)
		b.store.SetHook(nil)

		b.ctl.announces.Store(false)
		b.wantCreations(createRequest(0, newTopic("unannounced", 8, 1)), cluster.RequestTimedOut)
		b.wantCreations(createRequest(0, newTopic("next", 1, 1)), cluster.PolicyViolation)
	})
}

// trashed puts a topic without records into the trash, and returns a request to restore it under a name.
func (b *testBroker) trashed(partitions int32) func(name string) kmsg.CreateTopicsRequestTopic {
	b.t.Helper()
	record := coord.TrashedTopic{Topic: "old", TopicID: cluster.NewTopicID(), Partitions: map[int32]cluster.DeletedPartition{}}
	for n := range partitions {
		record.Partitions[n] = cluster.DeletedPartition{Replicas: []cluster.BrokerID{0}}
	}
	if err := coord.EnsurePath(b.ctx, b.ctl.store, coord.TrashedTopicPath(record.TopicID), coord.EncodeTrashedTopic(record)); err != nil {
		b.t.Fatal(err)
	}
	return func(name string) kmsg.CreateTopicsRequestTopic {
		return newTopic(name, -1, -1, withConfig("trash.restore", ptr(record.TopicID.String())))
	}
}

func TestTheTrashTakesRoomAndRestorationsHaveMore(t *testing.T) {
	inBubble(t, eightPartitions, func(b *testBroker) {
		first, second := b.trashed(4), b.trashed(4)
		trash := &fakeTrash{staying: 2}
		b.h.topics.Recovery.StayingPartitions, b.h.topics.Recovery.MakeRoom = trash.StayingPartitions, trash.MakeRoom
		b.wantCreations(createRequest(1000, newTopic("a", 7, 1), newTopic("b", 6, 1)), cluster.PolicyViolation, cluster.None)
		b.wantCreations(createRequest(1000, first("c"), second("d")), cluster.None, cluster.PolicyViolation)
		same(t, []string{"b within 8"}, trash.gaveWayTo)
	})
}

type fakeTrash struct {
	staying   int
	gaveWayTo []string
}

func (f *fakeTrash) StayingPartitions() int { return f.staying }

func (f *fakeTrash) MakeRoom(topic string, limit int) {
	f.gaveWayTo = append(f.gaveWayTo, fmt.Sprint(topic, " within ", limit))
}

func TestTheTrashOnlyGivesWayToPartitionsThatExist(t *testing.T) {
	inBubble(t, eightPartitions, func(b *testBroker) {
		trash := &fakeTrash{}
		b.h.topics.Recovery.StayingPartitions, b.h.topics.Recovery.MakeRoom = trash.StayingPartitions, trash.MakeRoom
		b.wantCreations(validating(createRequest(1000, newTopic("validated", 8, 1))), cluster.None)
		b.wantCreations(createRequest(1000, newTopic("large", 9, 1), newTopic("replicated", 8, 9)),
			cluster.PolicyViolation, cluster.InvalidReplicationFactor)
		b.store.SetHook(func(c memstore.Call) memstore.Fault {
			if len(c.Ops) > 0 {
				return memstore.Fault{Err: coord.ErrUnavailable}
			}
			return memstore.Fault{}
		})
		b.wantCreations(createRequest(0, newTopic("failed", 8, 1)), cluster.UnknownServerError)
		b.store.SetHook(nil)

		b.wantCreations(createRequest(1000, newTopic("a", 1, 1)), cluster.None)
		b.do(3, partitionsRequest(1000, morePartitions("a", 8)))
		synctest.Wait()
		same(t, []string{"a within 8", "a within 8"}, trash.gaveWayTo)
	})
}

func TestARequestReadsTheTrashOnce(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		req := createRequest(1000)
		for i := range 100 {
			req.Topics = append(req.Topics, newTopic(fmt.Sprint("t", i), -1, -1, withConfig("trash.restore", ptr("latest"))))
		}
		before := b.calls.Load()
		if b.do(7, req); b.calls.Load()-before > 10 {
			t.Errorf("took %d store calls", b.calls.Load()-before)
		}
	})
}

func TestASwapWithAnIllegalNameIsRefused(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		swap := newTopic("a/b", -1, -1, withConfig("trash.restore", ptr("latest")), withConfig("trash.restore.swap", ptr("true")))
		b.wantCreations(validating(createRequest(1000, swap)), cluster.InvalidTopicException)
	})
}
