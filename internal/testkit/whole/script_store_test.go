package whole

import (
	"slices"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
)

func TestAResetWhileTheStoreIsDownCanBeUndone(t *testing.T) {
	simulate(t, with("one-broker"), func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		store := w.broker(1).process.Load().store
		store.Disconnect()
		time.AfterFunc(4*time.Second, store.Reconnect)
		orders.resetGroupAndUndo()
		orders.checkParkedOffset()
	})
}

func TestABrokerGetsReadyIfTheStoreFailsAfterItsRegistration(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		store := w.broker(3).process.Load().store
		store.Disconnect()
		w.sleep(20 * time.Second) // beyond its session
		until := time.Now().Add(10 * time.Second)
		store.SetHook(func(call memstore.Call) (fault memstore.Fault) {
			if time.Now().Before(until) && slices.Contains(call.Paths, coord.DeleteTopicsPath) {
				fault.Err = coord.ErrUnavailable
			}
			return fault
		})
		store.Reconnect()
		w.finish()
	})
}
