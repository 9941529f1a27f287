package api

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/txn/verifier"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// testVerifier simulates the transaction coordinators. It confirms a partition unless there is a code for it.
type testVerifier struct {
	unsupported bool
	codes       map[cluster.TopicPartition]cluster.ErrorCode
	asked       []verifier.Question
	before      func() // called before an answer, unless nil
}

func (v *testVerifier) Ask(q verifier.Question, done func(verifier.Answer)) {
	v.asked = append(v.asked, q)
	a := verifier.Answer{Unsupported: v.unsupported}
	for _, tp := range q.Partitions {
		if !v.unsupported {
			a.Codes = append(a.Codes, v.codes[tp])
		}
	}
	if v.before != nil {
		v.before()
	}
	done(a)
}

func inTxnBubble(t *testing.T, test func(b *testBroker, v *testVerifier)) {
	t.Helper()
	inTxnBubbleOf(t, groupProperties, test)
}

// besideKafka returns the settings for a cluster in which Kafka's brokers coordinate the transactions.
func besideKafka() map[string]string {
	p := maps.Clone(groupProperties)
	p["zookeeper.connect"] = "kafka:2181"
	return p
}

func inTxnBubbleOf(t *testing.T, properties map[string]string, test func(b *testBroker, v *testVerifier)) {
	t.Helper()
	inBubble(t, properties, func(b *testBroker) {
		b.lead(cluster.GroupOffsetsTopic, 5)
		b.lead("t", 2)
		v := &testVerifier{codes: map[cluster.TopicPartition]cluster.ErrorCode{}}
		b.h.d.Transactions = v
		test(b, v)
	})
}

const testPID = 77

// produceTxn appends a transactional record to partitions of t, and returns their codes.
func (b *testBroker) produceTxn(version int16, sequence int32, partitions ...int32) (codes []cluster.ErrorCode) {
	b.t.Helper()
	req := produceRequest("t", -1, nil)
	req.TransactionID = pointer("tx")
	req.Topics[0].Partitions = nil
	for _, p := range partitions {
		records := batch(b.t, record.BuilderOptions{Idempotent: true, Transactional: true, ProducerID: testPID, ProducerEpoch: 1, BaseSequence: sequence}, "v")
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: records})
	}
	for _, p := range b.do(version, req).(*kmsg.ProduceResponse).Topics[0].Partitions {
		codes = append(codes, cluster.ErrorCode(p.ErrorCode))
	}
	return codes
}

// endTxn writes markers over the inter-broker listener, and returns the answer for one producer.
func (b *testBroker) endTxn(commit bool, coordinatorEpoch int32, tps ...cluster.TopicPartition) []kmsg.WriteTxnMarkersResponseMarkerTopic {
	b.t.Helper()
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	m := kmsg.WriteTxnMarkersRequestMarker{ProducerID: testPID, ProducerEpoch: 1, Committed: commit, CoordinatorEpoch: coordinatorEpoch}
	for _, tp := range tps {
		m.Topics = append(m.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
	}
	req.Markers = []kmsg.WriteTxnMarkersRequestMarker{m}
	return b.doOn(b.inner(), 1, req).(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics
}

func (b *testBroker) stable(p int32) int64 {
	b.t.Helper()
	log, _, code := b.h.d.Replicas.LeaderLog(cluster.TopicPartition{Topic: "t", Partition: p})
	b.wantCode("leader's log", int16(code), cluster.None)
	return log.LastStableOffset()
}

func TestTheCoordinatorIsAskedOnceForEachPartitionOfATransaction(t *testing.T) {
	inTxnBubble(t, func(b *testBroker, v *testVerifier) {
		same(t, []cluster.ErrorCode{0, 0}, b.produceTxn(9, 0, 0, 1))
		same(t, []cluster.ErrorCode{0, 0}, b.produceTxn(9, 1, 0, 1))
		t0, t1 := cluster.TopicPartition{Topic: "t"}, cluster.TopicPartition{Topic: "t", Partition: 1}
		q := verifier.Question{TransactionalID: "tx", ProducerID: testPID, ProducerEpoch: 1, Partitions: []cluster.TopicPartition{t0, t1},
			TopicIDs: map[string]cluster.TopicID{"t": b.h.d.Cache.Image().TopicID("t")}}
		same(t, []verifier.Question{q}, v.asked)
		if b.stable(0) != 0 || b.stable(1) != 0 {
			t.Errorf("readers get %d and %d records of the open transaction", b.stable(0), b.stable(1))
		}
		for _, topic := range b.endTxn(true, 3, t0, t1) {
			b.wantCode("marker", topic.Partitions[0].ErrorCode, cluster.None)
		}
		if b.stable(0) != 3 || b.stable(1) != 3 {
			t.Errorf("last stable offsets %d and %d after the commit, want 3", b.stable(0), b.stable(1))
		}
		same(t, []cluster.ErrorCode{0}, b.produceTxn(12, 2, 1))
		q.Add, q.Partitions = true, []cluster.TopicPartition{t1} // the client has not added it
		same(t, q, v.asked[1])
	})
}

// Each client gets a code that it knows. If it made no error, it can continue after this code. Other partitions of the
// request are not affected.
func TestPartitionsThatAreNotConfirmedAreRefused(t *testing.T) {
	const abortable, retry = cluster.TransactionAbortable, cluster.NotEnoughReplicas
	for _, c := range []struct {
		said         cluster.ErrorCode
		v9, v11, v12 cluster.ErrorCode
	}{
		{cluster.InvalidTxnState, cluster.InvalidTxnState, abortable, abortable},
		{abortable, cluster.InvalidTxnState, abortable, abortable},
		{cluster.ConcurrentTransactions, retry, retry, cluster.ConcurrentTransactions},
		{cluster.CoordinatorNotAvailable, retry, retry, retry},
		{cluster.CoordinatorLoadInProgress, retry, retry, retry},
		{cluster.NotCoordinator, retry, retry, retry},
		{cluster.ProducerFenced, cluster.InvalidProducerEpoch, cluster.InvalidProducerEpoch, cluster.InvalidProducerEpoch},
		{cluster.InvalidProducerIDMapping, cluster.InvalidProducerIDMapping, cluster.InvalidProducerIDMapping, cluster.InvalidProducerIDMapping},
	} {
		t.Run(c.said.String(), func(t *testing.T) {
			inTxnBubble(t, func(b *testBroker, v *testVerifier) {
				v.codes[cluster.TopicPartition{Topic: "t", Partition: 1}] = c.said
				for i, want := range []cluster.ErrorCode{c.v9, c.v11, c.v12} {
					same(t, []cluster.ErrorCode{0, want}, b.produceTxn([]int16{9, 11, 12}[i], int32(i), 0, 1))
				}
				if b.stable(1) != 0 || b.stable(0) != 0 {
					t.Error("a transaction began that was not confirmed")
				}
			})
		})
	}
}

// Kafka before 3.5 does not support the request. Its transactions work without it.
func TestTransactionsOfCoordinatorsThatCannotBeAsked(t *testing.T) {
	inTxnBubble(t, func(b *testBroker, v *testVerifier) {
		v.unsupported = true
		same(t, []cluster.ErrorCode{0}, b.produceTxn(9, 0, 0))
		same(t, []cluster.ErrorCode{cluster.TransactionAbortable}, b.produceTxn(12, 0, 1)) // nobody has added the partition
	})
}

func TestAnAbortWhileTheCoordinatorIsAskedLeavesNoOpenTransaction(t *testing.T) {
	inTxnBubble(t, func(b *testBroker, v *testVerifier) {
		inner := b.inner()
		v.before = func() {
			req := kmsg.NewPtrWriteTxnMarkersRequest()
			req.Markers = []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: testPID, ProducerEpoch: 1,
				Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}}}
			b.doOn(inner, 0, req)
		}
		same(t, []cluster.ErrorCode{cluster.InvalidTxnState}, b.produceTxn(9, 0, 0))
		if got := b.stable(0); got != 1 {
			t.Errorf("last stable offset %d, want 1", got)
		}
	})
}

func TestMarkersAreRefusedByPartition(t *testing.T) {
	inTxnBubble(t, func(b *testBroker, v *testVerifier) {
		b.topic("elsewhere", []cluster.BrokerID{1})
		same(t, []cluster.ErrorCode{0}, b.produceTxn(9, 0, 0))
		t0 := cluster.TopicPartition{Topic: "t"}
		got := b.endTxn(false, 5, t0, cluster.TopicPartition{Topic: "nosuch"}, cluster.TopicPartition{Topic: "elsewhere"})
		for i, want := range []cluster.ErrorCode{cluster.None, cluster.UnknownTopicOrPartition, cluster.NotLeaderOrFollower} {
			b.wantCode(got[i].Topic, got[i].Partitions[0].ErrorCode, want)
		}
		b.wantCode("marker of a coordinator that was replaced", b.endTxn(false, 4, t0)[0].Partitions[0].ErrorCode, cluster.TransactionCoordinatorFenced)
	})
}

// An answer has one entry for each producer, because Kafka's coordinators do not look for a second one.
func TestMarkersOfOneProducerAreAnsweredTogether(t *testing.T) {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	for _, topic := range []string{"a", "b"} {
		req.Markers = append(req.Markers, kmsg.WriteTxnMarkersRequestMarker{ProducerID: 1, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{4}}}})
	}
	resp, markers := markersOf(req)
	if len(resp.Markers) != 1 || len(resp.Markers[0].Topics) != 2 || len(markers) != 2 {
		t.Fatalf("%+v", resp)
	}
	markers[1].setCode(resp, 7)
	if resp.Markers[0].Topics[1].Partitions[0].ErrorCode != 7 {
		t.Errorf("%+v", resp)
	}
}

// txnCommit commits offset 5 of t-0 in the transaction, without a member or with an unknown one.
func (b *testBroker) txnCommit(version int16, id, member string) cluster.ErrorCode {
	b.t.Helper()
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch, req.Generation, req.MemberID = "tx", id, testPID, 1, -1, member
	if member != "" {
		req.Generation = 1
	}
	p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Offset = 5
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", TopicID: b.cache.Image().TopicID("t"),
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p}}}
	return cluster.ErrorCode(b.do(version, req).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

// committedOffset fetches the group's offset of t-0.
func (b *testBroker) committedOffset(id string, stable bool) (int64, cluster.ErrorCode) {
	b.t.Helper()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = id, stable
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	p := b.do(7, req).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
	return p.Offset, cluster.ErrorCode(p.ErrorCode)
}

func TestOffsetsOfATransactionCountWhenItsMarkerIsAnswered(t *testing.T) {
	for version := int16(0); version <= 4; version++ {
		inTxnBubbleOf(t, besideKafka(), func(b *testBroker, v *testVerifier) {
			b.wantCode("commit", int16(b.txnCommit(version, "g", "")), cluster.None)
			offsets := cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: b.groups.PartitionFor("g")}
			same(t, []cluster.TopicPartition{offsets}, v.asked[0].Partitions)
			if offset, code := b.committedOffset("g", false); offset != -1 || code != cluster.None {
				t.Errorf("offset %d, %v in the open transaction", offset, code)
			}
			if _, code := b.committedOffset("g", true); code != cluster.UnstableOffsetCommit {
				t.Errorf("%v for who requires stable offsets", code)
			}
			b.wantCode("marker", b.endTxn(true, 0, offsets)[0].Partitions[0].ErrorCode, cluster.None)
			if offset, code := b.committedOffset("g", true); offset != 5 || code != cluster.None {
				t.Errorf("offset %d, %v after the commit", offset, code)
			}
		})
	}
}

func TestTransactionalOffsetsNameTheirTopicByID(t *testing.T) {
	inTxnBubbleOf(t, nil, func(b *testBroker, _ *testVerifier) {
		b.wantCode("a member of an unknown group", int16(b.txnCommit(6, "g", "nobody")), cluster.GroupIDNotFound)
		req := &kmsg.TxnOffsetCommitRequest{TransactionalID: "tx", Group: "g", ProducerID: testPID, ProducerEpoch: 1,
			Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{TopicID: b.cache.Image().TopicID("t"), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 5}}},
				{TopicID: cluster.TopicID{9, 9}, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 9}}},
			}}
		resp := b.do(6, req).(*kmsg.TxnOffsetCommitResponse)
		for i, want := range []cluster.ErrorCode{cluster.None, cluster.UnknownTopicID} {
			same(t, req.Topics[i].TopicID, resp.Topics[i].TopicID)
			b.wantCode("commit", resp.Topics[i].Partitions[0].ErrorCode, want)
		}
		b.endTxn(true, 0, cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: b.groups.PartitionFor("g")})
		if offset, code := b.committedOffset("g", true); offset != 5 || code != cluster.None {
			t.Errorf("offset %d, %v after the commit", offset, code)
		}
	})
}

func TestTransactionalOffsetsOfAMemberNeedItsGroup(t *testing.T) {
	inTxnBubble(t, func(b *testBroker, _ *testVerifier) {
		b.wantCode("an unknown group", int16(b.txnCommit(3, "g", "nobody")), cluster.IllegalGeneration)
	})
}

func TestTransactionalOffsetsAreRefused(t *testing.T) {
	inTxnBubbleOf(t, besideKafka(), func(b *testBroker, v *testVerifier) {
		b.wantCode("a member that is not there", int16(b.txnCommit(3, "g", "nobody")), cluster.UnknownMemberID)
		offsets := cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: b.groups.PartitionFor("h")}
		for said, want := range map[cluster.ErrorCode][2]cluster.ErrorCode{ // in v3 and v4
			cluster.TransactionAbortable:   {cluster.InvalidTxnState, cluster.TransactionAbortable},
			cluster.ConcurrentTransactions: {cluster.CoordinatorNotAvailable, cluster.CoordinatorNotAvailable},
			cluster.NotCoordinator:         {cluster.CoordinatorNotAvailable, cluster.CoordinatorNotAvailable},
			cluster.ProducerFenced:         {cluster.InvalidProducerEpoch, cluster.InvalidProducerEpoch},
		} {
			v.codes[offsets] = said
			for i := range want {
				b.wantCode(said.String(), int16(b.txnCommit(int16(3+i), "h", "")), want[i])
			}
		}
		if offset, code := b.committedOffset("h", true); offset != -1 || code != cluster.None {
			t.Errorf("offset %d, %v after refusals", offset, code)
		}
	})
}
