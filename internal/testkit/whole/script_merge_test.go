package whole

import "testing"

// deleteForStandIn deletes the topic, and lets a producer write records to a stand-in.
func (t *topic) deleteForStandIn(records int) {
	t.delete()
	t.awaitUnlisted()
	t.produce(records)
}

func TestAMergeThatIsInterruptedAfterAnAppendHasEachRecordOnce(t *testing.T) {
	simulate(t, with("auto-create"), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		killController := func(w *world) {
			m := w.storedController()
			m.kill()
			w.outage()
			m.start()
		}
		for _, fault := range []func(*world){killController, (*world).killAll, (*world).killOne, (*world).cutPowerOfOne} {
			orders.deleteForStandIn(10)
			orders.produce(10)
			orders.interruptMerge("after an append", fault)
			orders.checkReplicas()
		}
	})
}
