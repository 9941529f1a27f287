package whole

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAnUndoBringsAllRecordsBackAfterAPowerCutOfAll(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		w.holdsWriteBack.Store(true)
		orders, began := w.newTopic("orders"), time.Now()
		orders.produce(100)
		gone := orders.truncateAll()
		w.cause("power-cut-all", (*world).cutPowerOfAll)
		orders.undoRecords(began)
		orders.unhide(gone)
		w.finish()
	})
}

// The requests that remove the leader's replica end with their controller (W20). An undo waits while two brokers lead.
func TestALeaderThatHasMissedItsRemovalGivesUpItsReplica(t *testing.T) {
	simulate(t, with("four-brokers"), func(w *world) {
		orders, controller, began := w.newTopic("orders"), w.controller(), time.Now()
		others := slices.DeleteFunc(w.brokers(), func(m *machine) bool { return m == controller })
		removed := others[0]
		orders.moveTo(removed.id, others[1].id, others[2].id)
		orders.elect()
		orders.produce(100)
		gone := orders.truncateAll()

		repair := w.net.Cut(controller.host(), removed.host())
		remaining := []int32{others[1].id, others[2].id}
		orders.assign(map[int32][]int32{0: remaining, 1: remaining})
		w.sleep(time.Second)
		controller.kill()
		repair()
		controller.start()
		w.awaitRecovery()

		orders.undoRecords(began)
		orders.unhide(gone)
		orders.check()
		orders.delete()
		w.emptyTrash()
		w.awaitEmptyDisks()
	})
}

// The former leader reads the entries before it learns that it no longer leads.
func TestAFormerLeaderKeepsTheRecordsOfAnUndoThatItHasMissed(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, former, began := w.newTopic("orders"), w.broker(3), time.Now()
		orders.moveTo(3, 1, 2)
		orders.elect()
		orders.produce(100)
		gone := orders.truncateAll()

		repair := former.cutLinks(former.peers()...)
		former.process.Load().store.Disconnect()
		orders.awaitSuccessorOf(3)
		orders.undoRecords(began)
		orders.unhide(gone)
		first := orders.check().partitions[0][0]
		orders.truncateAt(map[int32]int64{0: first.Offset + 1}, []*kgo.Record{first})
		orders.purgeRecords() // it also ends the applied entry
		former.process.Load().store.Reconnect()
		w.sleep(15 * time.Second) // for retention checks
		repair()

		w.awaitRecovery()
		orders.elect()
		orders.checkReplicas()
	})
}
