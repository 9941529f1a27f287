package whole

import (
	"context"
	"testing"
	"time"

	"klamm/internal/tools/ops"
)

// streamsCommitTime is enough for a thread to have a heartbeat, and to commit with the next one.
const streamsCommitTime = 12 * time.Second

// startLastingThread starts a thread that must not end by itself, and waits until it has committed all records.
func (t *topic) startLastingThread() {
	t.consumers = append(t.consumers, t.w.launch(t.group(streamsGroup), func(ctx context.Context) error {
		if err := t.runThread(ctx, time.Hour); err != nil {
			t.w.fail(fatalHeartbeat, "group %s: %v", t.group(streamsGroup), err)
		}
		return nil
	}))
	t.awaitGroup(streamsGroup, time.Now())
	t.w.sleep(streamsCommitTime)
}

func TestAStreamsGroupWaitsForTheUndoOfItsSourceBesideAStandIn(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		orders := w.newTopic("orders")
		old := orders.produce(100)
		orders.startLastingThread()
		orders.ledger.change(func(e *entry) { e.committedBy[streamsGroup] = true }, old...)
		for _, fault := range []func(){func() {}, w.killAll} {
			orders.deleteForStandIn(20)
			w.sleep(streamsCommitTime)
			fault()
			w.awaitRecovery()
			early := orders.produce(20)
			w.sleep(time.Minute)
			orders.ledger.change(func(e *entry) {
				if e.readBy[streamsGroup] {
					w.fail(wrongOffset, "the streams group has read %s in the stand-in", orders.ledger.describe(e))
				}
			}, early...)
			orders.restore()
			orders.awaitGroup(streamsGroup, time.Now())
			w.sleep(streamsCommitTime)
		}
	})
}

func TestAStreamsGroupWaitsForNoEarlierTopicOfTheName(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		orders.deleteForStandIn(10)
		orders.restoreWith(ops.Restore{Swap: true}) // the stand-in stays in the trash
		orders.startLastingThread()
		orders.deleteForStandIn(10)
		orders.purge()
		orders.createAgain()
		orders.produce(10)
		orders.awaitGroup(streamsGroup, time.Now())
	})
}

func TestAStreamsGroupSkipsNothingAfterItsSourceHasLostItsEnd(t *testing.T) {
	for _, away := range []time.Duration{0, beyondSession} {
		p := with("one-broker")
		p.topicSettings = oneSegment
		t.Run(away.String(), func(t *testing.T) {
			simulate(t, p.withoutSyncs(), func(w *world) {
				orders := w.newTopic("orders")
				orders.produce(100)
				blackout := w.prepareBlackout("orders")
				orders.produce(50)
				orders.startLastingThread()
				repair := w.broker(1).cutLinks(memberHost)
				w.cause("blackout", blackout)
				orders.produce(80)
				w.sleep(away)
				repair()
				orders.awaitGroup(streamsGroup, time.Now())
			})
		})
	}
}

func TestAStreamsGroupFollowsALiveReset(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(40)
		orders.startLastingThread()
		orders.resetToMiddle(streamsGroup)
	})
}
