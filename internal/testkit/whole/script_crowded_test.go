package whole

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/storage/retention"
	"klamm/internal/tools/ops"
)

// withWrongRetention has two topics with ten segments in each partition, and a default retention that deletes them.
// The records of the protected one are the older ones. Each broker has them on its first disk.
func withWrongRetention(t *testing.T, script func(w *world, clicks, payments *topic)) {
	p := with("strict-trash")
	p.brokerSettings += " cordoned.log.dirs=" + logDirs[1]
	simulate(t, p, func(w *world) {
		payments, clicks := w.newTopic("payments"), w.newTopic("clicks")
		payments.alter(config.DeletionProtectionKey + "=true")
		for _, t := range []*topic{payments, clicks} {
			t.alter("compression.type=uncompressed")
			t.moveTo(1, 2, 3)
			for range 10 {
				t.produce(200)
				w.sleep(11 * time.Second)
			}
		}
		w.fillUp(trashLimit+1<<20, w.broker(3))
		w.command("shorten the default retention", func(ctx context.Context, tools *ops.Client) error {
			outlook := tools.Outlook(ctx, "")
			_, err := tools.ChangeSettings(ctx, must(ops.ParseConfigurable("brokers")), pairs("log.retention.ms=168"), nil, false)
			if e := tools.EntrySince(ctx, outlook, "settings", ""); e == nil || !slices.Equal(e.CrowdedOn, []int32{3}) {
				w.fail(unreported, "the command has no warning: %+v, %v", e, err)
			}
			return err
		})
		w.awaitFinding("undo-gives-way")
		clicks.awaitReason(retention.Undo)
		w.sleep(10 * time.Second)
		script(w, clicks, payments)
	})
}

// undoAllBut undoes the one change, and checks that a topic lacks only the records that its result names.
func (t *topic) undoAllBut(atLeast, atMost int64) {
	var result *klammapi.UndoResult
	t.w.command("undo the change", func(ctx context.Context, tools *ops.Client) error {
		list, err := tools.UndoEntries(ctx, klammapi.UndoRequest{})
		if err != nil || len(list.Entries) != 1 || len(list.Entries[0].Lost) == 0 {
			return fmt.Errorf("the entries are %v: %w", list.Entries, err)
		}
		result, err = tools.Undo(ctx, list.Entries[0].ID, false)
		return err
	})
	var sum int64
	for _, text := range result.Lost {
		var at position
		if _, err := fmt.Sscanf(text, t.name+"-%d below offset %d", &at.partition, &at.offset); err != nil {
			t.w.fail(lost, "%s has given way", text)
		}
		sum += at.offset
		t.ledger.each(func(e *entry) {
			if e.at.partition == at.partition && e.at.offset < at.offset {
				e.become(deleted)
			}
		})
	}
	if sum < atLeast || sum > atMost || !slices.Contains(result.Notes, result.LossNote()) {
		t.w.fail(lost, "%d records have given way, and the undo says %v", sum, result.Notes)
	}
	t.checkReplicas()
}

func TestACrowdedDiskTakesOnlyTheOldestHiddenSegments(t *testing.T) {
	withWrongRetention(t, func(w *world, clicks, payments *topic) {
		free := w.fillUp(trashLimit-40_000, w.broker(3)) // a segment has about 100 records and 14 kB
		w.sleep(time.Minute)
		free()
		w.sleep(5 * time.Second)
		w.awaitFinding("undo-gives-way")
		clicks.undoAllBut(200, 500)
		payments.checkReplicas()
	})
}

func TestAShortDiskWithoutTheStoreTakesProtectedTopicsLast(t *testing.T) {
	withWrongRetention(t, func(w *world, clicks, payments *topic) {
		w.sleep(time.Minute)
		store := w.broker(3).process.Load().store
		store.Disconnect()
		free := w.fillUp(shortLimit-40_000, w.broker(3))
		w.sleep(30 * time.Second)
		free()
		w.sleep(5 * time.Second)
		store.Reconnect()
		w.awaitRecovery()
		clicks.undoAllBut(200, 500)
		payments.checkReplicas()
	})
}

// shortLimit is the free space below which a disk is nearly full: twice the floor.
const shortLimit = 64 << 20

// Only a leader hides records, and its next retention check may be minutes away.
func TestAShorterRetentionFreesAFollowersDiskAtOnce(t *testing.T) {
	p := with("strict-trash")
	p.brokerSettings += " log.retention.check.interval.ms=3600000"
	simulate(t, p, func(w *world) {
		clicks := w.newTopic("clicks")
		clicks.moveTo(1, 2, 3)
		clicks.elect()
		clicks.produce(100)
		w.fillUp(shortLimit/2, w.broker(3))
		clicks.alter("retention.ms=1")
		w.sleep(10 * time.Second)
		w.eachSegment("clicks", func(key string, f vfs.File) {
			if strings.HasPrefix(key, w.broker(3).host()+"/") && must(f.Size()) > 0 {
				w.fail(leftBehind, "%s has records", key)
			}
		})
	})
}

// No retention check has seen the hidden records yet.
func TestRecordsThatWereJustHiddenGiveWayBeforeALaterDeletion(t *testing.T) {
	p := with("strict-trash", "one-broker")
	p.brokerSettings += " log.retention.check.interval.ms=3600000 cordoned.log.dirs=" + logDirs[1]
	simulate(t, p, func(w *world) {
		clicks, orders, began := w.newTopic("clicks"), w.newTopic("orders"), time.Now()
		clicks.produce(1000)
		orders.produce(100)
		w.sleep(5 * time.Second)
		clicks.truncateAll()
		orders.delete()
		free := w.fillUp(trashLimit-1000, w.broker(1))
		w.sleep(5 * time.Second)
		free()
		if len(clicks.givenUp(began)) == 0 {
			w.fail(leftBehind, "the hidden records have not given way")
		}
		w.lastFullDisk.set(began) // nothing excuses a purge of the topic
		orders.restore()
		orders.checkReplicas()
	})
}
