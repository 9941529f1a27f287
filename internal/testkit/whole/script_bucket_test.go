package whole

import (
	"testing"
	"time"
)

func TestTheBucketFollowsATruncationAndItsUndo(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders, began := w.newTopic("orders"), time.Now()
		orders.produce(100)
		w.awaitPoint()
		gone := orders.truncateAll()
		orders.produce(100)
		orders.downloadCopy()
		orders.undoRecords(began)
		orders.unhide(gone)
		orders.downloadCopy()
	})
}

// No round can copy the records again.
func TestTheBucketKeepsAPurgedTopicThroughCollections(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(100)
		w.awaitPoint()
		orders.delete()
		orders.purge()
		w.sleep(4 * time.Minute)
		orders.download(orders.id)
		orders.checkReplicas()
	})
}
