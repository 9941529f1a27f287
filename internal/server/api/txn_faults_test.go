package api

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/broker/replica"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// testDisk fails reads of the files whose path contains unreadable.
type testDisk struct {
	mu         sync.Mutex
	unreadable string
}

func (d *testDisk) set(unreadable string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unreadable = unreadable
}

func (d *testDisk) inject(op vfs.Op) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if op.Kind == vfs.OpRead && d.unreadable != "" && strings.Contains(op.Name, d.unreadable) {
		return errors.New("cannot read")
	}
	return nil
}

// loseState makes this broker resign as coordinator, and elects it again.
func (b *testBroker) loseState(epoch int32) {
	b.t.Helper()
	id := b.cache.Image().TopicID(cluster.TransactionStateTopic)
	b.sendLeadership(cluster.TransactionStateTopic, id, epoch, [][]cluster.BrokerID{{1, 0}, {1, 0}})
	b.settle()
	b.sendLeadership(cluster.TransactionStateTopic, id, epoch+1, [][]cluster.BrokerID{{0}, {0}})
	b.settle()
}

// After an error Kafka uses the records that it has read so far: fenced producers own their ids again. Here the disk
// counts as failed, so another broker becomes coordinator.
func TestACoordinatorThatCannotReadItsLogRefusesRequests(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		old := b.begin("a")
		c := b.begin("b")
		same(t, []cluster.ErrorCode{0}, c.add("t", 0))
		b.disk.set(cluster.TransactionStateTopic)
		b.loseState(2)
		for range 3 {
			b.wantCode("commit", c.end(3, true).ErrorCode, cluster.CoordinatorLoadInProgress)
			b.wantCode("commit of the fenced producer", old.end(3, true).ErrorCode, cluster.CoordinatorLoadInProgress)
			b.wantCode("InitProducerId", c.init(-1, -1).ErrorCode, cluster.CoordinatorLoadInProgress)
			time.Sleep(time.Second)
		}
	})
}

func TestOnePartitionThatIsLoadedDoesNotEmptyTheListOfTransactions(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		for _, id := range []string{"a", "b"} { // one in each partition
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = pointer(id), 10_000
			b.wantCode("InitProducerId", b.do(4, req).(*kmsg.InitProducerIDResponse).ErrorCode, cluster.None)
		}
		b.disk.set(cluster.TransactionStateTopic + "-1")
		b.loseState(2)
		req := kmsg.NewPtrListTransactionsRequest()
		req.DurationFilterMillis = -1
		resp := b.do(1, req).(*kmsg.ListTransactionsResponse)
		b.wantCode("list", resp.ErrorCode, cluster.CoordinatorLoadInProgress)
		if len(resp.TransactionStates) != 1 {
			t.Errorf("transactions of the other partition: %+v", resp.TransactionStates)
		}
	})
}

// A broker may become coordinator before it knows all topics. Kafka then completes the transaction without a marker,
// and the partition's readers wait for ever.
func TestAPartitionThatTheCoordinatorDoesNotKnowGetsItsMarkerLater(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		same(t, []cluster.ErrorCode{0}, c.add("t", 0))
		b.wantCode("write", int16(c.write(9, 0)), cluster.None)
		id := b.cache.Image().TopicID("t")
		announce := func(leader int32) {
			p := kmsg.UpdateMetadataRequestTopicPartition{ControllerEpoch: 1, Leader: leader, LeaderEpoch: 1, Replicas: []int32{0}, ISR: []int32{0}}
			b.ctl.announce([]kmsg.UpdateMetadataRequestTopicState{{Topic: "t", TopicID: id, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{p}}})
		}
		announce(-2) // deleted, as far as this broker knows
		b.wantCode("commit", c.end(3, true).ErrorCode, cluster.None)
		time.Sleep(5 * time.Second)
		if d := b.describeTxn(); d.State != "PrepareCommit" {
			t.Errorf("without the partition the transaction is %s", d.State)
		}
		announce(0)
		time.Sleep(2 * time.Second)
		if d := b.describeTxn(); d.State != "CompleteCommit" || b.stable(0) != 2 {
			t.Errorf("afterwards the transaction is %s, and readers may read up to %d, want 2", d.State, b.stable(0))
		}
	})
}

func TestACommitIsVisibleWhenItIsAnswered(t *testing.T) {
	p := map[string]string{"transaction.commit.visible": "true"}
	for k, v := range txnProperties {
		p[k] = v
	}
	inBubble(t, p, func(b *testBroker) {
		b.lead(cluster.TransactionStateTopic, 2)
		b.lead("t", 2)
		b.settle()
		c := b.begin("a")
		for i := range int64(20) {
			same(t, []cluster.ErrorCode{0}, c.add("t", 0))
			b.wantCode("write", int16(c.write(9, 0)), cluster.None)
			b.wantCode("commit", c.end(3, true).ErrorCode, cluster.None)
			if got, want := b.stable(0), 2*(i+1); got != want {
				t.Errorf("after commit %d readers may read up to %d, want %d", i, got, want)
			}
		}
	})
}

// A load ends when the followers have the log. Until then it must not keep other partitions from being loaded.
func TestPartitionsWithoutFollowersDoNotStopTheLoadOfOthers(t *testing.T) {
	inBubble(t, txnProperties, func(b *testBroker) {
		const partitions = 8
		id := b.lead(cluster.TransactionStateTopic, partitions)
		healthy := int(b.transactions.PartitionFor("tx"))
		lead := func(epoch int32, ofHealthy, ofOthers []cluster.BrokerID) {
			lists := slices.Repeat([][]cluster.BrokerID{ofOthers}, partitions)
			lists[healthy] = ofHealthy
			b.sendLeadership(cluster.TransactionStateTopic, id, epoch, lists)
			b.settle()
		}
		alone, leads, follows := []cluster.BrokerID{0}, []cluster.BrokerID{0, 1}, []cluster.BrokerID{1, 0}
		lead(2, alone, leads)
		for p := range int32(partitions) { // broker 1 never fetches these records
			part := replica.AppendPartition{TP: cluster.TopicPartition{Topic: cluster.TransactionStateTopic, Partition: p}, Records: batch(t, record.BuilderOptions{}, "v")}
			answer := make(chan cluster.ErrorCode, 1) // comes after the sync
			b.h.d.Replicas.Append(replica.AppendRequest{Acks: 1, Origin: record.Coordinator, InternalTopicsAllowed: true, Partitions: []replica.AppendPartition{part}},
				func(r []replica.AppendResult) { answer <- r[0].Err })
			b.wantCode("append", int16(<-answer), cluster.None)
		}
		lead(3, follows, follows)
		lead(4, follows, leads)
		lead(5, alone, leads)
		b.begin("a")
	})
}

// This broker has transaction.version 0, so it writes state records as Kafka does: without topic ids.
func TestATransactionWithoutTopicIDsIsAbortedIfItsTopicIsNewer(t *testing.T) {
	for again, want := range map[bool]cluster.ErrorCode{false: cluster.None, true: cluster.InvalidProducerIDMapping} {
		inCoordinatorBubble(t, func(b *testBroker) {
			time.Sleep(time.Minute) // fake time
			c := b.begin("a")
			c.open()
			if again {
				b.put(coord.Create(coord.DeleteTopicPath("t"), nil))
				b.settle()
				b.topic("t", []cluster.BrokerID{0})
			}
			b.loseState(2)
			b.wantCode("commit", c.end(3, true).ErrorCode, want)
		})
	}
}

func TestWithoutVerificationTheStoreShowsThatATopicWasCreatedAgain(t *testing.T) {
	properties := maps.Clone(txnProperties)
	properties["transaction.partition.verification.enable"] = "false"
	for again, want := range map[bool]cluster.ErrorCode{false: cluster.None, true: cluster.InvalidProducerIDMapping} {
		inBubble(t, properties, func(b *testBroker) {
			b.lead(cluster.TransactionStateTopic, 2)
			b.lead("t", 2)
			b.settle()
			c := b.begin("a")
			c.open()
			known := b.cache.Image().TopicID("t")
			b.ctl.announces.Store(false)
			if topic, _ := b.inStore("t"); again {
				topic.ID = cluster.NewTopicID()
				b.put(coord.Set(coord.TopicPath("t"), coord.EncodeTopic(topic), coord.AnyVersion))
			}
			b.wantCode("commit", c.end(3, true).ErrorCode, want)
			same(t, known, b.cache.Image().TopicID("t")) // the metadata was no help
		})
	}
}
