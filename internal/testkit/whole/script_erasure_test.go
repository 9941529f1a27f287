package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
	"klamm/internal/tools/ops"
)

// keptForEver has topics whose segments neither roll nor expire by themselves.
func keptForEver(choices ...string) plan {
	p := with(choices...)
	p.topicSettings += " retention.ms=-1 segment.ms=604800000"
	return p
}

var allDeleted klammapi.RemainsRequest

// wantRemains searches once.
func (t *topic) wantRemains(q klammapi.RemainsRequest, want ...klammapi.Place) {
	var left *ops.Remains
	t.w.command("search for remains of "+t.name, func(ctx context.Context, tools *ops.Client) (err error) {
		left, err = tools.Remains(ctx, t.name, q)
		return err
	})
	var got []klammapi.Place
	for _, p := range left.Places {
		got = append(got, p.Place)
	}
	if !slices.Equal(slices.Compact(got), want) {
		t.w.fail(unreported, "the command finds %v, want %v", left.Places, want)
	}
}

func (t *topic) wantOnNoDisk(records ...*kgo.Record) {
	for _, file := range t.filesOnDisks(records) {
		t.w.fail(leftBehind, "%s has erased records", file)
	}
}

func (t *topic) filesOnDisks(records []*kgo.Record) []string {
	return slices.DeleteFunc(t.filesWith(records), func(file string) bool { return archive.Key(file).IsValid() })
}

// truncateWithinBatches writes one batch to each partition, and deletes its first two records.
func (t *topic) truncateWithinBatches() (gone []*kgo.Record) {
	gone = slices.DeleteFunc(t.produce(40), func(r *kgo.Record) bool { return r.Offset >= 2 })
	t.w.awaitPoint()
	t.truncateAt(map[int32]int64{0: 2, 1: 2}, gone)
	return gone
}

func TestErasureUnderWrites(t *testing.T) {
	simulate(t, keptForEver(), func(w *world) {
		people := w.newTopic("people")
		people.startApplications()
		w.sleep(30 * time.Second)
		people.wantRemains(allDeleted)
		gone := people.truncate()
		people.wantRemains(allDeleted, klammapi.InLog, klammapi.InBackup)
		people.purgeRecords()
		people.wantOnNoDisk(gone...)
		people.finishErasure(allDeleted, gone)
		w.finish()
	})
}

func TestErasureWithinABatchAndItsCopies(t *testing.T) {
	simulate(t, keptForEver("four-brokers"), func(w *world) {
		people := w.newTopic("people")
		people.moveTo(1, 2, 3)
		gone := people.truncateWithinBatches()
		people.purgeRecords()
		people.wantOnNoDisk(gone...)
		people.wantRemains(allDeleted, klammapi.InBackup)
		people.moveTo(4, 2, 3)
		people.moveToLogDir()
		people.finishErasure(allDeleted, gone)
		people.downloadCopy()
		w.finish()
	})
}

func TestErasureInTheBucketNeedsNoPurge(t *testing.T) {
	simulate(t, keptForEver(), func(w *world) {
		people, began := w.newTopic("people"), time.Now()
		gone := people.truncateWithinBatches()
		w.prune(people.name)
		if files := people.filesWith(gone); len(files) != 6 {
			w.fail(leftBehind, "the records are in %v, want only the six replicas", files)
		}
		people.wantRemains(allDeleted, klammapi.InLog)
		people.undoRecords(began)
		people.unhide(gone)
		people.downloadCopy()
	})
}

func TestErasureOnABrokerThatReturnsAfterTwoDays(t *testing.T) {
	simulate(t, keptForEver(), func(w *world) {
		people := w.newTopic("people")
		gone := people.truncateWithinBatches()
		w.broker(3).shutDown()
		people.purgeRecords()
		people.produce(2)
		people.wantRemains(allDeleted, klammapi.InUnknown, klammapi.InBackup)
		w.broker(2).shutDown() // days without brokers cost no time
		w.broker(1).shutDown()
		w.sleep(48 * time.Hour)
		w.together(w.broker(1).start, w.broker(2).start)
		w.sleep(time.Hour) // brokers distrust their clocks after such a pause
		w.command("wait until the entries are forgotten", func(ctx context.Context, _ *ops.Client) error {
			if n := len(people.undoSubject(ctx).Entries); n > 0 {
				return fmt.Errorf("there are %d", n)
			}
			return nil
		})
		w.broker(3).start()
		w.sleep(time.Minute)
		people.wantOnNoDisk(gone...)
		people.finishErasure(allDeleted, gone)
		w.finish()
		w.sleep(time.Minute)
		if people.undoSubject(w.ctx).Erasure != nil {
			w.fail(leftBehind, "the store has the erasure of a purged topic")
		}
	})
}

// undoSubject returns the zero value if the topic has no node.
func (t *topic) undoSubject(ctx context.Context) coord.UndoSubject {
	store := t.w.store.connect(func() {})
	defer store.Close()
	node, err := store.Get(ctx, coord.UndoPath+"/topic-"+t.id.String())
	if errors.Is(err, coord.ErrNoNode) {
		return coord.UndoSubject{}
	}
	return must(coord.DecodeUndoSubject(must(node, err).Data))
}

func TestErasureOfAKey(t *testing.T) {
	simulate(t, keptForEver("compact"), func(w *world) {
		people := w.newTopic("people")
		secret := people.produce(20)[:1]
		key := klammapi.RemainsRequest{Key: secret[0].Key}
		w.awaitPoint()
		people.wantRemains(allDeleted)
		tombstone := people.ledger.newSuccessor(people.ledger.newProducer(), secret[0], true)
		people.send(tombstone)
		w.prune(people.name)
		people.wantRemains(allDeleted, klammapi.InLog, klammapi.InBackup)
		people.wantRemains(key, klammapi.InLog, klammapi.InBackup)
		people.purgeRecords()
		people.wantOnNoDisk(secret...)
		w.sleep(2 * tombstoneRetention)
		people.purgeRecords()
		people.wantOnNoDisk(tombstone)
		people.wantRemains(allDeleted, klammapi.InBackup)
		people.finishErasure(key, append(secret, tombstone))
		people.wantRemains(allDeleted)
		w.finish()
	})
}

func TestErasureByTheCompactionLagOfAnIdleTopic(t *testing.T) {
	simulate(t, keptForEver("compact"), func(w *world) {
		people := w.newTopic("people")
		secret := people.produce(20)[0]
		people.deleteKey(secret)
		people.alter("max.compaction.lag.ms=1000")
		w.sleep(30 * time.Second)
		people.wantOnNoDisk(secret)
		w.finish()
	})
}

func TestErasureOfATopic(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		people, orders := w.newTopic("people"), w.newTopic("orders")
		w.awaitPoint()
		gone := people.produce(20)
		orders.produce(20)
		w.awaitPoint()
		people.delete()
		w.sleep(time.Second)
		people.wantRemains(allDeleted, klammapi.InTrash, klammapi.InBackup)
		people.purge()
		w.sleep(25 * time.Minute) // its points expire, and the other topic keeps a tail that they share
		if len(people.filesWith(gone)) == 0 {
			w.fail(stuck, "the topics share no tail")
		}
		people.wantRemains(allDeleted, klammapi.InBackup)
		w.prune()
		people.wantRemains(allDeleted)
		if files := people.filesWith(gone); len(files) > 0 {
			w.fail(leftBehind, "%v have erased records", files)
		}
	})
}

func TestErasureIsOnlyForThePurgeOfAPerson(t *testing.T) {
	simulate(t, keptForEver(), func(w *world) {
		people := w.newTopic("people")
		people.truncateWithinBatches()
		people.purgeRecords()
		for i, kept := range []string{"1000", "0"} { // an entry that expires, and a final deletion
			people.alter("trash.retention.ms=" + kept)
			all := people.check().partitions
			gone := []*kgo.Record{all[0][0], all[1][0]}
			people.truncateAt(map[int32]int64{0: int64(3 + i), 1: int64(3 + i)}, gone)
			before := len(people.filesWith(gone))
			w.cause("restart", (*world).restartOne)
			w.sleep(time.Minute)
			if files := people.filesWith(gone); len(files) != before {
				w.fail(stuck, "of %d files, only %v were not rewritten", before, files)
			}
		}
		people.wantRemains(klammapi.RemainsRequest{LastPurge: true}, klammapi.InBackup)
	})
}

func TestErasureInAFailedLogDir(t *testing.T) {
	simulate(t, keptForEver(), func(w *world) {
		people := w.newTopic("people")
		gone := people.truncateWithinBatches()
		m := w.broker(3)
		m.allDisks()[0].set(diskFails)
		people.produce(20)
		people.purgeRecords()
		w.sleep(time.Minute)
		people.wantRemains(allDeleted, klammapi.InUnknown, klammapi.InBackup)
		m.kill()
		m.allDisks()[0].set(diskWorks)
		m.start()
		people.finishErasure(allDeleted, gone)
		w.finish()
	})
}

func TestErasureDoesNotWaitForADecommissionedBroker(t *testing.T) {
	simulate(t, keptForEver(), func(w *world) {
		people := w.newTopic("people")
		people.produce(20)
		people.replaceBroker()
		people.truncateAndErase()
	})
}
