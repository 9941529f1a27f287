package api

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/commitlog/commitlogtest"
)

// newTestReplicas returns the broker's replica manager, with logs in memory.
func newTestReplicas(t *testing.T, ctx context.Context, b *testBroker, log *slog.Logger) *replica.Manager {
	t.Helper()
	logs, err := commitlog.Open(ctx, commitlog.Options{
		Dirs: []commitlog.DirSpec{{Path: "/data", FS: vfs.NewFault(vfs.NewMem(), b.disk.inject)}}, BrokerID: 0, ClusterID: "test-cluster", Log: log,
		LogConfig: func(topic string) *config.LogConfig { return b.config.LogConfig(topic) },
	})
	if err != nil {
		t.Fatal(err)
	}
	m, err := replica.New(replica.Options{
		Config: config.Default().WithID(0), Logs: logs, Metadata: b.cache, Log: log, Controller: b.ctl,
		BrokerEpoch: func() cluster.BrokerEpoch { return 7 }, Registered: func() bool { return true },
		Dial: func(context.Context, cluster.BrokerID) (replica.Conn, error) {
			return nil, errors.New("no other broker runs here")
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	logs.Retainer().SetKeeper(commitlogtest.NoUndo{Leads: m.Leads})
	b.background = append(b.background, m.Run, logs.Run)
	return m
}

// inner returns a connection to the inter-broker listener. It is closed at the end of the test.
func (b *testBroker) inner() *wire.ClientConn {
	b.t.Helper()
	c := b.dial("b0:9093", "0")
	b.closers = append(b.closers, c)
	return c
}

// lead creates a topic and makes this broker the leader of all its partitions, with a LeaderAndIsr request.
func (b *testBroker) lead(name string, partitions int) cluster.TopicID {
	b.t.Helper()
	var lists [][]cluster.BrokerID
	for range partitions {
		lists = append(lists, []cluster.BrokerID{0})
	}
	id := b.topic(name, lists...)
	b.elect(name, id, 1, lists)
	return id
}

// elect tells this broker the leader epoch of a topic's partitions, as a replica and in its metadata.
func (b *testBroker) elect(name string, id cluster.TopicID, leaderEpoch int32, lists [][]cluster.BrokerID) {
	b.t.Helper()
	b.sendLeadership(name, id, leaderEpoch, lists)
	topic, _ := b.inStore(name)
	state := b.ctl.state(name, topic, false)
	for i := range state.PartitionStates {
		state.PartitionStates[i].LeaderEpoch = leaderEpoch
	}
	b.ctl.announce([]kmsg.UpdateMetadataRequestTopicState{state})
}

func (b *testBroker) sendLeadership(name string, id cluster.TopicID, leaderEpoch int32, lists [][]cluster.BrokerID) {
	b.t.Helper()
	if b.h.d.Authorizer != nil {
		b.grant(acl.ClusterAction, acl.Cluster, acl.ClusterName)
		defer b.revoke(acl.ClusterAction)
	}
	req := kmsg.NewPtrLeaderAndISRRequest()
	req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 0, 1, 7
	state := kmsg.LeaderAndISRRequestTopicState{Topic: name, TopicID: id}
	for p, list := range lists {
		state.PartitionStates = append(state.PartitionStates, kmsg.LeaderAndISRRequestTopicPartition{
			Partition: int32(p), ControllerEpoch: 1, Leader: int32(list[0]), LeaderEpoch: leaderEpoch, ISR: wireIDs(list), Replicas: wireIDs(list), IsNew: true})
	}
	req.TopicStates = []kmsg.LeaderAndISRRequestTopicState{state}
	resp := b.doOn(b.inner(), 7, req).(*kmsg.LeaderAndISRResponse)
	if resp.ErrorCode != 0 {
		b.t.Fatalf("LeaderAndIsr: %v", cluster.ErrorCode(resp.ErrorCode))
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				b.t.Fatalf("LeaderAndIsr of partition %d: %v", p.Partition, cluster.ErrorCode(p.ErrorCode))
			}
		}
	}
}

// All users share the encoder and the decoder of zstd, so they must not be created in the bubble of one test.
func init() {
	b := record.NewBuilder(record.BuilderOptions{Compression: record.Compression{Codec: record.Zstd}})
	b.Append(0, nil, nil)
	raw, errBuild := b.Build()
	batch, _, errParse := record.NextBatch(raw)
	if err := errors.Join(errBuild, errParse, batch.ForEach(0, func(*record.Record) error { return nil })); err != nil {
		panic(err)
	}
}

// batch returns a batch with one record for each value.
func batch(t *testing.T, o record.BuilderOptions, values ...string) []byte {
	t.Helper()
	builder := record.NewBuilder(o)
	for i, v := range values {
		builder.Append(int64(1000+i), []byte("k"), []byte(v))
	}
	out, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// produce appends to partition 0 of a topic by name and returns the partition's answer.
func (b *testBroker) produce(version int16, topic string, acks int16, records []byte) kmsg.ProduceResponseTopicPartition {
	b.t.Helper()
	return b.do(version, produceRequest(topic, acks, records)).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
}

func produceRequest(topic string, acks int16, records []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = acks, 1000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}
	return req
}

// liveTopics takes no topic for deleted, because many tests announce topics that the store does not have.
type liveTopics struct{ *lifecycle.Topics }

func (b *testBroker) storedTopics() liveTopics {
	return liveTopics{&lifecycle.Topics{Store: b.store, Known: metadata.New(slog.New(slog.DiscardHandler))}}
}

func (l liveTopics) Fates(ctx context.Context, topics map[string]cluster.TopicCommits) (cluster.TopicFates, error) {
	fates, err := l.Topics.Fates(ctx, topics)
	return cluster.TopicFates{IDs: fates.IDs}, err
}

func (liveTopics) IsGone(context.Context, string, cluster.TopicID) (bool, error) { return false, nil }
