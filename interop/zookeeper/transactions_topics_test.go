//go:build interop

package zookeeper

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	core "klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/testkit/testcluster"
)

// rawTransaction is a transaction that klamm's broker 1 coordinates, in two partitions that Kafka's broker 0 leads. It
// sends the requests itself, because client libraries react to a new topic in different ways.
type rawTransaction struct {
	*cluster
	old        *kgo.Client // with the request versions of Kafka 2.4
	topic      string      // also the transactional id
	producerID int64
	epoch      int16
}

// final repeats a request until its answer is not retriable, and returns the code.
func final[R kmsg.Response](c rawTransaction, broker int, req kmsg.Request, codeOf func(R) int16) (code core.ErrorCode) {
	c.Helper()
	testcluster.Await(c, "a final answer to "+kmsg.NameForKey(req.Key()), func() (bool, string) {
		ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
		defer cancel()
		resp, err := c.old.Broker(broker).Request(ctx, req)
		if err == nil {
			code = core.ErrorCode(codeOf(resp.(R)))
			err = kerr.ErrorForCode(int16(code))
		}
		return resp != nil && !kerr.IsRetriable(err) && code != core.ConcurrentTransactions, fmt.Sprint(err)
	})
	return code
}

func (c *cluster) beginRaw(topic string) rawTransaction {
	c.Helper()
	old, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.MaxVersions(kversion.V2_4_0()))
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(old.Close)
	x := rawTransaction{cluster: c, old: old, topic: topic}
	c.createPlaced(topic, nil, []int32{0}, []int32{0})
	init := kmsg.NewPtrInitProducerIDRequest()
	init.TransactionalID, init.TransactionTimeoutMillis = &topic, 120_000
	code := final(x, 1, init, func(r *kmsg.InitProducerIDResponse) int16 {
		x.producerID, x.epoch = r.ProducerID, r.ProducerEpoch
		return r.ErrorCode
	})
	if code == core.None {
		code = final(x, 1, &kmsg.AddPartitionsToTxnRequest{TransactionalID: topic, ProducerID: x.producerID, ProducerEpoch: x.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0, 1}}}},
			func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	}
	if code == core.None {
		code = x.produce(0)
	}
	if code != core.None {
		c.Fatalf("begin a transaction in %s: %v", topic, code)
	}
	return x
}

// produce writes the first record of a partition.
func (x rawTransaction) produce(partition int32) core.ErrorCode {
	b := record.NewBuilder(record.BuilderOptions{Idempotent: true, Transactional: true, ProducerID: x.producerID, ProducerEpoch: x.epoch})
	b.Append(time.Now().UnixMilli(), nil, []byte("v"))
	batch, err := b.Build()
	if err != nil {
		x.Fatal(err)
	}
	return final(x, 0, &kmsg.ProduceRequest{TransactionID: &x.topic, Acks: -1, TimeoutMillis: 5000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: x.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}}}},
		func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

func (x rawTransaction) commit() core.ErrorCode {
	return final(x, 1, &kmsg.EndTxnRequest{TransactionalID: x.topic, ProducerID: x.producerID, ProducerEpoch: x.epoch, Commit: true},
		func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
}

// awaitEnd waits until the second partition has records or markers, and no open transaction.
func (x rawTransaction) awaitEnd() {
	x.Helper()
	testcluster.Await(x, "the transaction ends in "+x.topic, func() (bool, string) {
		ends, _ := x.admin.ListEndOffsets(x.Context(), x.topic)
		stables, _ := x.admin.ListCommittedOffsets(x.Context(), x.topic)
		end, _ := ends.Lookup(x.topic, 1)
		stable, _ := stables.Lookup(x.topic, 1)
		return end.Offset > 0 && stable.Offset == end.Offset, fmt.Sprint(stable, end)
	})
}

// createAgainInATransaction checks that such a transaction neither commits nor stays open in the new topic.
func (c *cluster) createAgainInATransaction() {
	x := c.beginRaw("again")
	c.deleteTopic(x.topic)
	c.awaitGone(x.topic)
	c.createPlaced(x.topic, nil, []int32{0}, []int32{0})
	written := x.produce(1) // an old Kafka broker accepts it without asking the coordinator
	if code := x.commit(); code != core.InvalidProducerIDMapping {
		c.Fatalf("the commit in a topic that was created again is answered with %v", code)
	}
	x.awaitEnd()
	c.step("a transaction is aborted in a topic that was created again; its write there was answered with %v", written)
}

// commitWithoutZooKeeper commits a transaction while ZooKeeper is frozen.
func (c *cluster) commitWithoutZooKeeper() {
	x := c.beginRaw("frozen")
	zooKeeper := c.zks[0].Cmd.Process
	_ = zooKeeper.Signal(syscall.SIGSTOP)
	code := x.commit()
	_ = zooKeeper.Signal(syscall.SIGCONT)
	if code != core.None {
		c.Fatalf("the commit without ZooKeeper is answered with %v", code)
	}
	x.awaitEnd()
	c.step("a transaction is committed without ZooKeeper")
}
