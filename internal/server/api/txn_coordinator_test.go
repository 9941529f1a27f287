package api

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

// txnClient is a producer that sends single requests, on one connection.
type txnClient struct {
	b     *testBroker
	conn  *wire.ClientConn
	id    int64
	epoch int16
	next  map[int32]int32 // sequence by partition of t
}

var txnProperties = map[string]string{"transaction.state.log.num.partitions": "2", "transaction.state.log.replication.factor": "1",
	"transaction.state.log.min.isr": "1", "offsets.topic.num.partitions": "5"}

func inCoordinatorBubble(t *testing.T, test func(b *testBroker)) {
	t.Helper()
	inBubble(t, txnProperties, func(b *testBroker) {
		b.lead(cluster.GroupOffsetsTopic, 5)
		b.lead(cluster.TransactionStateTopic, 2)
		b.lead("t", 2)
		b.settle()
		test(b)
	})
}

// settle waits until all goroutines wait.
func (b *testBroker) settle() { time.Sleep(10 * time.Millisecond) }

// begin requests a producer id on a new connection.
func (b *testBroker) begin(id string) *txnClient {
	b.t.Helper()
	c := &txnClient{b: b, conn: b.dial("b0:9092", id), next: map[int32]int32{}}
	b.closers = append(b.closers, c.conn)
	resp := c.init(-1, -1)
	b.wantCode("InitProducerId", resp.ErrorCode, cluster.None)
	c.id, c.epoch = resp.ProducerID, resp.ProducerEpoch
	return c
}

func (c *txnClient) init(id int64, epoch int16) *kmsg.InitProducerIDResponse {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis, req.ProducerID, req.ProducerEpoch = pointer("tx"), 10_000, id, epoch
	return c.b.doOn(c.conn, 5, req).(*kmsg.InitProducerIDResponse)
}

func (c *txnClient) add(topic string, partitions ...int32) []cluster.ErrorCode {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = "tx", c.id, c.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}}
	var codes []cluster.ErrorCode
	for _, p := range c.b.doOn(c.conn, 3, req).(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions {
		codes = append(codes, cluster.ErrorCode(p.ErrorCode))
	}
	return codes
}

func (c *txnClient) write(version int16, p int32) cluster.ErrorCode {
	records := batch(c.b.t, record.BuilderOptions{Idempotent: true, Transactional: true, ProducerID: c.id, ProducerEpoch: c.epoch, BaseSequence: c.next[p]}, "v")
	req := produceRequest("t", -1, records)
	req.TransactionID, req.Topics[0].Partitions[0].Partition = pointer("tx"), p
	code := cluster.ErrorCode(c.b.doOn(c.conn, version, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	if code == cluster.None {
		c.next[p]++
	}
	return code
}

func (c *txnClient) end(version int16, commit bool) *kmsg.EndTxnResponse {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = "tx", c.id, c.epoch, commit
	return c.b.doOn(c.conn, version, req).(*kmsg.EndTxnResponse)
}

func (b *testBroker) describeTxn() kmsg.DescribeTransactionsResponseTransactionState {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{"tx"}
	return b.do(0, req).(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
}

func TestATransactionGoesThroughAllItsStates(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		same(t, []cluster.ErrorCode{0, 0}, c.add("t", 0, 1))
		for _, p := range []int32{0, 1} {
			b.wantCode("write", int16(c.write(9, p)), cluster.None)
		}
		if d := b.describeTxn(); d.State != "Ongoing" || len(d.Topics) != 1 || len(d.Topics[0].Partitions) != 2 || d.ProducerID != c.id || d.TimeoutMillis != 10_000 {
			t.Errorf("while it is open: %+v", d)
		}
		if got := b.stable(0); got != 0 {
			t.Errorf("readers of committed records may read up to %d", got)
		}
		b.wantCode("commit", c.end(3, true).ErrorCode, cluster.None)
		b.settle()
		if got := b.stable(0); got != 2 { // the record and the marker
			t.Errorf("after the commit readers may read up to %d, want 2", got)
		}
		if d := b.describeTxn(); d.State != "CompleteCommit" || len(d.Topics) != 0 {
			t.Errorf("after the commit: %+v", d)
		}
		b.wantCode("repeated commit", c.end(3, true).ErrorCode, cluster.None)
	})
}

// Kafka returns CONCURRENT_TRANSACTIONS while the last transaction is being completed, and clients sleep.
func TestAProducerBeginsItsNextTransactionAtOnce(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		for i := range 300 {
			same(t, []cluster.ErrorCode{0}, c.add("t", 0))
			b.wantCode("write", int16(c.write(9, 0)), cluster.None)
			b.wantCode("end", c.end(3, i%3 > 0).ErrorCode, cluster.None)
		}
	})
}

func TestUnlessAllPartitionsCanBeAddedNoneIs(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		same(t, []cluster.ErrorCode{cluster.OperationNotAttempted, cluster.UnknownTopicOrPartition}, c.add("t", 0, 7))
		same(t, []cluster.ErrorCode{cluster.TopicAuthorizationFailed}, c.add(cluster.GroupOffsetsTopic, 0))
		if d := b.describeTxn(); d.State != "Empty" {
			t.Errorf("the transaction is %s", d.State)
		}
		b.wantCode("write without AddPartitionsToTxn", int16(c.write(9, 0)), cluster.InvalidTxnState)
	})
}

func TestASecondProducerFencesTheFirst(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		old := b.begin("a")
		same(t, []cluster.ErrorCode{0}, old.add("t", 0))
		b.wantCode("write", int16(old.write(9, 0)), cluster.None)
		c := b.begin("b")
		if c.id != old.id || c.epoch != old.epoch+2 { // one for the abort, one for the new owner
			t.Errorf("the second producer is %d/%d, the first %d/%d", c.id, c.epoch, old.id, old.epoch)
		}
		b.wantCode("commit of the first", old.end(3, true).ErrorCode, cluster.ConcurrentTransactions) // from a connection that looks given up
		b.wantCode("commit of the first, repeated", old.end(3, true).ErrorCode, cluster.ProducerFenced)
		b.wantCode("commit of the first, v1", old.end(1, true).ErrorCode, cluster.InvalidProducerEpoch)
		b.wantCode("write of the first", int16(old.write(9, 0)), cluster.InvalidProducerEpoch)
	})
}

// KIP-588: after a timeout of its transaction, a producer requests its next epoch and continues.
func TestAProducerContinuesAfterATimeout(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		same(t, []cluster.ErrorCode{0}, c.add("t", 0))
		b.wantCode("write", int16(c.write(9, 0)), cluster.None)
		time.Sleep(10*time.Second + 100*time.Millisecond)
		if d := b.describeTxn(); d.State != "CompleteAbort" {
			t.Errorf("after its time the transaction is %s", d.State)
		}
		b.wantCode("commit", c.end(3, true).ErrorCode, cluster.InvalidProducerIDMapping)
		resp := c.init(c.id, c.epoch)
		b.wantCode("InitProducerId", resp.ErrorCode, cluster.None)
		if resp.ProducerEpoch != c.epoch+1 {
			t.Errorf("the next epoch is %d after %d", resp.ProducerEpoch, c.epoch)
		}
		c.epoch, c.next = resp.ProducerEpoch, map[int32]int32{}
		same(t, []cluster.ErrorCode{0}, c.add("t", 0))
		b.wantCode("write", int16(c.write(9, 0)), cluster.None)
		b.wantCode("commit", c.end(3, true).ErrorCode, cluster.None)
	})
}

// A late EndTxn from a closed connection arrives after the client has begun its next transaction on another one.
func TestALateEndTxnDoesNotEndTheNextTransaction(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		givenUp := c.conn
		same(t, []cluster.ErrorCode{0}, c.add("t", 0))
		b.wantCode("write", int16(c.write(9, 0)), cluster.None)
		c.conn = b.dial("b0:9092", "a")
		b.closers = append(b.closers, c.conn)
		b.wantCode("commit", c.end(3, true).ErrorCode, cluster.None)
		same(t, []cluster.ErrorCode{0}, c.add("t", 0))
		b.wantCode("write", int16(c.write(9, 0)), cluster.None)
		live := c.conn
		c.conn = givenUp
		b.wantCode("late commit", c.end(3, true).ErrorCode, cluster.ConcurrentTransactions)
		c.conn = live
		if d := b.describeTxn(); d.State != "Ongoing" {
			t.Errorf("the next transaction is %s", d.State)
		}
		b.wantCode("abort", c.end(3, false).ErrorCode, cluster.None)
	})
}

func TestListsOfTransactionsAreFiltered(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		same(t, []cluster.ErrorCode{0}, c.add("t", 0))
		b.settle()
		for _, tc := range []struct {
			name     string
			states   []string
			ids      []int64
			duration int64
			want     int
			unknown  int
		}{
			{name: "all", duration: -1, want: 1},
			{name: "in another state", states: []string{"Empty"}, duration: -1},
			{name: "in this state", states: []string{txn.Ongoing.String()}, duration: -1, want: 1},
			{name: "in a state that nobody knows", states: []string{"Odd"}, duration: -1, unknown: 1},
			{name: "of another producer", ids: []int64{c.id + 1}, duration: -1},
			{name: "open for longer than an hour", duration: 3_600_000},
			{name: "open for longer than a millisecond", duration: 1, want: 1},
		} {
			req := kmsg.NewPtrListTransactionsRequest()
			req.StateFilters, req.ProducerIDFilters, req.DurationFilterMillis = tc.states, tc.ids, tc.duration
			resp := b.do(1, req).(*kmsg.ListTransactionsResponse)
			if len(resp.TransactionStates) != tc.want || len(resp.UnknownStateFilters) != tc.unknown || resp.ErrorCode != 0 {
				t.Errorf("%s: %+v", tc.name, resp)
			}
		}
	})
}

func TestOffsetsOfATransactionCountWhenItCommits(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		add := kmsg.NewPtrAddOffsetsToTxnRequest()
		add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = "tx", c.id, c.epoch, "g"
		b.wantCode("AddOffsetsToTxn", b.doOn(c.conn, 3, add).(*kmsg.AddOffsetsToTxnResponse).ErrorCode, cluster.None)
		commit := kmsg.NewPtrTxnOffsetCommitRequest()
		commit.TransactionalID, commit.ProducerID, commit.ProducerEpoch, commit.Group = "tx", c.id, c.epoch, "g"
		p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		p.Offset = 5
		commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p}}}
		b.wantCode("TxnOffsetCommit", b.doOn(c.conn, 3, commit).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode, cluster.None)
		fetch := func() int64 {
			req := kmsg.NewPtrOffsetFetchRequest()
			req.Group, req.Topics = "g", []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
			return b.do(5, req).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset
		}
		if got := fetch(); got != -1 {
			t.Errorf("the offset is %d before the commit", got)
		}
		b.wantCode("commit", c.end(3, true).ErrorCode, cluster.None)
		b.settle()
		if got := fetch(); got != 5 {
			t.Errorf("the offset is %d after the commit", got)
		}
	})
}

func TestLateOffsetsDoNotJoinTheNextTransaction(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		later := b.dial("b0:9092", "a")
		b.closers = append(b.closers, later)
		begin := func() {
			req := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "tx", ProducerID: c.id, ProducerEpoch: c.epoch, Group: "g"}
			b.wantCode("AddOffsetsToTxn", b.doOn(c.conn, 3, req).(*kmsg.AddOffsetsToTxnResponse).ErrorCode, cluster.None)
		}
		commit := func(conn *wire.ClientConn) int16 {
			req := &kmsg.TxnOffsetCommitRequest{TransactionalID: "tx", ProducerID: c.id, ProducerEpoch: c.epoch, Group: "g", Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 5}}}}}
			return b.doOn(conn, 3, req).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
		}
		begin()
		b.wantCode("on a new connection", commit(later), cluster.None)
		b.wantCode("abort", c.end(3, false).ErrorCode, cluster.None)
		begin()
		b.wantCode("late, on the old one", commit(c.conn), cluster.CoordinatorLoadInProgress)
		b.wantCode("repeated by a client that still uses it", commit(c.conn), cluster.None)
	})
}

// The other broker already, or still, knows another topic under the name.
func TestBrokersDistinguishTheTopicsOfATransactionByID(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		same(t, []cluster.ErrorCode{0}, c.add("t", 0))
		for id, want := range map[cluster.TopicID][2]cluster.ErrorCode{
			b.h.d.Cache.Image().TopicID("t"): {},
			{9}:                              {cluster.TransactionAbortable, cluster.UnknownTopicOrPartition},
		} {
			var tags kmsg.Tags
			wire.TagTopicID(&tags, id)
			verify := &kmsg.AddPartitionsToTxnRequest{Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{TransactionalID: "tx", ProducerID: c.id, ProducerEpoch: c.epoch,
				VerifyOnly: true, Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{0}, UnknownTags: tags}}}}}
			b.wantCode("verification", b.doOn(b.inner(), 5, verify).(*kmsg.AddPartitionsToTxnResponse).Transactions[0].Topics[0].Partitions[0].ErrorCode, want[0])
			marker := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: c.id,
				Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}, UnknownTags: tags}}}}}
			b.wantCode("marker", b.doOn(b.inner(), 1, marker).(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode, want[1])
		}
	})
}

// The coordinator may have ended the producer's last transaction without a marker in this topic, because it is deleted.
// A leader that does not know that yet would append to the same transaction, with one outcome after a restoration.
func TestALeaderCannotAddATopicThatTheCoordinatorDoesNotKnow(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		c := b.begin("a")
		var tags kmsg.Tags
		wire.TagTopicID(&tags, cluster.TopicID{9})
		for _, topic := range []string{"deleted", "t"} {
			add := &kmsg.AddPartitionsToTxnRequest{Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{TransactionalID: "tx", ProducerID: c.id, ProducerEpoch: c.epoch,
				Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: topic, Partitions: []int32{0}, UnknownTags: tags}, {Topic: cluster.GroupOffsetsTopic, Partitions: []int32{0}}}}}}
			topics := b.doOn(b.inner(), 5, add).(*kmsg.AddPartitionsToTxnResponse).Transactions[0].Topics
			b.wantCode(topic, topics[0].Partitions[0].ErrorCode, cluster.UnknownTopicOrPartition)
			b.wantCode("the other topic", topics[1].Partitions[0].ErrorCode, cluster.OperationNotAttempted)
		}
		if d := b.describeTxn(); d.State != "Empty" {
			t.Errorf("the transaction is %s", d.State)
		}
	})
}
