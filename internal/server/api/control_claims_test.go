package api

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// In these tests the controller runs Kafka. So it has no proof, and a client can send requests with its id and epoch.

func allBrokers() []kmsg.UpdateMetadataRequestLiveBroker {
	return []kmsg.UpdateMetadataRequestLiveBroker{liveBroker(0, "b0"), liveBroker(1, "b1"), liveBroker(2, "b2")}
}

// announcement returns the state of one partition.
func announcement(topic string, id cluster.TopicID, partition int32, leader cluster.BrokerID, epoch int32) kmsg.UpdateMetadataRequestTopicState {
	return kmsg.UpdateMetadataRequestTopicState{Topic: topic, TopicID: id, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{
		{Topic: topic, Partition: partition, Leader: int32(leader), LeaderEpoch: epoch, Replicas: []int32{0}}}}
}

func (b *testBroker) sendMetadata(version int16, states ...kmsg.UpdateMetadataRequestTopicState) {
	b.t.Helper()
	req := updateMetadata(1, allBrokers()...)
	req.TopicStates = states
	for _, s := range states {
		req.PartitionStates = append(req.PartitionStates, s.PartitionStates...)
	}
	b.doOn(b.inner(), version, req)
	synctest.Wait()
}

// storeLeader writes the state of partition 0 of topic t.
func (b *testBroker) storeLeader(leader cluster.BrokerID, epoch cluster.LeaderEpoch) {
	b.t.Helper()
	path := coord.PartitionStatePath(cluster.TopicPartition{Topic: "t"})
	if err := coord.EnsurePath(b.ctx, b.ctl.store, path, nil); err != nil {
		b.t.Fatal(err)
	}
	b.put(coord.Set(path, coord.EncodePartitionState(cluster.LeaderAndISR{Leader: leader, LeaderEpoch: epoch, ISR: []cluster.BrokerID{leader}}), coord.AnyVersion))
}

func TestAForgedTopicIDDeletesNoOffsets(t *testing.T) {
	other := cluster.NewTopicID()
	for name, states := range map[string][]kmsg.UpdateMetadataRequestTopicState{
		"another topic of the name":       {announcement("t", other, 0, 0, 1)},
		"no id, then a deletion with one": {announcement("t", cluster.TopicID{}, 0, 0, 1), announcement("t", other, 0, cluster.LeaderDuringDelete, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			inGroupBubble(t, func(b *testBroker) {
				b.commit(7, "g", "t", 5)
				b.sendMetadata(8, states...)
				if offset, code := b.committedOffset("g", false); offset != 5 {
					t.Errorf("the committed offset is %d (%v), want 5", offset, code)
				}
				if topic, _ := b.cache.Image().Topic("t"); topic.ID == other || len(topic.Partitions) != 2 {
					t.Errorf("clients see %+v", topic)
				}
			})
		})
	}
}

func TestMetadataHasOnlyPartitionsAndLeadersOfTheStore(t *testing.T) {
	for _, version := range []int16{4, 8} {
		inBubble(t, nil, func(b *testBroker) {
			id := b.lead("t", 1)
			b.ctl.announces.Store(false)
			b.storeLeader(0, 1)
			wantLeader := func(leader cluster.BrokerID, epoch cluster.LeaderEpoch) {
				t.Helper()
				if p, _ := b.cache.Image().Partition(cluster.TopicPartition{Topic: "t"}); p.Leader != leader || p.LeaderEpoch != epoch {
					t.Errorf("version %d: broker %d leads with epoch %d, want %d with %d", version, p.Leader, p.LeaderEpoch, leader, epoch)
				}
			}
			b.sendMetadata(version, announcement("invented", id, 0, 0, 0), announcement("../t", id, 0, 0, 0), announcement("t", id, 1, 0, 0))
			same(t, 1, b.cache.Image().PartitionCount())
			for _, epoch := range []int32{0, 1, 99} {
				b.sendMetadata(version, announcement("t", id, 0, cluster.NoBroker, epoch))
				wantLeader(0, 1)
			}

			b.storeLeader(2, 3)
			b.sendMetadata(version, announcement("t", id, 0, 1, 2)) // a request may be older than the store
			wantLeader(1, 2)
			b.sendMetadata(version, announcement("invented", id, 0, 0, 0), announcement("t", id, 0, 2, 3))
			wantLeader(2, 3)

			// The broker has missed a deletion, so the epochs begin again.
			topic, _ := b.inStore("t")
			topic.ID = cluster.NewTopicID()
			b.put(coord.Set(coord.TopicPath("t"), coord.EncodeTopic(topic), coord.AnyVersion))
			b.storeLeader(1, 0)
			b.sendMetadata(version, announcement("t", topic.ID, 0, 1, 0))
			wantLeader(1, 0)
		})
	}
}

func TestForgedAddressesHideNoBroker(t *testing.T) {
	renamed, secured := liveBroker(1, "b1"), liveBroker(1, "b1")
	renamed.Endpoints[0].ListenerName, secured.Endpoints[0].SecurityProtocol = "OTHER", 1
	for name, forged := range map[string]struct {
		version int16
		brokers []kmsg.UpdateMetadataRequestLiveBroker
	}{
		"another host":     {8, []kmsg.UpdateMetadataRequestLiveBroker{liveBroker(1, "elsewhere")}},
		"another listener": {8, []kmsg.UpdateMetadataRequestLiveBroker{renamed}},
		"another protocol": {8, []kmsg.UpdateMetadataRequestLiveBroker{secured}},
		"no listener":      {8, []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}}},
		"repeated":         {8, append(allBrokers(), allBrokers()...)},
		"an old version":   {0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *testBroker) {
				b.sendMetadata(8)
				before := b.cache.Image().Brokers()
				b.doOn(b.inner(), forged.version, updateMetadata(1, forged.brokers...))
				same(t, before, b.cache.Image().Brokers())
			})
		})
	}
}

func leadership(topic string, id cluster.TopicID, partition, leader, epoch int32) *kmsg.LeaderAndISRRequest {
	req := kmsg.NewPtrLeaderAndISRRequest()
	req.ControllerEpoch, req.BrokerEpoch = 1, 7
	req.PartitionStates = []kmsg.LeaderAndISRRequestTopicPartition{
		{Topic: topic, Partition: partition, ControllerEpoch: 1, Leader: leader, LeaderEpoch: epoch, ISR: []int32{leader}, Replicas: []int32{0, 1}, IsNew: true}}
	req.TopicStates = []kmsg.LeaderAndISRRequestTopicState{{Topic: topic, TopicID: id, PartitionStates: req.PartitionStates}}
	return req
}

func TestOnlyAssignedReplicasAreCreated(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		id := b.topic("t", []cluster.BrokerID{0}, []cluster.BrokerID{1})
		b.storeLeader(0, 1)
		creates := func(version int16, req *kmsg.LeaderAndISRRequest) bool {
			b.doOn(b.inner(), version, req)
			p := req.PartitionStates[0]
			_, state := b.h.d.Replicas.Partition(cluster.TopicPartition{Topic: p.Topic, Partition: p.Partition})
			return state != replica.HostedNone
		}
		for name, req := range map[string]*kmsg.LeaderAndISRRequest{
			"an unknown topic":            leadership("invented", id, 0, 0, 0),
			"a path":                      leadership("../t", id, 0, 0, 0),
			"an unknown partition":        leadership("t", id, 2, 0, 0),
			"a replica of another broker": leadership("t", id, 1, 0, 0),
			"a later leader epoch":        leadership("t", id, 0, 0, 99),
		} {
			if creates(1, req) || creates(7, req) {
				t.Errorf("a replica is created for %s", name)
			}
		}
		same(t, false, creates(7, leadership("t", cluster.NewTopicID(), 0, 0, 1)))
		same(t, true, creates(7, leadership("t", id, 0, 0, 1)))
	})
}

// A KRaft controller may change a partition without a new leader epoch.
func TestNoClientActsAsAKRaftController(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		req := leadership("t", b.lead("t", 1), 0, 1, 1)
		req.IsKRaftController = true
		b.wantCode("forged", b.doOn(b.inner(), 7, req).(*kmsg.LeaderAndISRResponse).ErrorCode, cluster.StaleControllerEpoch)
		same(t, int64(0), b.recordsOf())
	})
}
