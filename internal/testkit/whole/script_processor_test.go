package whole

import (
	"testing"
	"time"
)

func processThroughARestore(w *world) {
	orders := w.newTopic("orders")
	orders.startProducers()
	orders.startGroup(processorGroup)
	w.sleep(40 * time.Second)
	orders.deleteAndRestore()
	w.sleep(40 * time.Second)
	orders.awaitGroup(processorGroup, time.Now())
}

func TestEachInputHasOneOutputThroughAbortsAndARestore(t *testing.T) {
	simulate(t, with("one-broker"), processThroughARestore)
}

func TestEachInputHasOneOutputWithOldTransactions(t *testing.T) {
	simulate(t, with("one-broker", "old-transactions"), processThroughARestore)
}
