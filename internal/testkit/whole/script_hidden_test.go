package whole

import (
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/vfs"
)

func TestAllReplicasHaveTheRecordsOfAnUndoAfterAPowerCut(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}, func(w *world) {
		orders, victim, began := w.newTopic("orders"), w.broker(2), time.Now()
		orders.produce(100)
		// The starts are at the ends of batches. A follower copies a batch with its hidden records anyway.
		starts, gone := map[int32]int64{}, slices.Concat(orders.check().partitions...)
		for _, r := range gone {
			starts[r.Partition] = r.Offset + 1
		}
		orders.truncateAt(starts, gone)
		w.cause("power-cut", func(w *world) {
			victim.syncDisks() // the files and the start survive, and the records do not
			boot := victim.cutPower()
			w.eachSegment("orders", func(key string, f vfs.File) {
				if strings.HasPrefix(key, victim.host()+"/") {
					must(0, f.Truncate(0))
				}
			})
			boot()
		})
		orders.undoRecords(began)
		orders.unhide(gone)
		w.finish()
	})
}
