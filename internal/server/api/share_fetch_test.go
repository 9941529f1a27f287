package api

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/share"
	"klamm/internal/broker/share/leader"
	"klamm/internal/broker/share/state"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/security/acl"
)

// batchesIn returns the base offsets of the batches in an answer.
func batchesIn(t *testing.T, resp *kmsg.ShareFetchResponse) (bases []int64) {
	t.Helper()
	for rest := resp.Topics[0].Partitions[0].Records; len(rest) > 0; {
		b, after, err := record.NextBatch(rest)
		if err != nil || b.VerifyCRC() != nil {
			t.Fatalf("the records are damaged after %v: %v", bases, err)
		}
		bases, rest = append(bases, b.BaseOffset), after
	}
	return bases
}

func TestMembersShareAPartitionAndGetOnlyTheBatchesOfTheirRecords(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(3, 3, 3, 3)
		a, b := q.worker("a"), q.worker("b")
		same(t, []int64{0, 3}, batchesIn(t, a.wantFetch("0-5*1", 4)))
		strict := b.request(2)
		strict.ShareAcquireMode = acquireRecordLimit
		resp := b.wantAnswer("6-7*1", strict)
		same(t, []int64{6}, batchesIn(t, resp))
		same(t, int32(30000), resp.AcquisitionLockTimeoutMillis)
		a.wantAck(cluster.None, ackOf(0, 4, share.Accept, share.Release, share.Reject, share.Gap, share.Accept))
		q.wantProgress(1, 8)
		same(t, []int64{0}, batchesIn(t, b.wantFetch("1-1*2", 100, ackOf(6, 7, share.Accept))))
		b.wantFetch("8-11*1", 100, ackOf(1, 1, share.Accept))
		a.wantFetch("", 100, ackOf(5, 5, share.Accept))
		b.wantAck(cluster.None, ackOf(8, 11, share.Accept))
		q.wantProgress(12, 0)
	})
}

func TestLargeBatchesAreSentFromTheMiddleOfARead(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		for range 3 {
			q.produce(9, "t", 1, batch(t, record.BuilderOptions{}, strings.Repeat("x", 100_000)))
		}
		a := q.worker("a")
		none := a.request(10)
		none.MaxBytes = 0
		a.wantAnswer("", none)
		small := a.request(10)
		small.MaxBytes = 10
		same(t, []int64{0}, batchesIn(t, a.wantAnswer("0-0*1", small)))
		same(t, []int64{1, 2}, batchesIn(t, a.wantFetch("1-2*1", 10)))
	})
}

func TestAWaitingShareFetchGetsNewAndReleasedRecordsAtOnce(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		a, b := q.worker("a"), q.worker("b")
		first, second := a.later(a.request(1)), b.later(b.request(1))
		began := time.Now()
		q.add(2)
		same(t, "0-1*1", <-first)
		a.wantAck(cluster.None, ackOf(0, 1, share.Accept, share.Release))
		same(t, "1-1*2", <-second)
		same(t, time.Duration(0), time.Since(began))

		big := a.request(10)
		big.MinBytes = 120
		got := a.later(big)
		q.add(1)
		q.settle()
		q.add(1)
		same(t, "2-3*1", <-got)
	})
}

func TestLocksRunOutUnlessTheyAreRenewed(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(2)
		a, b := q.worker("a"), q.worker("b")
		a.wantFetch("0-1*1", 10)
		began := time.Now()
		time.Sleep(20 * time.Second)
		a.wantAck(cluster.None, ackOf(1, 1, share.Renew))
		same(t, "0-0*2", <-b.later(b.request(10)))
		same(t, 30*time.Second, time.Since(began))
		a.wantAck(cluster.InvalidRecordState, ackOf(0, 1, share.Accept))
		same(t, "1-1*2", <-b.later(b.request(10)))
		same(t, 50*time.Second, time.Since(began))

		q.config.ApplyGroup("g", map[string]string{"share.renew.acknowledge.enable": "false"})
		b.wantAck(cluster.InvalidRecordState, ackOf(1, 1, share.Renew))
	})
}

func TestARecordThatKillsItsBrokerIsCountedAndSkippedAlone(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(4)
		a := q.worker("a")
		for i, want := range []string{"0-3*1", "0-3*2", "0-3*3", "0-1*4", "0-0*5", "1-1*5"} {
			a.wantFetch(want, 10)
			// The broker forgets the partition without a word to the coordinator, as in a crash.
			q.sendLeadership("t", q.id, int32(2+2*i), [][]cluster.BrokerID{{1, 0}})
			q.settle()
			same(t, 0, q.shares.Metrics().Partitions)
			a.wantFetch("fetch:NOT_LEADER_OR_FOLLOWER ack:NOT_LEADER_OR_FOLLOWER", 10, ackOf(0, 0, share.Accept))
			q.sendLeadership("t", q.id, int32(3+2*i), [][]cluster.BrokerID{{0}})
		}
		a.wantFetch("2-2*4", 10)
		q.wantProgress(2, 2)
		same(t, int64(2), q.shares.Metrics().Exhausted)
	})
}

func TestOneSlowRecordDoesNotStopAPartition(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.config.ApplyGroup("g", map[string]string{"share.partition.max.record.locks": "100"})
		q.add(1, 99, 99, 99, 99)
		slow, b, c := q.worker("slow"), q.worker("b"), q.worker("c")
		slow.wantFetch("0-0*1", 1)
		b.wantFetch("1-99*1", 500)
		c.wantFetch("", 500) // all locks are taken
		for first := int64(1); first < 298; first += 99 {
			b.wantFetch(fmt.Sprintf("%d-%d*1", first+99, first+197), 500, ackOf(first, first+98, share.Accept))
		}
		q.wantProgress(0, 100)
	})
}

func TestAMemberKeepsItsLocksIfItReturnsSoon(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(3)
		a, b := q.worker("a"), q.worker("b")
		a.wantFetch("0-2*1", 10)
		_ = a.conn.Close()
		b.wantFetch("", 10)
		a.connect()
		a.wantAck(cluster.None, ackOf(0, 0, share.Accept))
		time.Sleep(2 * leader.ReturnWithin)
		a.wantAck(cluster.None, ackOf(1, 1, share.Accept))

		a.later(a.request(10))
		_ = a.conn.Close()
		began := time.Now()
		same(t, "2-2*2", <-b.later(b.request(10)))
		same(t, leader.ReturnWithin, time.Since(began))
		a.connect()
		a.wantAck(cluster.ShareSessionNotFound)

		same(t, cluster.None, b.acknowledge(share.ClosingEpoch))
		q.worker("c").wantFetch("2-2*3", 10)
	})
}

func TestBadShareRequestsChangeNothing(t *testing.T) {
	inQueueBubble(t, map[string]string{"group.share.max.share.sessions": "2"}, func(q queue) {
		q.add(4, 2)
		a, b := q.worker("a"), q.worker("b")
		a.wantFetch("0-3*1", 1)
		b.wantFetch("4-5*1", 1)
		good := ackOf(0, 0, share.Accept)
		for _, bad := range []shareAck{ackOf(0, 1, share.Accept), ackOf(2, 1, share.Accept), ackOf(1, 1), ackOf(1, 3, share.Accept, share.Accept),
			ackOf(1, 1, 5), ackOf(1, 1, -1), ackOf(1, 6, share.Accept), ackOf(1, math.MaxInt64, share.Accept), ackOf(-5, -1, share.Accept)} {
			a.wantAck(cluster.InvalidRequest, good, bad)
		}
		a.wantAck(cluster.InvalidRecordState, good, ackOf(3, 4, share.Accept))
		a.wantFetch("ack:INVALID_REQUEST", 1, good, ackOf(1, 1, share.Renew))
		for epoch, want := range map[int32]cluster.ErrorCode{0: cluster.InvalidShareSessionEpoch, 1: cluster.InvalidShareSessionEpoch, -2: cluster.InvalidShareSessionEpoch} {
			same(t, want, a.acknowledge(epoch, good))
		}
		for _, spoil := range []func(*kmsg.ShareFetchRequest){
			func(r *kmsg.ShareFetchRequest) { r.GroupID = nil },
			func(r *kmsg.ShareFetchRequest) { r.MemberID = pointer(strings.Repeat("m", 37)) },
			func(r *kmsg.ShareFetchRequest) { r.ShareAcquireMode = 2 },
			func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true },
			func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = 0 },
		} {
			req := a.request(1, good)
			spoil(req)
			a.wantAnswer("INVALID_REQUEST", req)
			a.epoch--
		}
		c := q.worker("c")
		c.wantFetch("SHARE_SESSION_LIMIT_REACHED", 1)
		c.wantFetch("SHARE_SESSION_NOT_FOUND", 1)
		unknown := a.request(1)
		unknown.Topics = append(unknown.Topics, kmsg.ShareFetchRequestTopic{TopicID: [16]byte{1}, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}},
			kmsg.ShareFetchRequestTopic{TopicID: q.id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: 7}}})
		a.wantAnswer("fetch:UNKNOWN_TOPIC_OR_PARTITION fetch:UNKNOWN_TOPIC_ID", unknown)
		q.wantProgress(0, 6)
		a.wantAck(cluster.None, ackOf(0, 3, share.Accept))
	})
}

func TestAShareGroupBeginsWhereItsSettingSays(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(1) // with a timestamp of 1970
		recent := record.NewBuilder(record.BuilderOptions{})
		recent.Append(time.Now().UnixMilli(), nil, nil)
		records, _ := recent.Build()
		q.produce(9, "t", 1, records)
		time.Sleep(time.Minute)
		for reset, want := range map[string]string{"earliest": "0-1*1", "latest": "", "by_duration:PT1H": "1-1*1", "by_duration:PT1S": ""} {
			q.config.ApplyGroup(reset, map[string]string{"share.auto.offset.reset": reset})
			q.initialize(reset, 1, state.NoOffset)
			w := q.worker("a")
			w.group = reset
			w.wantFetch(want, 10)
		}
		q.add(1)
		w := q.worker("b")
		w.group = "latest"
		w.wantFetch("2-2*1", 10)
	})
}

func TestAShareGroupCanReadOnlyCommittedRecords(t *testing.T) {
	inQueueBubble(t, map[string]string{"transaction.partition.verification.enable": "false"}, func(q queue) {
		q.config.ApplyGroup("g", map[string]string{"share.isolation.level": "read_committed"})
		a, tp := q.worker("a"), cluster.TopicPartition{Topic: "t"}
		same(t, []cluster.ErrorCode{0}, q.produceTxn(9, 0, 0))
		q.add(1)
		q.produceTxn(9, 1, 0)
		got := a.later(a.request(10))
		q.endTxn(false, 0, tp)
		same(t, "1-1*1", <-got)
		q.produceTxn(9, 2, 0)
		a.wantFetch("", 10, ackOf(1, 1, share.Accept))
		q.endTxn(true, 0, tp)
		a.wantFetch("4-4*1", 10)
		a.wantAck(cluster.None, ackOf(4, 4, share.Accept))
		q.wantProgress(6, 0)

		q.initialize("all", 1, 0)
		b := q.worker("b")
		b.group = "all"
		b.wantFetch("0-2*1 4-4*1", 10)
	})
}

func TestDeletedRecordsAreSkipped(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(2, 2, 2)
		a := q.worker("a")
		a.wantFetch("0-1*1", 1)
		q.h.d.Replicas.DeleteRecords(0, false, []replica.DeleteRecordsPartition{{TP: cluster.TopicPartition{Topic: "t"}, Offset: 5}}, func([]replica.DeleteRecordsResult) {})
		a.wantFetch("5-5*1", 10, ackOf(0, 1, share.Accept, share.Release))
		q.wantProgress(5, 1)
	})
}

func TestALeaderNoticesThatTheOffsetsWereReset(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(2)
		a := q.worker("a")
		a.wantFetch("0-1*1", 10)
		a.wantAck(cluster.None, ackOf(0, 1, share.Accept))
		q.initialize("g", 2, state.NoOffset) // keeps the state
		q.worker("b").wantFetch("", 10)
		q.initialize("g", 3, 1)
		q.worker("c").wantFetch("1-1*1", 10)
	})
}

func TestWithoutItsCoordinatorAShareGroupWaitsAndLosesNothing(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(2, 2)
		a := q.worker("a")
		a.wantFetch("0-1*1", 1)
		own := []replica.PartitionEpoch{{TP: cluster.TopicPartition{Topic: cluster.ShareStateTopic}, LeaderEpoch: 1}}
		q.h.d.Replicas.AnnounceLeaderships(nil, own)
		a.wantFetch("ack:COORDINATOR_NOT_AVAILABLE", 1, ackOf(0, 1, share.Accept))
		got := a.later(a.request(1))
		time.Sleep(time.Minute)
		q.h.d.Replicas.AnnounceLeaderships(own, nil)
		same(t, "2-3*1", <-got)
		q.wantProgress(2, 2)
	})
}

func TestShareGroupsGiveTheirMemoryBack(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(2)
		a := q.worker("a")
		a.wantFetch("0-1*1", 10)
		if q.state.Of(budget.Members) == 0 || q.state.Of(budget.Offsets) == 0 {
			t.Error("the session or the state takes no memory")
		}
		same(t, cluster.None, a.acknowledge(share.ClosingEpoch, ackOf(0, 0, share.Accept)))
		time.Sleep(time.Minute)
		m := q.shares.Metrics()
		same(t, []int64{0, 0, 0, 0, 0}, []int64{int64(m.Sessions), int64(m.Partitions), m.Locked, m.Spans, q.state.Of(budget.Members)})

		q.state.Change("", budget.Members, 1<<40)
		q.worker("b").wantFetch("SHARE_SESSION_LIMIT_REACHED", 10)
		q.state.Change("", budget.Members, -1<<40)
		q.worker("b").wantFetch("1-1*2", 10)
	})
}

func TestTheLogOfShareStateIsCutAndLoadsTheSame(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(1, 1, 1, 1, 1)
		a := q.worker("a")
		a.wantFetch("0-4*1", 10)
		for _, offset := range []int64{0, 2, 4} {
			a.wantAck(cluster.None, ackOf(offset, offset, share.Accept))
		}
		time.Sleep(6 * time.Minute)
		tp := cluster.TopicPartition{Topic: cluster.ShareStateTopic}
		log, _, _ := q.h.d.Replicas.LeaderLog(tp)
		end := log.LogEndOffset()
		time.Sleep(20 * time.Minute)
		same(t, []int64{end - 1, end}, []int64{log.LogStartOffset(), log.LogEndOffset()})
		own := []replica.PartitionEpoch{{TP: tp, LeaderEpoch: 1}}
		q.h.d.Replicas.AnnounceLeaderships(nil, own)
		q.h.d.Replicas.AnnounceLeaderships(own, nil)
		q.wantProgress(1, 2)
		q.worker("b").wantFetch("1-1*2", 10)
	})
}

func TestAShareFetchCountsAgainstTheQuota(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.produce(9, "t", 1, batch(t, record.BuilderOptions{}, strings.Repeat("x", 100_000)))
		q.limit("consumer_byte_rate", 1000)
		if resp := q.worker("a").wantFetch("0-0*1", 10); resp.ThrottleMillis == 0 {
			t.Error("the member is not throttled")
		}
	})
}

func TestShareRequestsNeedTheirPermissions(t *testing.T) {
	inQueueBubble(t, withAuthorizer, func(q queue) {
		q.grant(acl.Write, acl.Topic, "t")
		q.add(1)
		a := q.worker("a")
		a.wantFetch("GROUP_AUTHORIZATION_FAILED", 1)
		same(t, cluster.GroupAuthorizationFailed, a.acknowledge(1))
		q.grant(acl.Read, acl.Group, "g")
		a.epoch = 0
		a.wantFetch("fetch:TOPIC_AUTHORIZATION_FAILED", 1)
		a.wantAck(cluster.TopicAuthorizationFailed, ackOf(0, 0, share.Accept))
		q.grant(acl.Read, acl.Topic, "t")
		a.wantFetch("0-0*1", 1)

		key := state.Key{Group: "g", Partition: state.Partition{TopicID: q.id}}
		find := &kmsg.FindCoordinatorRequest{CoordinatorType: coordinatorOfShare, CoordinatorKeys: []string{key.String(), "g"}}
		summary := &kmsg.ReadShareGroupStateSummaryRequest{GroupID: "g", Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{TopicID: q.id,
			Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{}}}}}
		codes := func() []int16 {
			found := q.do(6, find).(*kmsg.FindCoordinatorResponse).Coordinators
			return []int16{found[0].ErrorCode, found[1].ErrorCode, q.doOn(q.inner(), 1, summary).(*kmsg.ReadShareGroupStateSummaryResponse).Topics[0].Partitions[0].ErrorCode}
		}
		same(t, []int16{31, 31, 31}, codes())
		ofClient := q.do(1, summary).(*kmsg.ReadShareGroupStateSummaryResponse).Topics[0].Partitions[0]
		q.wantCode("on a listener for clients", ofClient.ErrorCode, cluster.ClusterAuthorizationFailed)
		q.grant(acl.ClusterAction, acl.Cluster, acl.ClusterName)
		same(t, []int16{0, 42, 0}, codes())
	})
}

func TestClientsCannotChangeShareState(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		q.add(1, 1)
		req := &kmsg.InitializeShareGroupStateRequest{GroupID: "g", Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
			TopicID: q.id, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{StateEpoch: 2, StartOffset: 2}}}}}
		resp := q.do(0, req).(*kmsg.InitializeShareGroupStateResponse)
		q.wantCode("on a listener for clients", resp.Topics[0].Partitions[0].ErrorCode, cluster.InvalidRequest)
		q.worker("a").wantFetch("0-1*1", 2)
		for _, a := range q.h.d.Table.APIs(false) {
			if a.Key == req.Key() {
				t.Error("clients are offered the request")
			}
		}
	})
}

func TestShareStateGoesWhenItsTopicHasLeftTheTrash(t *testing.T) {
	inQueueBubble(t, nil, func(q queue) {
		keysAfterAWhile := func() int64 {
			time.Sleep(time.Hour)
			return q.shareCoordinator.Metrics().Keys
		}
		topic, _ := q.cache.Image().Topic("t")
		q.cache.Forget([]*metadata.Topic{topic})
		same(t, int64(1), keysAfterAWhile()) // only the metadata lacks it

		if err := coord.EnsurePath(q.ctx, q.store, coord.TrashedTopicPath(q.id), nil); err != nil {
			t.Fatal(err)
		}
		q.put(coord.Delete(coord.TopicPath("t"), coord.AnyVersion))
		same(t, int64(1), keysAfterAWhile())
		q.put(coord.Delete(coord.TrashedTopicPath(q.id), coord.AnyVersion))
		same(t, int64(0), keysAfterAWhile())
		same(t, int64(0), q.state.Of(budget.Offsets))
	})
}
