package whole

import (
	"errors"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/vfs"
)

// prepareBlackout returns a power cut of all machines that loses the writes to one topic from now on, and no others.
func (w *world) prepareBlackout(topic string) func(*world) {
	w.needNoSyncs()
	sizes := map[string]int64{}
	w.eachSegment(topic, func(key string, f vfs.File) { sizes[key] = must(f.Size()) })
	return func(w *world) {
		w.eachBroker((*machine).syncDisks)
		w.blackOut(func() {
			w.eachSegment(topic, func(key string, f vfs.File) { must(0, f.Truncate(sizes[key])) })
		})
	}
}

func (w *world) eachSegment(topic string, do func(key string, f vfs.File)) {
	for _, m := range w.brokers() {
		for _, d := range m.allDisks() {
			for _, dir := range must(d.files.ReadDir(".")) {
				if !strings.HasPrefix(dir.Name(), topic+"-") {
					continue
				}
				for _, file := range must(d.files.ReadDir(dir.Name())) {
					if name := path.Join(dir.Name(), file.Name()); path.Ext(name) == ".log" {
						do(m.host()+"/"+name, must(d.files.OpenFile(name, os.O_RDWR, 0)))
					}
				}
			}
		}
	}
}

// oneSegment keeps a roll from syncing the records of a script.
const oneSegment = "segment.ms=86400000"

func TestABlackoutCommitsNoOpenTransaction(t *testing.T) {
	simulate(t, plan{}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		shop := orders.transactionalProducer(w.ctx)
		must(0, errors.Join(shop.begin(w.ctx), shop.end(w.ctx, kgo.TryCommit)))
		orders.check()
		blackout := w.prepareBlackout("__transaction_state")
		must(0, shop.begin(w.ctx))
		w.cause("blackout", blackout)
		orders.startProducers()
		w.finish()
	})
}

func TestAGroupSkipsNothingAfterABlackout(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.startConsumers()
		orders.produce(100)
		blackout := w.prepareBlackout("orders")
		orders.produce(50)
		orders.awaitGroups()
		orders.consumers.stop()
		w.cause("blackout", blackout)
		orders.produce(80)
		orders.startConsumers()
		orders.awaitGroups()
	})
}

func TestAGroupSkipsNothingIfAFaultHitsTheRecoveryFromABlackout(t *testing.T) {
	simulate(t, with("one-broker", "kept-positions").withoutSyncs(), func(w *world) {
		w.newTopic("orders").startApplications()
		for range 2 {
			w.sleep(10 * time.Second)
			w.cause("blackout", func(w *world) {
				w.mayHitAgain = true
				w.cutPowerOfAll()
			})
		}
		w.finish()
	})
}

func TestTheDoctorReportsWhatABlackoutHasLost(t *testing.T) {
	simulate(t, plan{topicSettings: oneSegment}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(100)
		blackout := w.prepareBlackout("orders")
		orders.produce(50)
		w.sleep(10 * time.Second) // the checkpoint of the high watermarks proves the loss
		w.cause("blackout", blackout)
		w.finish()
	})
}

func TestRestoredOffsetsSurviveABlackout(t *testing.T) {
	simulate(t, plan{}.withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.commit()
		orders.delete()
		w.holdWriteBack()
		orders.restore()
		w.sleep(8 * time.Second)
		w.cause("blackout", (*world).loseUnsynced)
		orders.checkParkedOffset()
	})
}

// Producers wait for the merge, so it must not wait for records that cannot return.
func TestAMergeEndsIfABlackoutHasTakenTheWholeStandIn(t *testing.T) {
	simulate(t, with("one-broker", "auto-create").withoutSyncs(), func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(10)
		orders.delete()
		release := orders.holdMerge()
		w.together(orders.restore, func() {
			w.sleep(3 * time.Second)
			w.eachBroker((*machine).syncDisks)
			w.blackOut(func() {
				w.eachSegment("orders", func(key string, f vfs.File) {
					if strings.Contains(key, "-delete/") {
						must(0, f.Truncate(0))
					}
				})
			})
			release()
		})
		orders.check()
	})
}
