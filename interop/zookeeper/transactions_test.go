//go:build interop

package zookeeper

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/shard"
	core "klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
)

// TestTransactionsBesideKafka copies records in transactions with Kafka's own TransactionalMessageCopier, with offsets.
// Either kind of broker coordinates the transactions, and both lead partitions and coordinate groups. klamm is killed
// meanwhile. Every record must arrive once, and those of aborted transactions must stay invisible.
func TestTransactionsBesideKafka(t *testing.T) {
	t.Parallel()
	for _, p := range peers {
		for i, by := range []kind{p.release, klamm} {
			t.Run(p.String()+" coordinated by "+string(by), func(t *testing.T) {
				transactionsBeside(t, p, int32(i))
			})
		}
	}
}

const copied = 2000 // records of each input partition

// transactionsBeside runs the test with broker 0 of Kafka and broker 1 of klamm.
func transactionsBeside(t *testing.T, p peer, coordinator int32) {
	c := newClusterOf(t, setup{
		properties: "inter.broker.protocol.version=" + p.protocol + "\ntransaction.state.log.min.isr=1\ntransaction.state.log.num.partitions=1\nauto.create.topics.enable=false",
		zooKeeper:  p.release, offsetsReplicas: 2, brokers: []kind{p.release, klamm},
	})
	c.start(0, 1)
	c.createPlaced(core.TransactionStateTopic, map[string]string{"cleanup.policy": "compact"}, []int32{coordinator, 1 - coordinator})
	c.createPlaced(core.GroupOffsetsTopic, map[string]string{"cleanup.policy": "compact"}, []int32{0, 1}, []int32{1, 0}, []int32{1, 0})
	c.createPlaced("in", nil, []int32{0, 1}, []int32{1, 0})
	c.createPlaced("out", nil, []int32{0, 1}, []int32{1, 0}, []int32{0, 1}, []int32{1, 0})
	c.fill("in", 2, copied)
	c.step("input written")
	if coordinator == 1 {
		c.createAgainInATransaction()
		if p.protocol >= "2.8" {
			c.commitWithoutZooKeeper()
		}
	}

	var copiers []*testcluster.Node
	for partition := range 2 {
		copiers = append(copiers, c.copy("in", partition, "out", c.groupLedBy(int32(partition))))
	}
	testcluster.Await(c, "transactions are written", func() (bool, string) {
		ends, err := c.admin.ListEndOffsets(c.Context(), "out")
		o, _ := ends.Lookup("out", 0)
		return err == nil && o.Offset > 50, fmt.Sprint(o, err)
	})
	c.kill(1)
	c.start(1)
	c.step("klamm killed between transactions, and back")
	for _, copier := range copiers {
		if code := copier.AwaitExit(); code != 0 {
			c.Fatalf("%s has ended with code %d", copier.Name, code)
		}
	}
	c.step("copied")
	c.wantCopied("out", 2*copied)
	c.step("read back")
}

// createPlaced creates a topic with these replicas for its partitions. The first replica of each leads.
func (c *cluster) createPlaced(name string, configs map[string]string, partitions ...[]int32) {
	c.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, -1, -1
	for i, replicas := range partitions {
		a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		a.Partition, a.Replicas = int32(i), replicas
		t.ReplicaAssignment = append(t.ReplicaAssignment, a)
	}
	for k, v := range configs {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: k, Value: &v})
	}
	req.Topics, req.TimeoutMillis = []kmsg.CreateTopicsRequestTopic{t}, 30_000
	resp, err := req.RequestWith(c.Context(), c.client)
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		c.Fatalf("create %s: %v, %+v", name, err, resp)
	}
}

// fill writes n numbered records to each of the partitions.
func (c *cluster) fill(topic string, partitions, n int) {
	c.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	if err != nil {
		c.Fatal(err)
	}
	defer client.Close()
	var records []*kgo.Record
	for i := range partitions * n {
		records = append(records, &kgo.Record{Partition: int32(i % partitions), Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)})
	}
	if err := client.ProduceSync(c.Context(), records...).FirstErr(); err != nil {
		c.Fatal(err)
	}
}

// groupLedBy returns a group that a broker coordinates, by its partition of __consumer_offsets.
func (c *cluster) groupLedBy(partition int32) string {
	for i := 0; ; i++ {
		if id := fmt.Sprint("copier", i); shard.PartitionOf(id, 3) == partition {
			return id
		}
	}
}

// copy starts the tool, which aborts some transactions.
func (c *cluster) copy(from string, partition int, to, group string) *testcluster.Node {
	c.Helper()
	n := testcluster.NewNode(c.T, "the copier of "+group)
	n.ExecJava(testcluster.Jars(c.T, kafka), "-Xmx128M", "org.apache.kafka.tools.TransactionalMessageCopier", "--broker-list", strings.Join(c.seeds(), ","),
		"--input-topic", from, "--input-partition", fmt.Sprint(partition), "--output-topic", to, "--consumer-group", group, "--transactional-id", "tx-"+group,
		"--transaction-size", "50", "--enable-random-aborts", "--use-group-metadata")
	return n
}

// wantCopied reads a topic with read_committed up to its end. It must have n records, each once, and no transaction may
// block the reader.
func (c *cluster) wantCopied(topic string, n int) {
	c.Helper()
	testcluster.Await(c, "no transaction is open", func() (bool, string) {
		all, err1 := c.admin.ListEndOffsets(c.Context(), topic)
		stable, err2 := c.admin.ListCommittedOffsets(c.Context(), topic)
		if err1 != nil || err2 != nil {
			return false, fmt.Sprint(err1, err2)
		}
		held := ""
		all.Each(func(o kadm.ListedOffset) {
			if s, ok := stable.Lookup(o.Topic, o.Partition); !ok || s.Err != nil || o.Err != nil || s.Offset != o.Offset {
				held += fmt.Sprintf("%s-%d readers get %+v of %+v; ", o.Topic, o.Partition, s, o)
			}
		})
		return held == "", held
	})
	seen := make([]int, n)
	committed := c.readAll(topic, kgo.ReadCommitted(), func(r *kgo.Record) {
		var i int
		if err := json.Unmarshal(r.Value, &i); err != nil {
			c.Fatal(err)
		}
		seen[i]++
	})
	for i, times := range seen {
		if times != 1 {
			c.Errorf("record %d arrived %d times", i, times)
		}
	}
	if all := c.readAll(topic, kgo.ReadUncommitted(), func(*kgo.Record) {}); all <= committed {
		c.Errorf("%d records with those of aborted transactions, %d without: nothing was aborted", all, committed)
	}
}

// readAll reads a topic up to its end, and returns the number of records.
func (c *cluster) readAll(topic string, isolation kgo.IsolationLevel, each func(*kgo.Record)) (n int) {
	c.Helper()
	ends, err := c.admin.ListEndOffsets(c.Context(), topic)
	if err != nil {
		c.Fatal(err)
	}
	left := 0
	ends.Each(func(o kadm.ListedOffset) { left += min(int(o.Offset), 1) })
	client, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords()) // the last record of a partition is a marker
	if err != nil {
		c.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	for left > 0 {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			c.Fatalf("%d records of %s read in a minute, %d partitions are not at their end: %v", n, topic, left, fetches.Errors())
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if end, _ := ends.Lookup(topic, r.Partition); r.Offset == end.Offset-1 {
				left--
			}
			if !r.Attrs.IsControl() {
				n++
				each(r)
			}
		})
	}
	return n
}
