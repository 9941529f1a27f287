package whole

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// awaitCommits waits until the member has read all records, and has had the time to commit them.
func (t *topic) awaitCommits() {
	t.awaitGroup(keepingGroup, time.Now())
	t.w.sleep(2 * heartbeatInterval)
}

// mergeUnderMember lets a member read further in a stand-in than its group has read in the deleted topic.
func mergeUnderMember(w *world, h habits) {
	orders := w.newTopic("orders")
	orders.produce(20)
	orders.startMember(h)
	orders.awaitCommits()
	orders.consumers.stop()
	unread := orders.produce(200)
	orders.delete()
	orders.awaitUnlisted()
	newer := orders.produce(100)
	orders.startMember(h)
	orders.awaitRead(newer)
	orders.restore()
	orders.awaitRead(unread)
	orders.awaitGroup(keepingGroup, time.Now())
}

func (t *topic) awaitRead(records []*kgo.Record) {
	t.w.await(skipped, "group "+t.group(keepingGroup), func(context.Context) (err error) {
		t.ledger.change(func(e *entry) {
			if err == nil && !e.readBy[keepingGroup] {
				err = fmt.Errorf("it lacks %s", t.ledger.describe(e))
			}
		}, records...)
		return err
	})
}

func TestAMemberThatKeepsItsPositionsSkipsNothingAfterAMerge(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) { mergeUnderMember(w, kafkaPython) })
}

func TestACooperativeMemberGetsNoFatalErrorAfterAMerge(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) { mergeUnderMember(w, cooperativeJava) })
}

// cutPowerUnderMember takes records that a member has read. Others have their offsets before the member returns,
// which takes a further time.
func cutPowerUnderMember(t *testing.T, h habits, away time.Duration) {
	p := with("one-broker")
	p.topicSettings = oneSegment
	simulate(t, p.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(100)
		blackout := w.prepareBlackout("orders")
		orders.produce(50)
		orders.startMember(h)
		orders.awaitCommits()
		repair := w.broker(1).cutLinks(memberHost)
		w.cause("blackout", blackout)
		orders.produce(80)
		w.sleep(away)
		repair()
		orders.awaitGroup(keepingGroup, time.Now())
	})
}

// beyondSession is a time in which the coordinator removes a silent member.
const beyondSession = 25 * time.Second

func TestAMemberThatCommitsAfterItsRemovalSkipsNothingAfterABlackout(t *testing.T) {
	cutPowerUnderMember(t, aiokafka, beyondSession)
}

func TestAMemberThatKeepsItsPositionsSkipsNothingAfterABlackout(t *testing.T) {
	cutPowerUnderMember(t, kafkaPython, 0)
}

func TestARemovedMemberThatKeepsItsPositionsSkipsNothingAfterABlackout(t *testing.T) {
	cutPowerUnderMember(t, kafkaPython, beyondSession)
}

// Outside a reset, the coordinator asks nothing more of a new member than Kafka does.
func TestARemovedMemberContinuesAtItsPositionWithoutAReset(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(20)
		orders.startMember(habits{keepsPositions: true})
		orders.awaitCommits()
		repair := w.broker(1).cutLinks(memberHost)
		orders.produce(20)
		w.sleep(beyondSession)
		repair()
		orders.awaitCommits()
		w.sleep(heartbeatInterval)
		if w.timesReached(positionIsKept) == 0 {
			w.fail(wrongOffset, "the member had to give up its positions")
		}
	})
}

func TestAConsumerWithoutMembershipCannotCommitAPositionInALostEnd(t *testing.T) {
	p := with("one-broker")
	p.topicSettings = oneSegment
	simulate(t, p.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		blackout := w.prepareBlackout("orders")
		orders.produce(50)
		w.cause("blackout", blackout)
		orders.produce(80)
		w.request("commit a lost position", func(ctx context.Context, client *kgo.Client) error {
			var offsets kadm.Offsets
			offsets.AddOffset(orders.name, 0, orders.parked.offset+10, -1)
			return except(kadm.NewClient(client).CommitAllOffsets(ctx, orders.parkedGroup(), offsets), kerr.IllegalGeneration)
		})
		orders.parked.writtenAt = time.Now()
		orders.checkParkedOffset()
	})
}

// The member's position in the stand-in is a valid one in the restored topic.
func TestAMergeDeliversNoRecordAgainThatWasCommittedBeforeTheDeletion(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		orders := w.newTopic("orders")
		old := orders.produce(200)
		orders.startMember(aiokafka)
		orders.awaitCommits()
		orders.ledger.change(func(e *entry) { e.committedBy[keepingGroup] = true }, old...)
		for range 3 { // a heartbeat may come first
			orders.deleteForStandIn(20)
			orders.awaitCommits()
			orders.restore()
			orders.awaitCommits()
		}
	})
}

func TestARunningGroupWithLatestSkipsNothingWhereItHadNoCommit(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		w.launch("a member", func(ctx context.Context) error { return orders.consume(ctx, latestGroup, time.Hour) })
		w.await(skipped, "the group commits in partition 0", func(ctx context.Context) error {
			r := orders.ledger.newRecord(0)
			if err := orders.markWriter(ctx).ProduceSync(ctx, r).FirstErr(); err != nil {
				return err
			}
			if orders.offsetOf(orders.group(latestGroup)) < 0 {
				return errors.New("it has no offset")
			}
			return nil
		})
		orders.delete()
		w.sleep(15 * time.Second) // the member gives up its partitions
		orders.latest.begin(1, time.Now())
		orders.restore()
		orders.produce(20)
		orders.awaitGroup(latestGroup, time.Now())
	})
}

// offsetsProducer commits offsets in transactions without being a member, for a consumer that assigns its partitions.
type offsetsProducer struct {
	t      *topic
	client *kgo.Client
	commit kmsg.TxnOffsetCommitRequest
}

// run commits one offset of partition 0. It aborts the former transaction, and keeps its connections.
func (p *offsetsProducer) run(ctx context.Context, offset int64) error {
	start := kmsg.InitProducerIDRequest{TransactionalID: &p.commit.TransactionalID, TransactionTimeoutMillis: 15_000,
		ProducerID: -1, ProducerEpoch: -1}
	started, err := start.RequestWith(ctx, p.client)
	if err == nil {
		err = kerr.ErrorForCode(started.ErrorCode)
	}
	if err != nil {
		return err
	}
	c := p.commit
	c.ProducerID, c.ProducerEpoch = started.ProducerID, started.ProducerEpoch
	c.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: p.t.name,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	if err := addOffsets(ctx, p.client, &c); err != nil {
		return err
	}
	if err := commitInTransaction(ctx, p.client, &c); err != nil {
		return err
	}
	end := kmsg.EndTxnRequest{TransactionalID: c.TransactionalID, ProducerID: c.ProducerID, ProducerEpoch: c.ProducerEpoch,
		Commit: true}
	ended, err := end.RequestWith(ctx, p.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(ended.ErrorCode)
}

// The connection of a producer never fetches offsets. That of its consumer does.
func TestATransactionalProducerCommitsAgainWhenItsConsumerHasFetchedTheOffset(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		const group = "billing"
		orders := w.newTopic("orders")
		orders.produce(100)
		p := &offsetsProducer{orders, w.client(withoutTopicIDs(), kgo.ConnIdleTimeout(15*time.Minute)),
			kmsg.TxnOffsetCommitRequest{TransactionalID: group, Group: group, Generation: noGeneration}}
		defer p.client.Close()
		commit := func(offset int64) {
			w.await(stuck, fmt.Sprint("commit ", offset), func(ctx context.Context) error { return p.run(ctx, offset) })
		}
		want := func(offset int64) {
			w.sleep(2 * time.Second) // for the marker
			if got := orders.offsetOf(group); got != offset {
				w.fail(wrongOffset, "%s has offset %d, want %d", group, got, offset)
			}
		}
		commit(5)
		orders.deleteForStandIn(60)
		commit(20)
		orders.restore()
		w.await(stuck, "the coordinator decides about a position in the stand-in", func(ctx context.Context) error {
			return except(p.run(ctx, 21), kerr.IllegalGeneration)
		})
		want(5)
		commit(6)
		want(6)
	})
}

func TestAMemberSkipsNothingIfItsCoordinatorDiesWithTheResetOfADeletion(t *testing.T) {
	loseResetOfDeletion(t, func(*topic) {})
}

func TestAMemberSkipsNothingIfTheTopicIsPurgedBeforeTheNextCoordinatorLoads(t *testing.T) {
	loseResetOfDeletion(t, (*topic).purge)
}

// loseResetOfDeletion kills a coordinator before it has replicated the reset of a deletion. The group has no offset
// that would tell the next one. meanwhile runs after the deletion.
func loseResetOfDeletion(t *testing.T, meanwhile func(*topic)) {
	simulate(t, with("four-brokers"), func(w *world) {
		orders := w.newTopic("orders")
		old := orders.produce(20)
		orders.startMember(kafkaPython)
		orders.awaitRead(old)
		var reconnects []func()
		for _, m := range w.brokers() {
			reconnects = append(reconnects, m.cutLinks(memberHost))
		}
		var coordinator *machine
		w.request("find the coordinator", func(ctx context.Context, client *kgo.Client) error {
			group := orders.group(keepingGroup)
			found := kadm.NewClient(client).FindGroupCoordinators(ctx, group)[group]
			if found.Err == nil {
				coordinator = w.broker(found.NodeID)
			}
			return found.Err
		})
		repair := coordinator.cutLinks(coordinator.peers()...)
		w.together(func() { orders.delete(); meanwhile(orders) }, func() {
			w.sleep(5 * time.Second) // the deletion first waits for its leaders
			coordinator.kill()
			repair()
		})
		orders.createAgain()
		coordinator.start() // an earlier start would repeat the news of the deletion
		orders.produce(100)
		w.together(reconnects...)
		orders.awaitGroup(keepingGroup, time.Now())
	})
}
