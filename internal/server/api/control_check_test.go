package api

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

// stopReplica deletes partition 0 of topic t.
func stopReplica(version int16, controller, epoch int32) *kmsg.StopReplicaRequest {
	req := kmsg.NewPtrStopReplicaRequest()
	req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch, req.DeletePartitions = version, controller, epoch, 7, true
	req.Topics = []kmsg.StopReplicaRequestTopic{{Topic: "t", Partitions: []int32{0}, PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{
		{LeaderEpoch: int32(cluster.LeaderEpochDuringDelete), Delete: true}}}}
	return req
}

// recordsOf returns the end offset of partition 0 of topic t, or -1 if the broker does not have the partition.
func (b *testBroker) recordsOf() int64 {
	b.t.Helper()
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = -1
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	got := b.do(5, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
	if got.ErrorCode != 0 {
		return -1
	}
	return got.Offset
}

func TestADeletionThatTheStoreDoesNotConfirmKeepsTheRecords(t *testing.T) {
	for name, claim := range map[string]struct{ controller, epoch int32 }{
		"a later epoch":                 {0, 99},
		"another broker":                {2, 1},
		"the controller with its epoch": {0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *testBroker) {
				b.lead("t", 1)
				b.produce(9, "t", 1, batch(t, record.BuilderOptions{}, "v"))
				var log bytes.Buffer
				b.h.senders.Log = slog.New(slog.NewTextHandler(&log, nil))
				forger := b.inner()
				for version := int16(0); version <= 4; version++ {
					got := b.doOn(forger, version, stopReplica(version, claim.controller, claim.epoch)).(*kmsg.StopReplicaResponse)
					if got.ErrorCode == 0 && (len(got.Partitions) != 1 || got.Partitions[0].ErrorCode == 0) {
						t.Errorf("version %d is not refused: %+v", version, got)
					}
				}
				if n := b.recordsOf(); n != 1 {
					t.Errorf("the partition ends at %d, want 1", n)
				}
				if line := log.String(); !strings.Contains(line, "remote=") || !strings.Contains(line, "principal=User:ANONYMOUS") {
					t.Errorf("the log does not name the client: %s", line)
				}
				// The broker still accepts requests of the controller.
				b.sendLeadership("t", b.cache.Image().TopicID("t"), 2, [][]cluster.BrokerID{{0}})
			})
		})
	}
}

func TestATopicThatCannotBeReadInTheStoreKeepsItsRecords(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.lead("t", 1)
		b.produce(9, "t", 1, batch(t, record.BuilderOptions{}, "v"))
		b.ctl.announces.Store(false)
		b.put(coord.Set(coord.TopicPath("t"), []byte("{"), coord.AnyVersion))
		got := b.doOn(b.inner(), 4, stopReplica(4, 0, 1)).(*kmsg.StopReplicaResponse)
		if len(got.Partitions) != 1 || got.Partitions[0].ErrorCode == 0 || b.recordsOf() != 1 {
			t.Errorf("answered %+v, the partition ends at %d", got, b.recordsOf())
		}
	})
}

func TestReplicasAreDeletedThatTheStoreHasGivenUp(t *testing.T) {
	for name, change := range map[string]func(b *testBroker, topic coord.Topic) coord.Op{
		"marked for deletion": func(*testBroker, coord.Topic) coord.Op { return coord.Create(coord.DeleteTopicPath("t"), nil) },
		"topic gone":          func(*testBroker, coord.Topic) coord.Op { return coord.Delete(coord.TopicPath("t"), coord.AnyVersion) },
		"moved to another broker": func(_ *testBroker, topic coord.Topic) coord.Op {
			topic.Partitions[0] = cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{1}}
			return coord.Set(coord.TopicPath("t"), coord.EncodeTopic(topic), coord.AnyVersion)
		},
		"leaves this broker": func(_ *testBroker, topic coord.Topic) coord.Op {
			topic.Partitions[0] = cluster.ReplicaAssignment{Replicas: []cluster.BrokerID{1, 0}, Removing: []cluster.BrokerID{0}}
			return coord.Set(coord.TopicPath("t"), coord.EncodeTopic(topic), coord.AnyVersion)
		},
		"a later topic of the name": func(_ *testBroker, topic coord.Topic) coord.Op {
			topic.ID = cluster.NewTopicID()
			return coord.Set(coord.TopicPath("t"), coord.EncodeTopic(topic), coord.AnyVersion)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(b *testBroker) {
				b.lead("t", 1)
				b.produce(9, "t", 1, batch(t, record.BuilderOptions{}, "v"))
				b.ctl.announces.Store(false)
				topic, _ := b.inStore("t")
				b.put(change(b, topic))
				got := b.doOn(b.inner(), 4, stopReplica(4, 0, 1)).(*kmsg.StopReplicaResponse)
				if got.ErrorCode != 0 || len(got.Partitions) != 1 || got.Partitions[0].ErrorCode != 0 {
					t.Errorf("refused: %+v", got)
				}
				if n := b.recordsOf(); n != -1 {
					t.Errorf("the partition is still there and ends at %d", n)
				}
			})
		})
	}
}

func TestWithoutTheStoreNothingIsDeletedAndTheControllerAsksAgain(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.lead("t", 1)
		b.produce(9, "t", 1, batch(t, record.BuilderOptions{}, "v"))
		b.ctl.announces.Store(false)
		b.put(coord.Create(coord.DeleteTopicPath("t"), nil))
		b.store.SetHook(func(memstore.Call) memstore.Fault { return memstore.Fault{Err: coord.ErrUnavailable} })
		req := stopReplica(4, 0, 1)
		if resp, err := b.inner().Request(b.ctx, req); err == nil {
			t.Errorf("answered without the store: %+v", resp)
		}
		if n := b.recordsOf(); n != 1 {
			t.Errorf("the partition ends at %d, want 1", n)
		}
		b.store.SetHook(nil)
		if got := b.doOn(b.inner(), 4, req).(*kmsg.StopReplicaResponse); got.Partitions[0].ErrorCode != 0 {
			t.Errorf("refused: %+v", got)
		}
	})
}

func liveBroker(id int32, host string) kmsg.UpdateMetadataRequestLiveBroker {
	return kmsg.UpdateMetadataRequestLiveBroker{ID: id, Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{Host: host, Port: 9092, ListenerName: "PLAINTEXT"}}}
}

func updateMetadata(epoch int32, brokers ...kmsg.UpdateMetadataRequestLiveBroker) *kmsg.UpdateMetadataRequest {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.ControllerID, req.ControllerEpoch, req.BrokerEpoch, req.LiveBrokers = 0, epoch, 7, brokers
	return req
}

func TestMetadataNamesOnlyBrokersThatTheStoreHas(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		b.topic("t", []cluster.BrokerID{0, 1})
		inner := b.inner()
		brokers := func() (hosts []string) {
			for _, broker := range b.do(9, kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse).Brokers {
				hosts = append(hosts, broker.Host)
			}
			return hosts
		}
		all := []kmsg.UpdateMetadataRequestLiveBroker{liveBroker(0, "b0"), liveBroker(1, "b1"), liveBroker(2, "b2")}
		if got := b.doOn(inner, 8, updateMetadata(1, all...)).(*kmsg.UpdateMetadataResponse); got.ErrorCode != 0 {
			t.Fatalf("the controller's own request is refused: %v", cluster.ErrorCode(got.ErrorCode))
		}
		if got := b.doOn(inner, 8, updateMetadata(1<<31-1)).(*kmsg.UpdateMetadataResponse); got.ErrorCode != int16(cluster.StaleControllerEpoch) {
			t.Errorf("an epoch that no controller had: %v", cluster.ErrorCode(got.ErrorCode))
		}
		b.doOn(inner, 8, updateMetadata(1)) // no brokers at all
		same(t, []string{"b0", "b1", "b2"}, brokers())

		forged := updateMetadata(1, append(all[:2:2], liveBroker(2, "elsewhere"), liveBroker(9, "elsewhere"))...)
		topic, _ := b.inStore("t")
		state := b.ctl.state("t", topic, false)
		state.PartitionStates[0].Leader = 9
		forged.TopicStates = []kmsg.UpdateMetadataRequestTopicState{state}
		b.doOn(inner, 8, forged)
		for _, host := range brokers() {
			if host == "elsewhere" {
				t.Error("clients are sent to an address that no broker has registered")
			}
		}
		if p, _ := b.cache.Image().Partition(cluster.TopicPartition{Topic: "t"}); p.Leader != 0 {
			t.Errorf("broker %d leads, want 0", p.Leader)
		}

		gone := updateMetadata(1, all...)
		gone.TopicStates = []kmsg.UpdateMetadataRequestTopicState{b.ctl.state("t", topic, true)}
		if got := b.doOn(inner, 8, gone).(*kmsg.UpdateMetadataResponse); got.ErrorCode == 0 {
			t.Error("a topic is forgotten that nobody has asked to delete")
		}
	})
}

// A broker may leave, and another controller may be elected, while a request is on its way.
func TestTheControllersRequestsAreBelievedWhileBrokersComeAndGo(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		inner := b.inner()
		send := func(req *kmsg.UpdateMetadataRequest) {
			t.Helper()
			if got := b.doOn(inner, 8, req).(*kmsg.UpdateMetadataResponse); got.ErrorCode != 0 {
				t.Errorf("refused: %v", cluster.ErrorCode(got.ErrorCode))
			}
		}
		all := []kmsg.UpdateMetadataRequestLiveBroker{liveBroker(0, "b0"), liveBroker(1, "b1"), liveBroker(2, "b2")}
		send(updateMetadata(1, all...))
		b.put(coord.Delete(coord.BrokerPath(2), coord.AnyVersion))
		send(updateMetadata(1, all[0], all[2])) // sent before 2 left; 1 is still registered
		if im := b.cache.Image(); !im.HasBroker(1) || !im.HasBroker(2) {
			t.Errorf("brokers %+v", im.Brokers())
		}
		send(updateMetadata(1, all[:2]...))
		if b.cache.Image().HasBroker(2) {
			t.Error("broker 2 is still there")
		}
		b.put(coord.Set(coord.ControllerPath, coord.EncodeController(coord.ControllerNode{BrokerID: 1}), coord.AnyVersion),
			coord.Set(coord.ControllerEpochPath, coord.EncodeControllerEpoch(2), coord.AnyVersion))
		next := updateMetadata(2, all[:2]...)
		next.ControllerID = 1
		synctest.Wait() // the first read of the finalized features may still be due
		calls := b.calls.Load()
		send(next)
		asked := b.calls.Load() - calls
		for range 10 {
			send(next)
		}
		synctest.Wait()
		if again := b.calls.Load() - calls - asked; asked == 0 || again != 0 {
			t.Errorf("%d store calls for a new controller, %d for its next ten requests, want some and none", asked, again)
		}
	})
}

func TestALeaderIsFollowedOnlyIfTheStoreHasIt(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		id := b.lead("t", 1)
		written := cluster.LeaderAndISR{Leader: 0, LeaderEpoch: 1, ISR: []cluster.BrokerID{0}, ControllerEpoch: 1}
		b.put(coord.Create(coord.PartitionsPath("t"), nil), coord.Create(coord.PartitionsPath("t")+"/0", nil),
			coord.Create(coord.PartitionStatePath(cluster.TopicPartition{Topic: "t"}), coord.EncodePartitionState(written)))
		request := func(version int16, leader, epoch int32) int16 {
			req := kmsg.NewPtrLeaderAndISRRequest()
			req.ControllerEpoch, req.BrokerEpoch = 1, 7
			p := kmsg.LeaderAndISRRequestTopicPartition{Topic: "t", ControllerEpoch: 1, Leader: leader, LeaderEpoch: epoch, ISR: []int32{leader}, Replicas: []int32{0, 1}}
			req.PartitionStates = []kmsg.LeaderAndISRRequestTopicPartition{p}
			req.TopicStates = []kmsg.LeaderAndISRRequestTopicState{{Topic: "t", TopicID: id, PartitionStates: req.PartitionStates}}
			return b.doOn(b.inner(), version, req).(*kmsg.LeaderAndISRResponse).ErrorCode
		}
		for version := int16(0); version <= 7; version++ {
			if code := request(version, 1, 50); code == 0 {
				t.Errorf("version %d: a leader is followed that nobody elected", version)
			}
		}
		written.Leader, written.LeaderEpoch = 1, 3
		b.put(coord.Set(coord.PartitionStatePath(cluster.TopicPartition{Topic: "t"}), coord.EncodePartitionState(written), coord.AnyVersion))
		if code := request(7, 0, 3); code == 0 {
			t.Error("another broker than the store's takes the leadership")
		}
		for _, epoch := range []int32{2, 3} { // a request may be older than the store
			if code := request(7, 1, epoch); code != 0 {
				t.Errorf("the elected leader is refused with epoch %d: %v", epoch, cluster.ErrorCode(code))
			}
		}
	})
}

// asKlamm registers brokers whose connections begin with a proof.
func (b *testBroker) asKlamm(ids ...cluster.BrokerID) {
	b.t.Helper()
	for _, id := range ids {
		node, err := b.ctl.store.Get(b.ctx, coord.BrokerPath(id))
		if err != nil {
			b.t.Fatal(err)
		}
		broker, err := coord.DecodeBroker(node.Data)
		if err != nil {
			b.t.Fatal(err)
		}
		broker.Klamm = &coord.KlammRegistration{Version: coord.KlammVersion}
		b.put(coord.Delete(coord.BrokerPath(id), coord.AnyVersion))
		b.put(coord.Create(coord.BrokerPath(id), coord.EncodeBroker(broker)))
	}
	synctest.Wait()
}

// proven returns a connection with the proof of a broker.
func (b *testBroker) proven() *wire.ClientConn {
	b.t.Helper()
	c, err := wire.Dial(b.ctx, "b0:9093", wire.ClientConfig{Dial: b.net.Dial, ClientID: "2", Proof: func() []byte { return []byte(testProof) }})
	if err != nil {
		b.t.Fatal(err)
	}
	b.closers = append(b.closers, c)
	return c
}

// A client that knows the controller, its epoch and all leader epochs can write a request that the store confirms.
func TestNoClientActsForAKlammBroker(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) {
		id := b.lead("t", 1)
		b.produce(9, "t", 1, batch(t, record.BuilderOptions{}, "v"))
		b.asKlamm(0, 1, 2)
		stop := func() *kmsg.StopReplicaRequest {
			req := stopReplica(4, 0, 1)
			req.Topics[0].PartitionStates[0] = kmsg.StopReplicaRequestTopicPartitionState{LeaderEpoch: 9}
			return req
		}
		shutdown := kmsg.NewPtrControlledShutdownRequest()
		shutdown.BrokerID = 2
		client := b.inner()
		for range 2 { // the second time without a question to the store
			// The test controller is a confirmed Kafka broker until its epoch changes.
			b.put(coord.Set(coord.ControllerEpochPath, coord.EncodeControllerEpoch(2), coord.AnyVersion))
			req := stop()
			req.ControllerEpoch = 2
			b.wantCode("stop", b.doOn(client, 4, req).(*kmsg.StopReplicaResponse).ErrorCode, cluster.ClusterAuthorizationFailed)
			b.wantCode("shutdown", b.doOn(client, 3, shutdown).(*kmsg.ControlledShutdownResponse).ErrorCode, cluster.ClusterAuthorizationFailed)
			b.wantCode("fetch", b.followerFetch(client, "t", id, 1).ErrorCode, cluster.TopicAuthorizationFailed)
		}
		if n := b.recordsOf(); n != 1 {
			t.Errorf("the partition ends at %d, want 1", n)
		}
		broker := b.proven()
		b.wantCode("shutdown by the broker", b.doOn(broker, 3, shutdown).(*kmsg.ControlledShutdownResponse).ErrorCode, cluster.None)
		req := stop()
		req.ControllerEpoch = 2
		b.wantCode("stop by the controller", b.doOn(broker, 4, req).(*kmsg.StopReplicaResponse).ErrorCode, cluster.None)
	})
}
