package whole

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

// The bucket fails twice, because a download saves its progress with the first batches after a pause.
func TestADownloadContinuesAfterAPowerCut(t *testing.T) {
	simulate(t, plan{brokers: 1}.withoutSyncs(), func(w *world) {
		orders, m := w.newTopic("orders"), w.broker(1)
		for range 25 {
			orders.produce(6)
			w.awaitPoint()
		}
		m.kill()
		m.replaceDisks()
		w.store = newStore()
		w.await(stuck, "restore the cluster", w.restoreMetadata)
		m.start()
		for range 2 {
			w.bucket.readsUntilDown.Store(12)
			w.bucket.down.Store(false)
			w.sleep(time.Minute)
		}
		boot, saved := m.cutPower(), int64(0)
		for _, d := range m.allDisks() {
			for _, e := range must(d.files.ReadDir(".")) {
				staged, _ := logfile.ParseStagedDir(e.Name())
				saved += staged.End
			}
		}
		if saved == 0 {
			w.fail(stuck, "the power cut has left nothing of the download")
		}
		w.bucket.down.Store(false)
		boot()
		w.awaitRecovery()
		w.command("adopt the bucket", func(ctx context.Context, tools *ops.Client) error { return backup.Adopt(ctx, tools) })
		orders.checkReplicas()
	})
}

func TestARestoreAvoidsAHungDiskAndRefusesAFullOne(t *testing.T) {
	simulate(t, plan{}, func(w *world) {
		w.newTopic("orders").produce(6)
		w.awaitPoint()
		disks, request := w.broker(3).allDisks(), klammapi.BucketRestore{Topic: "orders", As: "copy", Partial: true}
		for _, d := range disks {
			d.fill(diskBytes / 20)
		}
		w.command("plan the restore", func(ctx context.Context, tools *ops.Client) error {
			_, err := backup.PlanRestore(ctx, tools, request)
			if !strings.Contains(fmt.Sprint(err), "broker 3: the disk has no space") {
				return errors.Join(errors.New("it does not name the full disk"), err)
			}
			return nil
		})
		for _, d := range disks {
			d.foreign.Store(0)
		}
		disks[0].set(diskHangsWrites)
		defer disks[0].set(diskWorks)
		w.sleep(2 * time.Minute)
		w.command("restore the topic", func(ctx context.Context, tools *ops.Client) error {
			plan, err := backup.PlanRestore(ctx, tools, request)
			if err != nil {
				return err
			}
			if !strings.Contains(fmt.Sprint(plan.Notes), "Broker 3 gets no replica") {
				return fmt.Errorf("the notes are %q", plan.Notes)
			}
			if err := backup.BeginRestore(ctx, tools, request, plan); err != nil {
				return err
			}
			return backup.AwaitRestore(ctx, tools, plan, func(klammapi.BucketDownload) {})
		})
	})
}

// The leader loses power before any follower has fetched from it.
func TestAPowerCutAtTheEndOfADownloadIsNoLoss(t *testing.T) {
	simulate(t, plan{}.withoutSyncs(), func(w *world) {
		for _, records := range []int{20, 0} {
			orders := w.newTopic(fmt.Sprint("orders", records))
			orders.produce(records)
			w.awaitPoint()
			orders.delete()
			orders.purge()
			var boot func()
			w.together(func() { orders.download(orders.id) }, func() { boot = orders.awaitRestoredLeader().cutPower() })
			orders.produce(10) // another replica has to lead
			boot()
			w.awaitRecovery()
			if losses := w.losses(); len(losses) > 0 {
				w.fail(falseFinding, "the losses are %+v", losses)
			}
		}
		w.finish()
	})
}

// awaitRestoredLeader returns the leader of partition 0 as soon as the store has the restored topic.
func (t *topic) awaitRestoredLeader() *machine {
	store := t.w.store.engine.Client()
	for ; ; t.w.sleep(100 * time.Microsecond) {
		var reads coord.Reads
		state := reads.PartitionState(cluster.TopicPartition{Topic: t.name})
		if reads.Do(t.w.ctx, store) == nil && state.Err == nil && state.Value.LeaderEpoch >= cluster.RestorationRise {
			return t.w.broker(int32(state.Value.Leader))
		}
	}
}
