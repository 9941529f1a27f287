package recovery_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// commit sends one commit of group g for t-0, by name. It repeats it after retriable errors.
func (a *accident) commit(cl *kgo.Client, member string, generation int32, offset int64) (err error) {
	a.Helper()
	a.Await("the commit has a result", func() bool {
		p := kmsg.OffsetCommitRequestTopicPartition{Offset: offset, LeaderEpoch: -1}
		req := kmsg.OffsetCommitRequest{Group: "g", MemberID: member, Generation: generation,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}}
		resp, failure := req.RequestWith(a.Context(), cl)
		a.Check(failure)
		err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		return !kerr.IsRetriable(err)
	})
	return err
}

// fetch asks broker 1 once for the offsets of group g in some partitions of t, or in all topics.
func (a *accident) fetch(cl *kgo.Client, partitions ...int32) (offsets []int64, _ error) {
	a.Helper()
	g := kmsg.OffsetFetchRequestGroup{Group: "g", MemberEpoch: -1}
	if partitions != nil {
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: partitions}}
	}
	req := kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{g}}
	resp, err := req.RequestWith(a.Context(), cl.Broker(1))
	a.Check(err)
	for _, topic := range resp.Groups[0].Topics {
		for _, p := range topic.Partitions {
			offsets = append(offsets, p.Offset)
		}
	}
	return offsets, kerr.ErrorForCode(resp.Groups[0].ErrorCode)
}

// wantOffsets checks the first response without an error.
func (a *accident) wantOffsets(cl *kgo.Client, want ...int64) {
	a.Helper()
	a.Await("the group has offsets", func() bool {
		got, err := a.fetch(cl, 0, 1, 2)
		if err == nil && !slices.Equal(got, want) {
			a.Errorf("the group has the offsets %v, want %v", got, want)
		}
		return err == nil
	})
}

func (a *accident) consumer() *kgo.Client { return a.First().Client(a, testcluster.OffsetsByName()) }

func TestNoGroupIsToldThatItHasNoOffsetWhileOneIsAboutToReturn(t *testing.T) {
	t.Parallel()
	isOffsets := func(path string) bool { return strings.Contains(path, "/offsets-") }
	for late, fails := range map[string]func(memstore.Call) bool{
		"the save": func(c memstore.Call) bool {
			return slices.ContainsFunc(c.Ops, func(op coord.Op) bool { return isOffsets(op.Path) })
		},
		"the return": func(c memstore.Call) bool { return slices.ContainsFunc(c.Paths, isOffsets) },
		"the news of the restore": func(c memstore.Call) bool {
			return c.Method == "Children" && strings.HasPrefix(c.Paths[0], coord.TrashPath+"/")
		},
	} {
		t.Run(late, func(t *testing.T) {
			a := newAccident(t, 1)
			cl := a.consumer()
			a.Check(a.commit(cl, "", -1, 4))
			end := a.failStores(fails)
			a.Delete("t")
			a.wantOffsets(cl, -1, -1, -1) // as in Kafka
			a.bringBack(ops.Restore{})
			for _, partitions := range [][]int32{{0}, nil} {
				if got, err := a.fetch(cl, partitions...); !errors.Is(err, kerr.CoordinatorLoadInProgress) {
					t.Errorf("a request for %v gets %v, %v", partitions, got, err)
				}
			}
			end()
			a.wantOffsets(cl, 4, -1, -1)
		})
	}
}

// joins make a client the only member of group g, and return its id and its generation.
var joins = map[string]func(*accident, *kgo.Client) (string, int32){
	"classic": func(a *accident, cl *kgo.Client) (string, int32) {
		subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}
		join := kmsg.JoinGroupRequest{Group: "g", InstanceID: new("static"), SessionTimeoutMillis: 600_000, ProtocolType: "consumer",
			RebalanceTimeoutMillis: 600_000,
			Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}}
		joined, err := join.RequestWith(a.Context(), cl)
		a.Check(err)
		sync := kmsg.SyncGroupRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation,
			ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
		_, err = sync.RequestWith(a.Context(), cl)
		a.Check(err)
		return joined.MemberID, joined.Generation
	},
	"consumer": func(a *accident, cl *kgo.Client) (string, int32) {
		return "m", a.joinByHeartbeat(cl, "g", "m", nil, "t")
	},
}

// joinByHeartbeat adds a member to a group of the consumer protocol, and returns its epoch. franz-go waits for a
// loading coordinator in all requests but heartbeats, so another one comes first.
func (s *site) joinByHeartbeat(cl *kgo.Client, group, member string, instance *string, topic string) int32 {
	s.Helper()
	_, err := kadm.NewClient(cl).FetchOffsets(s.Context(), group)
	s.Check(err)
	join := kmsg.ConsumerGroupHeartbeatRequest{Group: group, MemberID: member, InstanceID: instance,
		RebalanceTimeoutMillis: 600_000, SubscribedTopicNames: []string{topic},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	joined, err := join.RequestWith(s.Context(), cl)
	s.Check(err)
	s.Check(kerr.ErrorForCode(joined.ErrorCode))
	return joined.MemberEpoch
}

func TestARestoreWaitsUntilNoMemberHasTheReplacedTopic(t *testing.T) {
	t.Parallel()
	for protocol, join := range joins {
		for _, key := range []string{"trash.restore.merge", "trash.restore.swap"} {
			t.Run(protocol+" "+key, func(t *testing.T) {
				a := newAccident(t, 1)
				cl, adm := a.consumer(), a.Admin()
				a.Check(a.commit(cl, "", -1, 4))
				a.Delete("t")
				a.write(a.producer(), 10)
				member, generation := join(a, cl)
				adm.SetTimeoutMillis(300)
				create, value := adm.CreateTopics, "true"
				if key == "trash.restore.swap" {
					create, value = adm.ValidateCreateTopics, "begin"
				}
				created, err := create(t.Context(), -1, -1, map[string]*string{"trash.restore": new("latest"), key: &value}, "t")
				a.Check(err)
				if got := created["t"]; !strings.HasPrefix(got.ErrMessage, `The restore waits for members of group "g" `) {
					t.Fatalf("the restore gets %v: %s", got.Err, got.ErrMessage)
				}
				a.write(a.producer(), 10) // producers do not wait, and the member's commits count
				a.Check(a.commit(cl, member, generation, 8))
				a.wantOffsets(cl, 8, 0, 0) // the member begins at the start of the stand-in

				leave := kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}}
				_, err = leave.RequestWith(t.Context(), cl)
				a.Check(err)
				a.bringBack(ops.Restore{Swap: key == "trash.restore.swap"})
				for _, when := range []string{"at once", "after a restart"} {
					if err := a.commit(a.consumer(), member, generation, 9); !errors.Is(err, kerr.UnknownMemberID) {
						t.Errorf("%s the commit gets %v", when, err)
					}
					if key == "trash.restore.swap" {
						a.wantOffsets(a.consumer(), 4, -1, -1)
					} else {
						a.wantOffsets(a.consumer(), 4, 0, 0)
					}
					a.Stop(1)
					a.Start(1)
				}
			})
		}
	}
}

func TestAPlainRestoreKeepsTheMembersAndResetsTheirPositions(t *testing.T) {
	a := newAccident(t, 1)
	cl := a.consumer()
	member, generation := joins["classic"](a, cl)
	a.Check(a.commit(cl, member, generation, 4))
	_, err := a.Admin().DeleteRecords(t.Context(), kadm.Offsets{"t": {1: {Topic: "t", Partition: 1, At: 2}}})
	a.Check(err)
	a.Delete("t")
	a.bringBack(ops.Restore{})
	a.Check(a.commit(cl, member, generation, 5))
	a.wantOffsets(cl, 4, 2, 0) // with auto.offset.reset=latest, it would skip new records where it had no offset
}

func TestAConsumerWithoutMembershipMustFetchItsOffsetsAfterAMerge(t *testing.T) {
	a := newAccident(t, 1)
	cl := a.consumer()
	_, err := a.Admin().DeleteRecords(t.Context(), kadm.Offsets{"t": {1: {Topic: "t", Partition: 1, At: 2}}})
	a.Check(err)
	a.Delete("t")
	a.write(a.producer(), 10)
	a.Check(a.commit(cl, "", -1, 8))
	a.bringBack(ops.Restore{})
	if err := a.commit(cl, "", -1, 9); !errors.Is(err, kerr.IllegalGeneration) {
		t.Errorf("a position in the stand-in gets %v", err)
	}
	a.wantOffsets(cl, 0, 2, 0) // the group only knew the stand-in
	a.Check(a.commit(cl, "", -1, 1))
}

func TestShareGroupsSkipNoRecordOfAMerge(t *testing.T) {
	a := newAccident(t, 1)
	join := func(group string) *kgo.Client {
		return a.First().Client(t, kgo.ShareGroup(group), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(50*time.Millisecond))
	}
	poll := func(cl *kgo.Client) []*kgo.Record {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		return cl.PollFetches(ctx).Records()
	}
	// Both groups have share.auto.offset.reset=latest.
	start := func(group string) {
		producer, seen := a.producer(), map[int32]bool{}
		a.write(producer, 1)
		member := join(group)
		defer member.Close()
		a.Await(group+" reads", func() bool {
			a.write(producer, 5)
			for _, r := range poll(member) {
				seen[r.Partition] = true
			}
			return len(seen) == 3
		})
	}
	start("earlier")
	a.Delete("t")
	start("later")
	a.write(a.producer(), 20)
	a.bringBack(ops.Restore{})
	for _, group := range []string{"earlier", "later"} {
		member, got := join(group), map[int]bool{}
		a.Await(group+" gets the last records of the stand-in", func() bool {
			for _, r := range poll(member) {
				if n, _ := strconv.Atoi(string(r.Value)); n > a.next-20 {
					got[n] = true
				}
			}
			return len(got) == 20
		})
	}
}

// franz-go gave up its partitions after UNKNOWN_TOPIC_ID, and read nothing until the next rebalance.
func TestAnOffsetFetchWithTheIDOfTheReplacedTopicGetsTheRestoredOffsets(t *testing.T) {
	a := newAccident(t, 1)
	cl := a.consumer()
	a.Check(kadm.NewClient(cl).CommitAllOffsets(t.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: 4, LeaderEpoch: -1}}}))
	a.Delete("t")
	a.write(a.producer(), 5)
	standIn, err := a.Admin().ListTopics(t.Context(), "t")
	a.Check(err)
	a.bringBack(ops.Restore{Swap: true})
	a.wantOffsets(cl, 4, -1, -1)

	asked := kmsg.OffsetFetchRequestGroupTopic{TopicID: standIn["t"].ID, Partitions: []int32{0}}
	req := kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: "g", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{asked}}}}
	resp, err := req.RequestWith(t.Context(), a.First().Client(t).Broker(1))
	a.Check(err)
	if got := resp.Groups[0].Topics[0]; got.TopicID != asked.TopicID || got.Partitions[0].Offset != 4 {
		t.Errorf("the response has %+v", got)
	}
}
