package whole

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
	"klamm/internal/tools/ops"
)

func (w *world) bucketSize() int {
	w.bucket.mu.Lock()
	defer w.bucket.mu.Unlock()
	return w.bucket.size()
}

// exceedQuota gives the bucket a quota of half its size.
func (w *world) exceedQuota() {
	w.bucket.mu.Lock()
	defer w.bucket.mu.Unlock()
	w.bucket.quota = w.bucket.size() / 2
}

// newBulkyTopic returns a topic that takes most of the bucket.
func (w *world) newBulkyTopic() *topic { return w.newBulkyTopicNamed("bulk") }

func (w *world) newBulkyTopicNamed(name string) *topic {
	t := w.newTopic(name)
	w.command("fill "+t.name, func(ctx context.Context, _ *ops.Client) error {
		client := w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer client.Close()
		var records []*kgo.Record
		for i := range byte(6) {
			r := &kgo.Record{Topic: t.name, Value: make([]byte, 800_000)}
			must(rand.NewChaCha8([32]byte{i}).Read(r.Value))
			records = append(records, r)
		}
		return client.ProduceSync(ctx, records...).FirstErr()
	})
	w.awaitPoint()
	return t
}

func TestAFullBucketRecoversWhenPointsExpire(t *testing.T) {
	simulate(t, plan{brokerSettings: "bucket.history.ms=120000"}, func(w *world) {
		orders, bulk := w.newTopic("orders"), w.newBulkyTopic()
		bulk.delete()
		bulk.purge()
		w.sleep(130 * time.Second) // a new chain begins
		w.exceedQuota()
		orders.produce(100)
		w.awaitBackup("a late backup", (*klammapi.Bucket).IsLate)
		orders.downloadCopy()
	})
}

func TestAFullBucketIsPrunedOfATopicInItsNewestPoint(t *testing.T) {
	simulate(t, plan{isEncrypted: true}, func(w *world) {
		orders, bulk := w.newTopic("orders"), w.newBulkyTopic()
		orders.produce(100)
		w.awaitPoint()
		w.exceedQuota()
		bulk.delete()
		bulk.purge()
		orders.produce(100)
		w.awaitBackup("a late backup", (*klammapi.Bucket).IsLate)
		w.prune()
		w.awaitBackup("a sound backup", func(b *klammapi.Bucket) bool { return !b.IsInDoubt() && b.Stored < 1e6 })
		orders.downloadCopy()
	})
}

func TestALockedBucketIsHealthyAndShrinksLater(t *testing.T) {
	simulate(t, plan{brokerSettings: "bucket.history.ms=60000"}, func(w *world) {
		w.bucket.locked.Store(true)
		bulk := w.newBulkyTopic()
		bulk.delete()
		bulk.purge()
		w.sleep(3 * time.Minute)
		w.awaitBackup("a refusal", func(b *klammapi.Bucket) bool { return b.Refusal != "" && !b.IsInDoubt() && b.Stored > 4e6 })
		w.bucket.locked.Store(false)
		w.awaitBackup("the deletions", func(b *klammapi.Bucket) bool { return b.Refusal == "" && w.bucketSize() < 1e6 })
	})
}

func TestDamageToTheBucketOutlivesTheController(t *testing.T) {
	simulate(t, plan{isEncrypted: true}, func(w *world) {
		orders := w.newTopic("orders")
		orders.produce(100)
		orders.spoilObject()
		w.awaitRepair()
		w.killAll()
		w.awaitRecovery()
		restarted := time.Now()
		w.awaitBackup("the same damage", func(b *klammapi.Bucket) bool { return b.Checked.After(restarted) && b.Damaged == 1 })
		orders.downloadCopy()
		w.sleep(20 * time.Minute)
		w.awaitBackup("its expiry", func(b *klammapi.Bucket) bool { return !b.IsInDoubt() })
	})
}

// Each piece is larger than a sample.
func TestTheCheckVouchesForNothingUntilItKnowsAllDamage(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		for i := range 6 {
			w.newBulkyTopicNamed(fmt.Sprint("bulk", i))
		}
		spoiled := w.spoilPieces()
		w.awaitBackup("the first damage", func(b *klammapi.Bucket) bool { return b.Damaged > 0 })
		w.killAll()
		w.awaitRecovery()
		w.awaitBackup("the repair", func(b *klammapi.Bucket) bool {
			if b.DamagedInNewest == 0 && b.Damaged != spoiled {
				w.fail(unreported, "the newest point counts as sound with %d of %d damaged objects known", b.Damaged, spoiled)
			}
			return b.DamagedInNewest == 0
		})
	})
}

// spoilPieces changes a byte in each piece, and returns their number.
func (w *world) spoilPieces() (n int) {
	w.bucket.mu.Lock()
	defer w.bucket.mu.Unlock()
	for key, data := range w.bucket.byKey {
		if archive.Key(key).In(archive.Pieces) {
			data[len(data)/2]++
			n++
		}
	}
	return n
}

func TestRemainsAreFoundInAnEncryptedBucket(t *testing.T) {
	p := keptForEver()
	p.isEncrypted = true
	simulate(t, p, func(w *world) {
		people := w.newTopic("people")
		gone := people.truncateWithinBatches()
		people.purgeRecords()
		people.awaitRemains(allDeleted, klammapi.InBackup)
		people.wantRemains(allDeleted, klammapi.InBackup)
		people.wantOnNoDisk(gone...)
		if len(people.filesWith(gone)) == 0 {
			w.fail(unreported, "the test's own search does not see the records in the bucket")
		}
		people.finishErasure(allDeleted, gone)
	})
}

func TestTheBackupGetsWholePointsOverSlowLinksWhileTransactionsCommit(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		w.newTopic("orders")
		for i := range 20 {
			w.launch("transactional producer", func(ctx context.Context) (err error) {
				client := w.client(kgo.TransactionalID(fmt.Sprint("busy-", i)))
				defer client.Close()
				for err == nil && wait.Sleep(ctx, aWhile(time.Second)) {
					err = cmp.Or(client.BeginTransaction(), client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(),
						client.EndTransaction(ctx, kgo.TryCommit))
				}
				return err
			})
		}
		slow := w.controller()
		for _, peer := range slow.peers() {
			w.net.Slow(slow.host(), peer, slowLinkMax)
		}
		w.sleep(10 * time.Second)
		began := time.Now()
		w.awaitPoint()
		w.awaitPoint()
		if took := time.Since(began); took > 90*time.Second {
			w.fail(stuck, "two restore points took %v, with one round every 15 seconds", took)
		}
	})
}
