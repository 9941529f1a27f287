package whole

import (
	"testing"
	"time"

	"klamm/internal/protocol/klammapi"
)

func TestAnAdoptionKeepsTheRecordsAfterASnapshot(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(20)
		orders.returnToSnapshot()
		w.sleep(13 * time.Minute) // beyond the history
		w.checkBackup()
		w.finish()
	})
}

func TestAnAdoptionKeepsNothingIfOnlyTheStoreWasSetBack(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(20)
		setStoreBack, _ := w.snapshot()
		orders.produce(80)
		w.awaitPoint()
		w.eachBroker((*machine).shutDown)
		setStoreBack()
		w.eachBroker((*machine).start)
		orders.checkReplicas()
		w.adopt()
		w.checkBackup()
		w.awaitBackup("a status without kept points", func(b *klammapi.Bucket) bool { return len(b.Kept) == 0 })
	})
}

func TestAFillFallsBackToAReadablePoint(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		w.newTopic("orders").startApplications()
		w.restartWithSpoiledPoint(1, false, false) // this must keep nothing
		w.restartWithSpoiledPoint(2, true, true)
		w.restartWithSpoiledPoint(0, true, true)
		w.finish()
	})
}

func TestAFillClosesHolesAndKeepsTheLaterRecords(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.startApplications()
		orders.loseSegmentsAndFill()
		w.checkBackup()
		w.finish()
	})
}
