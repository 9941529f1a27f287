package whole

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/vfs"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
	"klamm/internal/tools/ops"
)

// inBothVersions runs a script with transaction.version 2, and with a client whose transactions share one epoch.
func inBothVersions(t *testing.T, p plan, script func(*world, *topic)) {
	p.topicSettings += " " + oneSegment
	simulate(t, p, func(w *world) {
		script(w, w.newTopic("orders"))
		old := w.newTopic("invoices")
		old.hasOldTransactions = true
		script(w, old)
		w.finish()
	})
}

// run writes a whole transaction.
func (p *transactionalProducer) run(commit kgo.TransactionEndTry) {
	must(0, errors.Join(p.begin(p.t.w.ctx), p.end(p.t.w.ctx, commit)))
}

// mustSurvive takes back what the last loss allows for some records.
func (t *topic) mustSurvive(records []*kgo.Record) {
	t.ledger.change(func(e *entry) { e.become(kept) }, records...)
}

// The coordinator still has the commit's markers to write, and the partitions end in the transaction before it.
func TestALostAbortMarkerIsNotReplacedByALaterCommit(t *testing.T) {
	inBothVersions(t, plan{}.withoutSyncs(), func(w *world, orders *topic) {
		shop := orders.transactionalProducer(w.ctx)
		must(0, shop.begin(w.ctx))
		blackout := w.prepareBlackout(orders.name)
		must(0, shop.end(w.ctx, kgo.TryAbort))
		shop.run(kgo.TryCommit)
		w.cause("blackout", blackout)
		orders.check()
	})
}

// The coordinator ends at a commit whose markers it would send again.
func TestAnOldCommitDoesNotEndALaterTransaction(t *testing.T) {
	inBothVersions(t, plan{}.withoutSyncs(), func(w *world, orders *topic) {
		shop := orders.transactionalProducer(w.ctx)
		shop.run(kgo.TryCommit)
		blackout := w.prepareBlackout(cluster.TransactionStateTopic)
		must(0, shop.begin(w.ctx))
		w.cause("blackout", blackout)
		orders.check()
	})
}

// The partitions have later epochs of the producer than the coordinator.
func TestAProducerContinuesAfterItsCoordinatorHasLostEpochs(t *testing.T) {
	inBothVersions(t, with("one-broker").withoutSyncs(), func(w *world, orders *topic) {
		orders.transactionalProducer(w.ctx).run(kgo.TryCommit)
		blackout := w.prepareBlackout(cluster.TransactionStateTopic)
		for range 5 {
			orders.transactionalProducer(w.ctx).run(kgo.TryCommit)
		}
		w.cause("blackout", blackout)
		orders.transactionalProducer(w.ctx).run(kgo.TryCommit)
	})
}

func TestABlackoutKeepsACommitWhoseMarkerItHasLost(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		shop := orders.transactionalProducer(w.ctx)
		must(0, shop.begin(w.ctx))
		written, blackout := shop.records, w.prepareBlackout("orders")
		must(0, shop.end(w.ctx, kgo.TryCommit))
		shop.run(kgo.TryAbort)
		w.cause("blackout", blackout)
		orders.mustSurvive(written)
		w.finish()
	})
}

// loseEndOf lets only one topic lose what a step writes, by an unclean election. The coordinators lose nothing.
func (t *topic) loseEndOf(before, missed func()) {
	w := t.w
	t.alter("min.insync.replicas=1")
	t.assign(map[int32][]int32{0: {2, 3}, 1: {2, 3}})
	w.sleep(5 * time.Second)
	before()
	w.broker(3).shutDown()
	missed()
	w.broker(2).shutDown()
	w.noteBlackout()
	w.broker(3).start()
	w.sleep(3 * time.Second)
	w.command("elect uncleanly", func(ctx context.Context, tools *ops.Client) error {
		offline, err := tools.ToElect(ctx, t.name, true)
		if err == nil {
			_, err = tools.Elect(ctx, offline, true)
		}
		return err
	})
}

func TestAnUncleanElectionKeepsACommitWhoseMarkerItHasLost(t *testing.T) {
	inBothVersions(t, plan{}, func(w *world, orders *topic) {
		shop := orders.transactionalProducer(w.ctx)
		orders.loseEndOf(func() { must(0, shop.begin(w.ctx)) }, func() {
			must(0, shop.end(w.ctx, kgo.TryCommit))
			w.sleep(3 * time.Second)
		})
		orders.mustSurvive(shop.records)
		orders.check()
		w.broker(2).start()
		w.awaitRecovery()
	})
}

func TestAnUncleanElectionCommitsNoAbortedRecord(t *testing.T) {
	inBothVersions(t, plan{}, func(w *world, orders *topic) {
		shop := orders.transactionalProducer(w.ctx)
		before := func() { must(0, shop.begin(w.ctx)) }
		orders.loseEndOf(before, func() {
			must(0, errors.Join(shop.end(w.ctx, kgo.TryAbort), shop.begin(w.ctx)))
			w.tasks.Go(func() { // its markers wait for the next leader
				wait.Sleep(w.ctx, 2*time.Second)
				_ = shop.end(w.ctx, kgo.TryCommit) // the ledger has the result
			})
		})
		orders.check()
		w.broker(2).start()
		w.awaitRecovery()
	})
}

func TestATransactionThatHasLostRecordsCannotCommit(t *testing.T) {
	inBothVersions(t, plan{}, func(w *world, orders *topic) {
		shop := orders.transactionalProducer(w.ctx)
		orders.loseEndOf(func() { shop.run(kgo.TryCommit); orders.check() }, func() { must(0, shop.begin(w.ctx)) })
		w.sleep(time.Second)
		if shop.end(w.ctx, kgo.TryCommit) == nil {
			w.fail(lost, "a transaction has committed without its records")
		}
		w.broker(2).start()
		w.awaitRecovery()
	})
}

func (w *world) losses() (all []klammapi.Loss) {
	w.command("list the losses", func(ctx context.Context, tools *ops.Client) (err error) {
		all, err = tools.Losses(ctx)
		return err
	})
	return all
}

func TestAnUncleanElectionIsReconciledAndReportedOnce(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.startConsumers()
		var end int64
		orders.loseEndOf(func() {
			orders.commit()
			end = orders.parked.offset
		}, func() {
			orders.produce(50)
			orders.commit()
			orders.awaitGroups()
		})
		orders.produce(80)
		orders.awaitGroups()
		lostOffsets := orders.parked.offset - end
		orders.parked = parkedOffset{end, time.Now()}
		orders.checkParkedOffset()

		orders.commit()
		w.broker(3).shutDown()
		w.broker(3).start()
		orders.check()
		orders.checkParkedOffset()
		all := w.losses()
		if len(all) != 2 || all[0].Offset != end || all[0].Offsets != lostOffsets ||
			all[0].Cause != string(cluster.UncleanElection) ||
			!slices.Contains(all[0].Groups, orders.parkedGroup()) {
			w.fail(unreported, "the losses are %+v, want %d offsets from %d on", all, lostOffsets, end)
		}
	})
}

// checkLateCommit lets a member commit by hand, without a leader epoch, what it has read before a loss.
func (t *topic) checkLateCommit(prepareLoss func() (lose func())) {
	w := t.w
	t.commit()
	end, lose := t.parked.offset, prepareLoss()
	join := kmsg.ConsumerGroupHeartbeatRequest{Group: t.parkedGroup(), MemberID: "old", RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{t.name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	client := w.client()
	defer client.Close()
	var member *kmsg.ConsumerGroupHeartbeatResponse
	w.await(stuck, "join "+join.Group, func(ctx context.Context) (err error) {
		member, err = join.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(member.ErrorCode)
	})
	t.produce(50)
	lose()
	commit := kmsg.OffsetCommitRequest{Group: join.Group, MemberID: join.MemberID, Generation: member.MemberEpoch,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: t.name, TopicID: t.id,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: end + 10, LeaderEpoch: -1}}}}}
	w.await(stuck, "the coordinator decides about the commit", func(ctx context.Context) error {
		resp, err := commit.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return ifRetriable(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
	})
	t.parked.writtenAt = time.Now()
	t.checkParkedOffset()
}

func TestAMemberCannotCommitAPositionFromBeforeABlackout(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.checkLateCommit(func() func() {
			blackout := w.prepareBlackout("orders")
			return func() { w.cause("blackout", blackout) }
		})
	})
}

// franz-go kept its partitions if the response to a JoinGroup told it of its removal, and committed former positions.
func TestACooperativeMemberThatRejoinsAfterABlackoutLosesItsPartitions(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		blackout := w.prepareBlackout("orders")
		orders.produce(50)
		var assigned, lost atomic.Int32
		count := func(n *atomic.Int32) func(context.Context, *kgo.Client, map[string][]int32) {
			return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) { n.Add(int32(len(partitions))) }
		}
		// Its heartbeats are so rare that none tells it first.
		member := w.client(kgo.ConsumerGroup("late"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
			kgo.SessionTimeout(5*time.Minute), kgo.HeartbeatInterval(4*time.Minute),
			kgo.OnPartitionsAssigned(count(&assigned)), kgo.OnPartitionsLost(count(&lost)), kgo.OnPartitionsRevoked(count(&lost)))
		defer member.Close()
		w.await(stuck, "the member reads", func(ctx context.Context) error { return member.PollFetches(ctx).Err() })
		w.sleep(2 * time.Second)
		w.cause("blackout", blackout)
		w.sleep(2 * time.Second)
		member.ForceRebalance()
		w.await(stuck, "the member joins again", func(context.Context) error {
			if assigned.Load() < 2 {
				return errors.New("it has no new assignment")
			}
			return nil
		})
		if lost.Load() == 0 {
			w.fail(wrongOffset, "the member has kept its positions")
		}
	})
}

func TestAMemberCannotCommitAPositionFromBeforeARebuild(t *testing.T) {
	simulate(t, plan{brokerSettings: "group.consumer.session.timeout.ms=60000"}, func(w *world) {
		w.newTopic("orders").checkLateCommit(func() func() { return w.rebuild })
	})
}

func TestLoweredOffsetsSurviveASecondBlackout(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		end, blackout := orders.parked.offset, w.prepareBlackout("orders")
		orders.produce(50)
		orders.commit()
		w.holdsWriteBack.Store(true)
		w.cause("blackout", blackout)
		orders.alter("flush.messages=1")
		w.sleep(5 * time.Second)
		orders.produce(80)
		w.cause("blackout", (*world).loseUnsynced)
		orders.parked = parkedOffset{end, time.Now()}
		orders.checkParkedOffset()
	})
}

func TestOffsetsInTheTrashAreLoweredToo(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(50)
		orders.commit()
		orders.delete()
		w.sleep(2 * time.Second)
		w.eachBroker((*machine).syncDisks)
		tearLastBatch := func(_ string, f vfs.File) { must(0, f.Truncate(must(f.Size())-1)) }
		w.blackOut(func() { w.eachSegment("orders", tearLastBatch) })
		orders.restore()
		w.sleep(5 * time.Second) // the coordinator learns of the loss when a leader has entered it
		orders.parked = parkedOffset{orders.parked.offset - 1, time.Now()}
		orders.checkParkedOffset()
	})
}

func TestOffsetsInAnUndoEntryAreLoweredToo(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		end, blackout, began := orders.parked.offset, w.prepareBlackout("orders"), time.Now()
		orders.commit()
		w.request("delete the group", func(ctx context.Context, client *kgo.Client) error {
			_, err := kadm.NewClient(client).DeleteGroup(ctx, orders.parkedGroup())
			return err
		})
		w.cause("blackout", blackout)
		w.undo("its deletion", began, func(e klammapi.UndoEntry) bool { return e.Kind == "offsets" })
		orders.parked = parkedOffset{end, time.Now()}
		orders.checkParkedOffset()
	})
}

func TestAMergeEndsIfTheCoordinatorHasLostATransactionOfTheStandIn(t *testing.T) {
	simulate(t, with("one-broker", "auto-create").withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		orders.delete()
		release := orders.holdMerge()
		w.together(orders.restore, func() {
			w.sleep(3 * time.Second)
			w.eachBroker((*machine).syncDisks)
			w.cutPowerOfAll()
			release()
		})
		orders.check()
	})
}

// The last in-sync replica is elected although it has lost power, because it has a record that was never committed.
func TestAPowerCutIsNoLossIfAnEligibleReplicaProvesThat(t *testing.T) {
	simulate(t, plan{}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		w.broker(2).shutDown()
		w.broker(3).shutDown()
		alone := orders.producer(w.ctx, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		must(0, alone.ProduceSync(w.ctx, orders.ledger.newRecord(0)).FirstErr())
		w.broker(1).syncDisks()
		boot := w.broker(1).cutPower()
		w.broker(2).start()
		w.broker(3).start()
		w.sleep(2 * time.Second) // an election does not wait for the proof, so the eligible replica must register first
		boot()
		w.finish()
	})
}

func TestATopicThatWasDeletedWithOneReplicaInSyncSurvivesItsPowerCut(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(50)
		w.broker(2).shutDown()
		w.broker(3).shutDown()
		orders.delete()
		w.broker(2).start()
		w.broker(3).start()
		w.awaitRecovery()
		w.broker(1).cutPower()()
		orders.restore()
		w.finish()
	})
}

// Broker 3 has left the ISR and is intact, so only its election shows what has happened to the others.
func TestARollbackOfTheISRIsReportedByTheFormerMemberThatLeads(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(100)
		snapshots := []disks{w.broker(1).snapshot(), w.broker(2).snapshot()}
		orders.produce(100)
		w.broker(3).shutDown()
		orders.produce(100)
		w.broker(1).kill()
		w.broker(2).kill()
		for i, older := range snapshots {
			w.brokers()[i].setDisks(older)
		}
		w.eachBroker((*machine).start)
		w.awaitFinding("records-lost")
	})
}

func TestAPowerCutOfTheISRIsNoLossBesideAFormerMember(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}, func(w *world) {
		w.newTopic("orders").produce(100)
		w.broker(3).shutDown()
		boots := []func(){w.broker(1).cutPower(), w.broker(2).cutPower(), w.broker(3).start}
		w.inTurn(boots)
		w.finish()
	})
}

func TestADismissedLossStaysInTheList(t *testing.T) {
	simulate(t, with("one-broker").withoutSyncs(), func(w *world) {
		w.newTopic("orders").produce(10)
		w.cause("blackout", (*world).cutPowerOfAll)
		w.cause("restart", (*world).restartOne)
		if len(w.awaitSilentDoctor()) == 0 {
			w.fail(unreported, "the finding has ended with a restart")
		}
		w.command("dismiss", func(ctx context.Context, tools *ops.Client) error { return tools.DismissLosses(ctx) })
		isLoss := func(f finding.Finding) bool { return f.Code == "records-lost" }
		if slices.ContainsFunc(w.awaitSilentDoctor(), isLoss) || !w.losses()[0].Dismissed {
			w.fail(falseFinding, "the loss is not dismissed")
		}
	})
}
