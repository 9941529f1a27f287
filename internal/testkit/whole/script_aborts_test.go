package whole

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// The trash has the commit of the second transaction, which would end the first one if that had lost its marker.
func TestAPowerCutInTheTrashCommitsNoAbortedRecord(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		for i := range 6 { // a power cut may also keep what was not synced
			orders := w.newTopic(fmt.Sprint("orders", i))
			shop := orders.producerWithOneEpoch("")
			must(0, shop.begin(w.ctx))
			w.eachBroker((*machine).syncDisks)
			must(0, errors.Join(shop.end(w.ctx, kgo.TryAbort), shop.begin(w.ctx)))
			orders.delete()
			must(0, shop.end(w.ctx, kgo.TryCommit))
			w.sleep(time.Second) // the markers follow the response
			w.cause("blackout", (*world).cutPowerOfAll)
			orders.restore()
			orders.checkReplicas()
		}
	})
}

func TestAFillCommitsNoRecordWhoseAbortMarkerIsInAHole(t *testing.T) {
	fillWithAMarkerInAHole(t, kgo.TryAbort)
}

func TestALeaderNamesTheCommitThatItAbortsAtAHole(t *testing.T) {
	fillWithAMarkerInAHole(t, kgo.TryCommit)
}

// The backup has a transaction as open. Its marker is in a lost segment, and a commit of its producer follows.
func fillWithAMarkerInAHole(t *testing.T, outcome kgo.TransactionEndTry) {
	simulate(t, plan{}, func(w *world) {
		orders, survivor := w.newTopic("orders"), w.broker(1)
		shop := &transactionalProducer{t: orders, id: orders.ledger.newProducer(), client: orders.producer(w.ctx,
			kgo.TransactionalID("shop"), kgo.TransactionTimeout(5*time.Minute), kgo.MaxVersions(kversion.V3_0_0()))}
		must(0, shop.begin(w.ctx))
		point := w.awaitPoint()
		w.bucket.down.Store(true)
		w.sleep(11 * time.Second) // beyond segment.ms
		must(0, shop.end(w.ctx, outcome))
		w.sleep(11 * time.Second)
		for range 3 {
			shop.run(kgo.TryCommit)
		}
		w.sleep(writeBackInterval)
		survivor.kill()
		w.loseDisksSince(point, w.broker(2), w.broker(3))
		for p := range orders.partitions {
			if all := orders.segmentsOn(survivor, p); len(all) == 3 {
				must(0, all[1].files.Remove(all[1].name))
			}
		}
		w.bucket.down.Store(false)
		w.eachBroker((*machine).start)
		w.awaitOffline()
		w.fill()
		w.recoverFromFill()
	})
}
