package whole

import (
	"testing"
	"time"

	"klamm/internal/klammapi"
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
		w.restartWithSpoiledPoint(spoiling{age: 1}) // this must keep nothing
		w.restartWithSpoiledPoint(spoiling{age: 2, removes: true, losesDisks: true})
		w.restartWithSpoiledPoint(spoiling{removes: true, losesDisks: true})
		w.finish()
	})
}

func TestTheNewestPointIsKeptIfItIsUnreadableAndWasNeverConfirmed(t *testing.T) {
	for _, s := range []spoiling{{age: 2}, {age: 1, removes: true}, {age: 0}} {
		simulate(t, with("one-broker"), func(w *world) {
			w.newTopic("orders").startProducers()
			s.losesDisks, s.interrupted = true, true
			w.restartWithSpoiledPoint(s)
		})
	}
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
