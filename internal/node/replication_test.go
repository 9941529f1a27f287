package node_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testbroker"
)

// plainCluster has brokers without any setting about replication, except those in Settings.
type plainCluster struct{ *testbroker.Cluster }

func newPlainCluster(t *testing.T, ids ...int32) plainCluster {
	c := plainCluster{testbroker.NewCluster(t)}
	c.start(ids...)
	return c
}

func (c plainCluster) start(ids ...int32) {
	for _, id := range ids {
		cfg, _, err := config.FromProperties(testbroker.Settings(map[string]string{
			"broker.id": fmt.Sprint(id), "listeners": "PLAINTEXT://127.0.0.1:0", "web.listen": "127.0.0.1:0",
			"log.dirs": filepath.Join(c.Home(id), "data"), "replica.fetch.backoff.ms": "20",
			"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "1",
		}, c.Settings))
		c.Check(err)
		c.Brokers[id] = testbroker.StartOn(c.T, cfg, c.Engine.Client())
	}
	c.Start()
}

// awaitFactor waits until each partition of the topics has n replicas, all in sync.
func (c plainCluster) awaitFactor(n int, names ...string) {
	c.Helper()
	adm := c.Admin()
	c.Await(fmt.Sprint(names, " have ", n, " replicas"), func() bool {
		topics, err := adm.ListTopicsWithInternal(c.Context(), names...)
		all := err == nil && topics.Error() == nil
		topics.EachPartition(func(p kadm.PartitionDetail) { all = all && len(p.Replicas) == n && len(p.ISR) == n })
		return all
	})
}

func (c plainCluster) wantMinISR(topic, want string) {
	c.Helper()
	c.ToolPrints("configs --describe --all --topic "+topic, " min.insync.replicas="+want+" ")
}

// write sends one record with acks=all to partition 0 on broker 1, and returns the error of the response.
func (c plainCluster) write(topic string) error {
	batch := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1})
	batch.Append(1, nil, []byte("order"))
	records, err := batch.Build()
	c.Check(err)
	topics, err := c.Admin().ListTopics(c.Context(), topic)
	c.Check(err)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 30_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: topics[topic].ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}
	resp, err := req.RequestWith(c.Context(), c.First().Client(c).SeedBrokers()[0])
	c.Check(err)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (c plainCluster) awaitWrite(topic string, want error) {
	c.Helper()
	c.Await(fmt.Sprintf("a write to %s ends with %v", topic, want), func() bool { return errors.Is(c.write(topic), want) })
}

// useCoordinators makes the brokers create the topics of offsets and transactions.
func (c plainCluster) useCoordinators() {
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 2, -1)
	c.Check(c.Admin().CommitAllOffsets(c.Context(), "billing", offsets))
	_, _, err := c.First().Client(c, kgo.TransactionalID("payer")).ProducerID(c.Context())
	c.Check(err)
}

var coordinatorTopics = []string{cluster.GroupOffsetsTopic, cluster.TransactionStateTopic}

func TestEachWayToCreateATopicReplicatesIt(t *testing.T) {
	c := newPlainCluster(t, 1, 2, 3, 4)
	c.Stop(3, 4) // they still count
	c.ToolPrints("topics --create --topic orders", "Created")
	c.First().Command(t, "", "topic create payments", 0)
	c.Check(c.First().Client(t, kgo.AllowAutoTopicCreation()).ProduceSync(t.Context(), &kgo.Record{Topic: "clicks"}).FirstErr())
	c.useCoordinators()
	c.ToolPrints("configs --describe --all --broker 1", " default.replication.factor=3 ")
	c.start(3, 4)
	all := append([]string{"orders", "payments", "clicks"}, coordinatorTopics...)
	c.awaitFactor(3, all...)
	for _, topic := range all {
		c.wantMinISR(topic, "2")
	}
}

func TestThreeReplicasAcknowledgeNothingThatOnlyOneHas(t *testing.T) {
	c := newPlainCluster(t, 1, 2, 3)
	c.Create("three", []int32{1, 2, 3})
	c.Create("two", []int32{1, 2})
	c.Create("lowered", []int32{1, 2, 3})
	c.ToolPrints("configs --alter --topic lowered --add-config min.insync.replicas=1", "Completed")
	c.wantMinISR("two", "1")
	c.Stop(3)
	c.awaitWrite("three", nil)
	c.Stop(2)
	c.awaitWrite("three", kerr.NotEnoughReplicas)
	c.awaitWrite("two", nil)
	c.awaitWrite("lowered", nil)
	c.ToolPrints("topics --describe --under-min-isr-partitions", "Topic: three")
	c.ToolPrints("configs --alter --entity-type brokers --entity-default --add-config min.insync.replicas=1", "Completed")
	c.awaitWrite("three", nil)
}

func TestAPartitionTakesWritesWhileItGetsItsThirdReplica(t *testing.T) {
	c := newPlainCluster(t, 1, 2, 3)
	c.Create("orders", []int32{1})
	c.Stop(2, 3)
	moved, err := c.Admin().AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"orders": {0: {1, 2, 3}}})
	c.Check(errors.Join(err, moved.Error()))
	c.First().AwaitOutput(t, "partition list orders", "1,2,3")
	c.Check(c.write("orders"))
	c.wantMinISR("orders", "1")
	c.start(2, 3)
	c.awaitFactor(3, "orders")
	c.First().AwaitOutput(t, "kafka-configs --describe --all --topic orders", " min.insync.replicas=2 ")
}

func TestAClusterThatGrowsAndShrinksKeepsItsOffsets(t *testing.T) {
	c := newPlainCluster(t)
	c.Settings = map[string]string{config.TransactionMinISRKey: "1"} // as in the files of earlier releases
	c.start(1)
	c.ToolPrints("topics --create --topic orders", "Created")
	c.Produce("orders", 0)
	c.useCoordinators()
	c.awaitFactor(1, append(coordinatorTopics, "orders")...)
	c.Stop(1)
	c.Settings = nil
	c.start(1, 2, 3)
	c.awaitFactor(3, coordinatorTopics...)
	c.First().AwaitOutput(t, "kafka-configs --describe --all --topic __transaction_state", " min.insync.replicas=2 ")
	c.AwaitFinding("topics-at-risk", true)
	c.First().Command(t, "", "cluster balance --replication-factor 3 --wait --yes", 0)
	c.awaitFactor(3, "orders")
	c.AwaitFinding("topics-at-risk", false)

	if _, out := c.First().Command(t, "", "broker decommission 3 --yes", 1); !slices.Contains(strings.Fields(out), "--fewer-replicas") {
		t.Errorf("the refusal has no next step: %s", out)
	}
	c.First().Command(t, "", "broker decommission 3 --fewer-replicas --wait --yes", 0)
	c.awaitFactor(2, append(coordinatorTopics, "orders")...)
	c.ToolPrints("topics --create --topic payments", "Created")
	c.awaitFactor(2, "payments")
	c.ToolPrints("consumer-groups --describe --group billing", "orders")
}

func TestAnExplicitFactorCounts(t *testing.T) {
	c := newPlainCluster(t)
	c.Settings = map[string]string{config.DefaultFactorKey: "1", config.OffsetsFactorKey: "1"}
	c.start(1)
	c.Create("orders", []int32{1})
	c.useCoordinators()
	c.start(2, 3)
	c.awaitFactor(3, cluster.TransactionStateTopic) // it is planned after the offsets
	c.ToolPrints("topics --create --topic payments", "Created")
	c.awaitFactor(1, cluster.GroupOffsetsTopic, "payments")
}

func TestANewClusterCreatesNoTopicWithFewerReplicasThanItWillHave(t *testing.T) {
	c := newPlainCluster(t)
	c.Settings = map[string]string{"etcd.cluster": "1@127.0.0.1:1,2@127.0.0.1:2,3@127.0.0.1:3"}
	c.start(1, 2)
	c.ToolPrints("topics --create --topic orders", "These brokers of etcd.cluster have never started: 3.")
	c.start(3)
	c.ToolPrints("topics --create --topic orders", "Created")
	c.awaitFactor(3, "orders")
}

func TestAnUpgradeRaisesTheMinimumOnceTheISRIsFull(t *testing.T) {
	c := newPlainCluster(t)
	c.Settings = map[string]string{config.MinISRKey: "1"} // the default of release 0.6.0
	c.start(1, 2, 3)
	c.Create("orders", []int32{1, 2, 3})
	c.Stop(2, 3)
	c.awaitWrite("orders", nil)
	c.Stop(1)
	store := c.Engine.Client()
	known, err := coord.ReadKlammBroker(t.Context(), store, 1)
	c.Check(err)
	known.Supports = 7
	_, err = store.Multi(t.Context(), coord.Set(coord.KlammBrokerPath(1), coord.EncodeKlammBroker(known), coord.AnyVersion))
	c.Check(err)

	c.Settings = nil
	c.start(1)
	c.awaitWrite("orders", nil)
	c.start(2, 3)
	c.awaitFactor(3, "orders")
	c.Stop(2, 3)
	c.awaitWrite("orders", kerr.NotEnoughReplicas)
}

func TestBesideKafkaTheDefaultsOfReplicationAreKafkas(t *testing.T) {
	c := newPlainCluster(t)
	c.Settings = map[string]string{"zookeeper.connect": "127.0.0.1:1"}
	c.start(1, 3, 4)
	c.Create("orders", []int32{1, 3, 4})
	c.wantMinISR("orders", "2")
	c.Stop(3, 4)
	c.First().AddKafka(t, c.Engine.Client())
	c.First().AwaitOutput(t, "kafka-configs --describe --all --topic orders", " min.insync.replicas=1 ")
	c.awaitWrite("orders", nil)
	created, err := c.Admin().ValidateCreateTopics(t.Context(), -1, -1, nil, "payments")
	if c.Check(err); created["payments"].ReplicationFactor != 1 {
		t.Errorf("%+v", created)
	}
}
