package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
)

// deleteBehindGroup deletes a topic whose stopped group has committed 20 records, and returns the 200 after them.
func deleteBehindGroup(orders *topic, h habits) (unread []*kgo.Record) {
	orders.produce(20)
	orders.startMember(h)
	orders.awaitCommits()
	orders.consumers.stop()
	unread = orders.produce(200)
	orders.delete()
	orders.awaitUnlisted()
	return unread
}

func TestAGroupSkipsNothingAfterTheOtherTopicWasPurged(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		unread := deleteBehindGroup(orders, kafkaPython)
		orders.createStandIn()
		newer := orders.produce(100)
		orders.startMember(kafkaPython)
		orders.awaitRead(newer)
		orders.purgeStandIn()
		orders.restore()
		orders.ledger.change(func(e *entry) { e.become(deleted) }, newer...)
		orders.awaitRead(unread)
	})
}

func TestAMemberThatAMergeHasWaitedOutCommitsNoPositionOfTheStandIn(t *testing.T) {
	simulate(t, with("auto-create", "one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		unread := deleteBehindGroup(orders, aiokafka)
		newer := orders.produce(100)
		orders.startMember(aiokafka)
		orders.awaitRead(newer)
		repair := w.broker(1).cutLinks(memberHost)
		orders.restore()
		w.sleep(2 * time.Minute)
		w.cause("kill", (*world).killOne)
		repair()
		orders.awaitRead(unread)
	})
}

func TestAMemberSkipsNothingInTheNextTopicOfTheName(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(20)
		orders.startMember(kafkaPython)
		orders.awaitCommits()
		orders.deleteForStandIn(100)
		orders.awaitGroup(keepingGroup, time.Now())
		orders.restore()
	})
}

func TestWorkInFlightDoesNotTakeALiveResetBack(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		all := orders.produce(1000)
		orders.startMember(librdkafka)
		orders.awaitRead(all[:1])
		w.sleep(20 * time.Second)
		group, was := orders.group(keepingGroup), orders.offsetOf(orders.group(keepingGroup))
		orders.resetLive(keepingGroup, []ops.SeekStep{{Topic: orders.name}, {Topic: orders.name, Partition: 1}})
		for range 25 {
			if got := orders.offsetOf(group); got >= was {
				w.fail(resetIsIgnored, "%s had offset %d, and has %d", group, was, got)
			}
			w.sleep(time.Second)
		}
	})
}

// librdkafka does not repeat the commit that the coordinator has discarded.
func TestTheLagOfAnIdleTopicEndsAfterALiveReset(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(40)
		orders.startMember(librdkafka)
		orders.awaitCommits()
		group, end := orders.group(keepingGroup), orders.offsetOf(orders.group(keepingGroup))
		orders.resetLive(keepingGroup, []ops.SeekStep{{Topic: orders.name}})
		w.await(stuck, group, func(context.Context) error {
			if got := orders.offsetOf(group); got != end || end <= 0 {
				return fmt.Errorf("it has offset %d, want %d", got, end)
			}
			return nil
		})
	})
}

func TestAConsumerWithAssignIsRefusedOnAnyConnectionUntilItFetches(t *testing.T) {
	simulate(t, with("auto-create", "one-broker"), func(w *world) {
		const group = "billing"
		orders := w.newTopic("orders")
		// commit has a new connection each time.
		commit := func(client string, offset int64, fetches bool, want error) {
			cl := w.client(kgo.ClientID(client))
			defer cl.Close()
			w.await(wrongOffset, fmt.Sprint("the commit of ", offset), func(ctx context.Context) error {
				if fetches {
					_, err := committedOffset(ctx, cl, group, orders.name, 0)
					return err
				}
				var offsets kadm.Offsets
				offsets.AddOffset(orders.name, 0, offset, -1)
				if err := kadm.NewClient(cl).CommitAllOffsets(ctx, group, offsets); !errors.Is(err, want) {
					return fmt.Errorf("it gets %v, want %v", err, want)
				}
				return nil
			})
		}
		orders.produce(100)
		commit("old", 5, false, nil)
		orders.deleteForStandIn(60)
		commit("old", 20, false, nil)
		orders.restore()
		commit("restarted", 0, true, nil)
		orders.commitFor("a new group", 1)
		orders.commitFor("a new group", 2)
		w.sleep(time.Hour)
		w.cause("kill", (*world).killOne)
		for range 70 {
			commit("old", 21, false, kerr.IllegalGeneration)
			w.sleep(5 * time.Second)
		}
		commit("restarted", 6, false, nil)
		w.await(unreported, "the doctor", w.withTools(func(ctx context.Context, tools *ops.Client) error {
			state, err := tools.Examine(ctx)
			if err == nil && !strings.Contains(fmt.Sprint(state.Findings()), "Its commits for group billing are refused") {
				return fmt.Errorf("it finds %v", state.Findings())
			}
			return err
		}))
		w.command("accept its commits", func(ctx context.Context, tools *ops.Client) error {
			return tools.Seek(ctx, group, []ops.SeekStep{{Topic: orders.name, Was: 6, Next: 6}})
		})
		commit("old", 7, false, nil)
	})
}

func TestAConsumerWithAssignContinuesAfterAPlainUndo(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(100)
		orders.commitFor("billing", 5)
		orders.deleteAndRestore()
		orders.commitFor("billing", 6)
	})
}

func TestAGroupThatHadKeptUpGetsEachRecordOfAMergeOnce(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		for name, g := range map[string]groupType{"orders": keepingGroup, "payments": processorGroup} {
			orders := w.newTopic(name)
			write := func() { // it leaves markers and aborted records at the ends of the logs
				orders.produce(50)
				p := orders.transactionalProducer(w.ctx)
				defer p.client.Close()
				for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
					must(0, errors.Join(p.begin(w.ctx), p.end(w.ctx, commit)))
				}
			}
			awaitCommits := func() {
				orders.awaitGroup(g, time.Now())
				w.sleep(20 * time.Second)
			}
			write()
			orders.startGroup(g)
			awaitCommits()
			orders.delete()
			orders.awaitUnlisted()
			w.sleep(10 * time.Second)
			write()
			awaitCommits()
			orders.ledger.each(func(e *entry) { e.committedBy[g] = true })
			orders.restore()
			write()
			awaitCommits()
		}
	})
}

// restoreAndWant restores a topic, and wants a sentence in the preview and in the result.
func (t *topic) restoreAndWant(how ops.Restore, sentence string) {
	how.Topic = t.name
	t.w.command("preview the restore", func(ctx context.Context, tools *ops.Client) error {
		preview, err := tools.RestoreTopic(ctx, how, true)
		if err == nil && !strings.Contains(strings.Join(preview.Warnings(), " "), sentence) {
			t.w.fail(unreported, "the preview lacks %q: %q", sentence, preview.Warnings())
		}
		return err
	})
	if result := t.restoreWith(how); !strings.Contains(strings.Join(result.Warnings(), " "), sentence) {
		t.w.fail(unreported, "the result lacks %q: %q", sentence, result.Warnings())
	}
}

func TestARestoreNamesAGroupThatGetsNewerRecordsAgain(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		orders := w.newTopic("orders")
		unread := deleteBehindGroup(orders, aiokafka)
		newer := orders.produce(100)
		orders.startMember(aiokafka)
		orders.awaitRead(newer)
		w.sleep(2 * heartbeatInterval)
		orders.restoreAndWant(ops.Restore{}, "Group orders-keeping will read up to 100 newer records again")
		orders.awaitRead(unread)
	})
}

func TestARestoreNamesAGroupThatGetsOldRecords(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(300)
		orders.deleteForStandIn(10)
		w.launch("a member", func(ctx context.Context) error { return orders.consume(ctx, latestGroup, time.Hour) })
		w.sleep(10 * time.Second)
		orders.produce(10)
		w.sleep(10 * time.Second)
		orders.restoreAndWant(ops.Restore{}, "Group orders-latest has no committed offset in the deleted topic, so it "+
			"will read 300 old records. To skip them, stop it for the restore, and then run: klamm group reset-offsets ")
	})
}

func TestAGroupThatHasOnlyReadTheSwappedTopicSkipsNoNewRecord(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(300)
		orders.truncate()
		orders.deleteForStandIn(10)
		w.launch("a member", func(ctx context.Context) error {
			for ctx.Err() == nil { // franz-go needs a restart for another topic id
				_ = orders.consume(ctx, latestGroup, 25*time.Second) // it returns no error
			}
			return nil
		})
		w.sleep(10 * time.Second)
		orders.produce(50)
		w.sleep(10 * time.Second)
		orders.restoreAndWant(ops.Restore{Swap: true}, "Group orders-latest has no committed offset in the deleted topic")
		orders.produce(20)
		orders.awaitGroup(latestGroup, time.Now())
	})
}

func TestAGroupBelowTheRestoredLogSkipsNothingThatFollowsADiscardedCommit(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		gone := orders.produce(100)
		orders.commitFor(orders.group(latestGroup), 1)
		orders.truncateAt(map[int32]int64{0: 10}, slices.DeleteFunc(gone, func(r *kgo.Record) bool {
			return r.Partition != 0 || r.Offset >= 10
		}))
		member := w.launch("a member", func(ctx context.Context) error { return orders.consume(ctx, latestGroup, time.Hour) })
		w.sleep(5 * time.Second)
		orders.delete()
		orders.createStandIn()
		orders.purgeStandIn()
		orders.restore()
		w.sleep(20 * time.Second)
		orders.produce(20)
		w.sleep(10 * time.Second)
		member.stop()
		if offset := orders.offsetOf(orders.group(latestGroup)); offset < 10 {
			w.fail(skipped, "the group has committed, and still has offset %d before the log", offset)
		}
	})
}

func TestAGroupSkipsNothingIfRecordsAreDeletedWhileItsCommitsAreDiscarded(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		start := func() application {
			member := w.launch("a member", func(ctx context.Context) error { return orders.consume(ctx, latestGroup, time.Hour) })
			w.sleep(7 * time.Second)
			return member
		}
		read := func() {
			orders.produce(40)
			w.sleep(7 * time.Second)
		}
		member := start()
		read()
		orders.delete()
		orders.createStandIn()
		orders.purgeStandIn()
		orders.restore()
		w.sleep(10 * time.Second)
		read()
		orders.truncateAll()
		read()
		member.stop()
		orders.latest.begin(0, time.Now())
		orders.latest.begin(1, time.Now())
		w.sleep(time.Second)
		orders.produce(40)
		start()
		orders.awaitGroup(latestGroup, time.Now())
	})
}

func TestAMergeBringsAnOffsetBelowTheRestoredLogToItsStart(t *testing.T) {
	simulate(t, with("auto-create", "one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		gone := orders.produce(100)
		orders.commitFor("late", 1)
		orders.truncateAt(map[int32]int64{0: 10}, slices.DeleteFunc(gone, func(r *kgo.Record) bool {
			return r.Partition != 0 || r.Offset >= 10
		}))
		orders.deleteForStandIn(20)
		orders.commitFor("late", 2)
		orders.restore()
		if offset := orders.offsetOf("late"); offset != 10 {
			w.fail(skipped, "the group has offset %d, so with latest it would skip the appended records", offset)
		}
	})
}

// A member that still has its partitions may have found no offsets, and would begin at the start of the log.
func TestAnUndoWaitsForMembersOnlyRightAfterTheDeletion(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		for _, pause := range []time.Duration{0, 6 * time.Second, 11 * time.Second} {
			orders := w.newTopic(fmt.Sprint("orders-", pause))
			orders.produce(50)
			orders.startMember(aiokafka)
			orders.awaitCommits()
			repair := w.broker(1).cutLinks(memberHost)
			orders.delete()
			w.sleep(pause)
			began, want := time.Now(), max(10*time.Second-pause, 0)
			w.command("undo", func(ctx context.Context, tools *ops.Client) error {
				_, err := tools.RestoreTopic(ctx, ops.Restore{Topic: orders.name}, false)
				return err
			})
			// The member's session can end before the wait does, by the time since its last heartbeat.
			if took := time.Since(began); took < want-heartbeatInterval || took > want+time.Second {
				w.fail(stuck, "%v after the deletion, the undo takes %v instead of %v", pause, took, want)
			}
			orders.restore() // it only tells the model
			repair()
			orders.awaitRead(orders.produce(10))
			orders.consumers.stop()
		}
	})
}

// A dead member of another group makes the merge withhold the topic for long.
func TestAGroupThatNeverCommitsSkipsNothingWhileAMergeWaits(t *testing.T) {
	simulate(t, with("auto-create", "one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		orders.deleteForStandIn(10)
		orders.startMember(aiokafka)
		got := make(chan int, 10_000)
		w.launch("a member that never commits", func(ctx context.Context) error {
			client := w.client(withoutTopicIDs(), kgo.ClientID("board"), kgo.ConsumerGroup("board"), kgo.ConsumeTopics(orders.name),
				kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
			defer client.Close()
			for ctx.Err() == nil {
				client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got <- numberOf(r) })
			}
			return nil
		})
		w.sleep(10 * time.Second)
		w.broker(1).cutLinks(memberHost)
		var meanwhile []*kgo.Record
		w.together(func() { orders.restoreAndWant(ops.Restore{}, "Group board has no committed offset") }, func() {
			w.sleep(7 * time.Second)
			meanwhile = orders.produce(20)
		})
		w.await(skipped, "group board", func(context.Context) error {
			for len(got) > 0 {
				number := <-got
				meanwhile = slices.DeleteFunc(meanwhile, func(r *kgo.Record) bool { return numberOf(r) == number })
			}
			if len(meanwhile) > 0 {
				return fmt.Errorf("it lacks %v", describeRead(meanwhile))
			}
			return nil
		})
		if offset := orders.offsetOf("board"); offset >= 0 {
			w.fail(wrongOffset, "group board has offset %d, where it would begin at each restart", offset)
		}
	})
}

func TestAGroupThatABlackoutHasTakenSkipsNothingWithTheNextCoordinator(t *testing.T) {
	p := with("one-broker")
	p.topicSettings = oneSegment
	simulate(t, p.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(100)
		blackout := w.prepareBlackout("orders")
		orders.produce(50)
		orders.startMember(habits{keepsPositions: true})
		orders.awaitCommits()
		repair := w.broker(1).cutLinks(memberHost)
		w.sleep(beyondSession)
		w.command("lose the group", func(ctx context.Context, _ *ops.Client) error {
			client := w.client()
			defer client.Close()
			resp, err := kadm.NewClient(client).DeleteGroup(ctx, orders.group(keepingGroup))
			return errors.Join(err, resp.Err)
		})
		w.cause("blackout", blackout)
		orders.produce(80)
		w.sleep(2 * time.Minute)
		w.cause("kill", (*world).killOne)
		repair()
		orders.awaitGroup(keepingGroup, time.Now())
	})
}
