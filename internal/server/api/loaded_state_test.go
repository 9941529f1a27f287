package api

import (
	"encoding/binary"
	"fmt"
	"maps"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	"klamm/internal/protocol/cluster"
)

// resign ends the terms of all coordinators of an internal topic. resume lets their successors load the logs.
func (b *testBroker) resign(topic string, partitions int32) (resume func()) {
	var all []replica.PartitionEpoch
	for p := range partitions {
		all = append(all, replica.PartitionEpoch{TP: cluster.TopicPartition{Topic: topic, Partition: p}, LeaderEpoch: 1})
	}
	tell := func(elected, resigned []replica.PartitionEpoch) {
		b.h.d.Replicas.AnnounceLeaderships(elected, resigned)
		b.settle()
	}
	tell(nil, all)
	return func() { tell(all, nil) }
}

// largeMember makes a group with one member that stays for half an hour without a request.
func (b *testBroker) largeMember(id string, metadata, assignment int) *kmsg.JoinGroupResponse {
	b.t.Helper()
	join := joinRequest(id, "", nil)
	join.SessionTimeoutMillis, join.Protocols[0].Metadata = 1_800_000, make([]byte, metadata)
	j := b.do(3, join).(*kmsg.JoinGroupResponse)
	b.wantCode("join", j.ErrorCode, cluster.None)
	sync := &kmsg.SyncGroupRequest{Group: id, MemberID: j.MemberID, Generation: j.Generation,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: j.MemberID, MemberAssignment: make([]byte, assignment)}}}
	b.wantCode("sync", b.do(3, sync).(*kmsg.SyncGroupResponse).ErrorCode, cluster.None)
	return j
}

func (b *testBroker) wantUsed(what string, least, most int64) {
	b.t.Helper()
	b.settle()
	if got := b.usedMemory(); got < least || got > most {
		b.t.Errorf("%s: %d bytes count, want %d to %d", what, got, least, most)
	}
}

func TestLoadedMembersCountWhileTheirGroupKeepsThem(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		const size = 200 << 10
		j := b.largeMember("g", size, size)
		b.resign(cluster.GroupOffsetsTopic, 5)()
		b.wantUsed("after a load", 2*size, 2*size+20<<10)

		resume := b.resign(cluster.GroupOffsetsTopic, 5)
		b.wantUsed("while another broker coordinates", 0, 0)
		resume()
		b.wantUsed("after another load", 2*size, 2*size+20<<10)

		b.do(0, &kmsg.LeaveGroupRequest{Group: "g", MemberID: j.MemberID})
		time.Sleep(b.config.Broker().OffsetsRetentionCheckInterval) // fake time
		b.wantUsed("after the member has left", 0, 0)
	})
}

// A group keeps its offsets as long as it has a member, which may be longer than the retention.
func TestOffsetsCountOnceForAsLongAsTheyAreKept(t *testing.T) {
	properties := map[string]string{"offsets.topic.num.partitions": "5", "offsets.retention.minutes": "5", "offsets.retention.check.interval.ms": "60000"}
	inBubble(t, properties, func(b *testBroker) {
		const size = 100 * 4000
		b.lead(cluster.GroupOffsetsTopic, 5)
		b.lead("t", 100)
		j := b.largeMember("g", 1, 1)
		req := commitRequest("g", "t", make([]int64, 100)...)
		req.MemberID, req.Generation = j.MemberID, j.Generation
		for i := range req.Topics[0].Partitions {
			req.Topics[0].Partitions[i].Metadata = pointer(strings.Repeat("x", 4000))
		}
		commit := func() {
			b.wantCode("commit", b.do(7, req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode, cluster.None)
		}
		commit()
		b.resign(cluster.GroupOffsetsTopic, 5)()
		b.wantUsed("after a load", size, size*5/4)
		time.Sleep(7 * time.Minute) // fake time
		b.wantUsed("after the retention", size, size*5/4)
		b.resign(cluster.GroupOffsetsTopic, 5)()
		b.wantUsed("after another load", size, size*5/4)
		commit()
		b.wantUsed("after another commit", size, size*5/4)
	})
}

func TestLoadedTransactionalIDsCount(t *testing.T) {
	properties := maps.Clone(txnProperties)
	properties["transactional.id.expiration.ms"], properties["transaction.remove.expired.transaction.cleanup.interval.ms"] = "600000", "60000"
	inBubble(t, properties, func(b *testBroker) {
		const size = 30_000
		b.lead(cluster.TransactionStateTopic, 2)
		b.settle()
		init := func() {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = pointer(strings.Repeat("x", size)), 10_000
			c := b.dial("b0:9092", "c")
			defer c.Close()
			b.wantCode("init", b.doOn(c, 4, req).(*kmsg.InitProducerIDResponse).ErrorCode, cluster.None)
		}
		init()
		expiration := b.config.Broker().TransactionalIDExpiration
		time.Sleep(expiration - time.Minute) // fake time
		init()
		resume := b.resign(cluster.TransactionStateTopic, 2)
		time.Sleep(2 * time.Minute) // fake time
		b.wantUsed("while another broker coordinates", 0, 0)
		resume()
		b.wantUsed("after a load", size, 3*size)
		init()
		b.wantUsed("after another use", size, 3*size)
		time.Sleep(expiration + 3*time.Minute) // fake time
		b.wantUsed("after the expiration", 0, 0)
	})
}

// Each open transaction has its own offsets, also for the same group and partitions.
func TestTheOffsetsOfEachTransactionCount(t *testing.T) {
	inCoordinatorBubble(t, func(b *testBroker) {
		const producers, size = 20, 4000
		for i := range producers {
			init := kmsg.NewPtrInitProducerIDRequest()
			init.TransactionalID, init.TransactionTimeoutMillis = pointer(fmt.Sprint(i)), 60_000
			p := b.do(4, init).(*kmsg.InitProducerIDResponse)
			b.do(3, &kmsg.AddOffsetsToTxnRequest{TransactionalID: fmt.Sprint(i), ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Group: "g"})
			req := &kmsg.TxnOffsetCommitRequest{TransactionalID: fmt.Sprint(i), ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Group: "g", Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Metadata: pointer(strings.Repeat("x", size))}}}}}
			b.wantCode("commit", b.do(3, req).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode, cluster.None)
		}
		b.wantUsed("with open transactions", producers*size, 2*producers*size)
	})
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestGroupsWithOneOffsetCountAsMuchAsTheyUse(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		const groups = 2000
		before := liveHeap()
		for i := range groups {
			b.wantCode("commit", b.commit(7, fmt.Sprint(i), "t", 1)[0].ErrorCode, cluster.None)
		}
		if heap, used := liveHeap()-before, b.usedMemory(); heap > used*3/2 { // the log is in memory, too
			t.Errorf("a group uses %d bytes and counts for %d", heap/groups, used/groups)
		}
	})
}

// The group has a set of the topics that its members subscribe to.
func TestASubscriptionCountsAsMuchAsItUses(t *testing.T) {
	inGroupBubble(t, func(b *testBroker) {
		const topics = 100_000
		join := joinRequest("g", "", nil)
		metadata := binary.BigEndian.AppendUint32([]byte{0, 0}, topics)
		for i := range topics {
			metadata = append(metadata, 0, 3, byte(i>>16), byte(i>>8), byte(i))
		}
		join.Protocols[0].Metadata = metadata
		before := liveHeap()
		b.wantCode("join", b.do(3, join).(*kmsg.JoinGroupResponse).ErrorCode, cluster.None)
		b.settle()
		if heap, used := liveHeap()-before, b.usedMemory(); heap > used*3/2 {
			t.Errorf("the member uses %d bytes and counts for %d", heap, used)
		}
	})
}
