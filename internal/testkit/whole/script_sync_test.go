package whole

import (
	"cmp"
	"context"
	"testing"
	"time"

	"klamm/internal/klammapi"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// holdWriteBack makes all writes so far durable. Later ones only become so if a broker syncs them.
func (w *world) holdWriteBack() {
	w.needNoSyncs()
	w.sleep(unsyncedFor)
	w.holdsWriteBack.Store(true)
}

// needNoSyncs keeps a script from passing only because its power cut has nothing to take.
func (w *world) needNoSyncs() {
	if w.plan.syncsEachBatch() {
		panic("this script needs plan.withoutSyncs")
	}
}

// loseUnsynced is a power cut of all machines that leaves nothing of what was not synced.
func (w *world) loseUnsynced() { w.blackOutBy((*machine).loseUnsynced, func() {}) }

// Only the leader syncs. So the election must find its log, also if it has left the ISR since.
func TestRestoredOffsetsSurviveAFailoverAndABlackout(t *testing.T) {
	simulate(t, plan{}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		orders.delete()
		w.holdWriteBack()
		orders.restore()
		w.request("kill the coordinator", func(ctx context.Context, client *kgo.Client) error {
			found := kadm.NewClient(client).FindGroupCoordinators(ctx, orders.parkedGroup())[orders.parkedGroup()]
			if found.Err == nil {
				w.broker(found.NodeID).kill()
			}
			return found.Err
		})
		orders.checkParkedOffset()
		w.cause("blackout", (*world).loseUnsynced)
		orders.checkParkedOffset()
	})
}

func TestASavedMarkerSurvivesABlackout(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		shop := orders.transactionalProducer(w.ctx)
		must(0, shop.begin(w.ctx))
		orders.delete()
		must(0, shop.end(w.ctx, kgo.TryCommit))
		w.holdWriteBack()
		orders.restore()
		w.sleep(2 * time.Second)
		w.cause("blackout", (*world).loseUnsynced)
		orders.check()
	})
}

func TestMergedRecordsSurviveABlackout(t *testing.T) {
	p := with("auto-create")
	p.topicSettings = oneSegment
	simulate(t, p.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		orders.delete()
		orders.awaitUnlisted()
		orders.produce(10)
		w.holdWriteBack()
		orders.restore()
		w.cause("blackout", (*world).loseUnsynced)
		orders.check()
	})
}

func TestTheUndoOfAGroupsDeletionSurvivesABlackout(t *testing.T) {
	simulate(t, plan{}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		w.deleteGroupAndUndoLater(orders.parkedGroup())
		w.cause("blackout", (*world).loseUnsynced)
		orders.checkParkedOffset()
	})
}

func TestTheUndoOfAShareGroupsDeletionSurvivesABlackout(t *testing.T) {
	simulate(t, plan{}.withoutSyncs(), func(w *world) {
		r := w.newTopic("orders").newReceipts(shareGroup)
		r.readNewRecords()
		w.deleteGroupAndUndoLater(r.group)
		w.cause("blackout", (*world).loseUnsynced)
		r.readNewRecords()
	})
}

func (w *world) deleteGroupAndUndoLater(group string) {
	began := time.Now()
	w.request("delete "+group, func(ctx context.Context, client *kgo.Client) error {
		resp, err := kadm.NewClient(client).DeleteGroup(ctx, group)
		return cmp.Or(err, resp.Err)
	})
	w.holdWriteBack()
	w.undo("the deletion of "+group, began, func(e klammapi.UndoEntry) bool { return e.Kind == "offsets" })
}

// The log start offset is durable at once, so the snapshots after it must be, too.
func TestPrunedShareStateSurvivesABlackout(t *testing.T) {
	const pruning = "share.coordinator.state.topic.prune.interval.ms=90000 log.retention.check.interval.ms=3600000"
	simulate(t, plan{brokerSettings: pruning}.withoutSyncs(), func(w *world) {
		r := w.newTopic("orders").newReceipts(shareGroup)
		r.readNewRecords()
		w.holdWriteBack()
		w.sleep(time.Minute)
		w.cause("blackout", (*world).loseUnsynced)
		r.readNewRecords()
	})
}

func TestReassignedRecordsSurviveABlackout(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment + " min.insync.replicas=1"}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.moveTo(1)
		orders.produce(100)
		w.holdWriteBack()
		orders.moveTo(2)
		w.cause("blackout", (*world).loseUnsynced)
		orders.check()
	})
}

func TestTheDefaultsKeepAllThatIsAcknowledged(t *testing.T) {
	simulate(t, with("compact-internal"), cutPowerAfterReceipts)
}

func TestTheDefaultsKeepAllThatOneBrokerHasAcknowledged(t *testing.T) {
	simulate(t, with("one-broker"), cutPowerAfterReceipts)
}

// cutPowerAfterReceipts cuts the power of all machines at the moment when a group of each kind gets a response.
func cutPowerAfterReceipts(w *world) {
	w.holdsWriteBack.Store(true)
	orders := w.newTopic("orders")
	orders.startProducers()
	all := []*receipts{orders.newReceipts(classicGroup), orders.newReceipts(consumerGroup),
		orders.newReceipts(shareGroup), orders.newTransactionalReceipts()}
	for _, r := range all {
		orders.consumers = append(orders.consumers, w.launch(r.group, r.consume))
	}
	for _, r := range all {
		for _, cut := range []func(*world){(*world).loseUnsynced, (*world).cutPowerOfAll} {
			r.awaitNext()
			w.cause("blackout", cut)
			r.awaitNext()
		}
	}
	w.finish()
}

// A sync takes about as long as a response, so an early acknowledgement only shows if the sync is late.
func TestNothingIsAcknowledgedWhileSyncsHang(t *testing.T) {
	simulate(t, plan{}, cutPowerWhileSyncsHang)
}

func TestOneBrokerAcknowledgesNothingWhileSyncsHang(t *testing.T) {
	simulate(t, with("one-broker"), cutPowerWhileSyncsHang)
}

func cutPowerWhileSyncsHang(w *world) {
	w.newTopic("orders").startProducers()
	for range 3 {
		w.sleep(10 * time.Second)
		for _, m := range w.brokers() {
			for _, d := range m.allDisks() {
				d.set(diskHangsSyncs)
			}
		}
		w.sleep(4 * time.Second)
		w.cause("blackout", (*world).loseUnsynced)
	}
	w.finish()
}

// With syncs a broker meets the error before it acknowledges anything.
func TestAStartWritesAgainWhatItsDiskHasLost(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders, m := w.newTopic("orders"), w.broker(1)
		orders.produce(10)
		w.holdWriteBack()
		orders.produce(10)
		w.cause("lost-write-back", func(w *world) {
			m.kill()
			for _, d := range m.allDisks() {
				d.files.RefuseWriteBack(true)
				d.files.SyncUnseen()
				d.files.RefuseWriteBack(false)
			}
			w.mayLoseWrites(m.allDisks())
			m.start()
		})
		w.cause("blackout", (*world).loseUnsynced)
		orders.check()
	})
}
