package whole

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/vfs"
	"klamm/internal/klammapi"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

func TestAClusterWithoutItsDisksIsFilledWhileItsApplicationsRun(t *testing.T) {
	simulate(t, with("compact"), func(w *world) {
		orders := w.newTopic("orders")
		orders.startApplications()
		orders.produce(100)
		orders.commit()
		w.sleep(time.Minute)
		w.loseDisksAndFill()
		w.finish()
	})
}

// The replica has records that nobody has committed, and lacks later ones.
func TestAReplicaThatHasDivergedIsFilled(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.moveTo(1, 2, 3)
		orders.produce(50)
		w.broker(1).leadAll()
		client := w.client(kgo.DefaultProduceTopic(orders.name), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		repair := w.broker(1).cutLinks(w.broker(2).host(), w.broker(3).host())
		w.sleep(time.Second)
		for range 5 { // a fetch that waits may still get the first
			r := orders.ledger.newRecord(orders.ledger.newProducer())
			must(0, client.ProduceSync(w.ctx, r).FirstErr())
		}
		client.Close()
		w.broker(1).kill()
		orders.produce(50)
		repair()
		w.loseDisksSince(w.awaitPoint(), w.broker(2), w.broker(3))
		w.broker(1).start()
		w.awaitOffline()
		w.fill()
		w.broker(2).start()
		w.broker(3).start()
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

func TestAFillBringsBackNoKeyThatAReplicaHasMissedTheDeletionOf(t *testing.T) {
	simulate(t, with("compact"), func(w *world) {
		orders := w.newTopic("orders")
		records := orders.produce(50)
		w.broker(1).kill()
		w.bucket.down.Store(true)
		orders.deleteKeys(records[:10]...)
		orders.outlastTombstones()
		w.bucket.down.Store(false)
		w.loseDisksSince(w.awaitPoint(), w.broker(2), w.broker(3))
		w.eachBroker((*machine).start)
		w.awaitOffline()
		w.fill()
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

func TestTheBackupOfACompactedTopicMissesNoTombstoneInAnOutage(t *testing.T) {
	simulate(t, with("compact"), func(w *world) {
		orders := w.newTopic("orders")
		records := orders.produce(50)
		w.awaitPoint()
		w.bucket.down.Store(true)
		orders.deleteKeys(records[:10]...)
		orders.checkTombstonesGo()
		w.bucket.down.Store(false)
		orders.downloadCopy()
	})
}

// The replica may have later records, or return just in time to lead with a hole.
func TestAFillWaitsForAReplicaOfItsPlanThatRestarts(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(50)
		w.loseDisksSince(w.awaitPoint(), w.brokers()...)
		w.eachBroker((*machine).start)
		w.awaitOffline()
		var agreed []backup.Fillable
		w.command("plan", func(ctx context.Context, tools *ops.Client) (err error) {
			agreed, err = backup.PlanFill(ctx, tools, klammapi.BucketFill{})
			return err
		})
		w.broker(3).shutDown()
		w.together(func() {
			w.command("fill", func(ctx context.Context, tools *ops.Client) error {
				return backup.Fill(ctx, tools, klammapi.BucketFill{}, agreed, func(klammapi.BucketDownload) {})
			})
		}, func() {
			orders.checkStaysOffline()
			w.broker(3).start()
		})
		w.awaitRecovery()
		orders.checkReplicas()
	})
}

// The second attempt begins again, because the backup has gaps. What it replaces has come from the backup.
func TestAnInterruptedFillSetsNothingAside(t *testing.T) {
	simulate(t, with("compact", "one-broker"), func(w *world) {
		orders, victim := w.newTopic("orders"), w.broker(1)
		w.bucket.down.Store(true)
		orders.deleteKeys(orders.produce(50)[:10]...)
		orders.outlastTombstones()
		w.bucket.down.Store(false)
		w.loseDisksSince(w.awaitPoint(), w.brokers()...)
		w.eachBroker((*machine).start)
		w.awaitOffline()
		w.together(func() { w.fillBeside(victim.id, klammapi.BucketFill{}) }, func() {
			for hasRecords := false; !hasRecords; w.sleep(50 * time.Microsecond) {
				w.eachSegment("orders", func(key string, f vfs.File) {
					hasRecords = hasRecords || strings.HasPrefix(key, victim.host()+"/") && must(f.Size()) > 0
				})
			}
			victim.kill()
			victim.start()
		})
		w.recoverFromFill()
		w.finish()
	})
}
