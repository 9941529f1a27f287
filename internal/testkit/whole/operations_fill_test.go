package whole

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

// loseDisksAndFill gives all brokers empty disks while the applications run. The metadata store stays.
func (w *world) loseDisksAndFill() {
	w.calmly(func() {
		point := w.awaitPoint()
		w.sleep(aWhile(10 * time.Second))
		w.loseDisksSince(point, w.brokers()...)
		w.eachBroker((*machine).start)
		w.awaitOffline()
		w.fillWithInterruption()
		w.recoverFromFill()
	})
}

func (w *world) fillWithInterruption() {
	interrupted := oneOf(w.brokers())
	w.together(func() { w.fillBeside(interrupted.id, klammapi.BucketFill{}) }, func() {
		w.sleep(aWhile(2 * time.Second))
		interrupted.kill()
		interrupted.start()
	})
}

func (w *world) recoverFromFill() {
	w.awaitRecovery()
	w.lapseLatest()
	w.lastDamage.set(time.Now())
	for _, t := range w.allTopics() {
		t.checkReplicas()
		t.checkParkedOffset()
	}
	w.await(stuck, "the end of the doubts about new replicas", func(context.Context) error {
		if slices.ContainsFunc(w.brokers(), (*machine).missesLogDir) {
			return errors.New("a broker misses a log dir")
		}
		return nil
	})
}

// loseDisksSince kills brokers and takes their disks. Only the records after a restore point may be lost.
func (w *world) loseDisksSince(point time.Time, brokers ...*machine) {
	for _, m := range brokers {
		m.kill()
	}
	for _, m := range brokers {
		m.replaceDisks()
	}
	w.lastBlackout.set(time.Now())
	w.schemas.lossEnd.set(time.Now().Add(time.Second)) // responses may be on their way
	for _, t := range w.allTopics() {
		t.ledger.mayLoseSince(point)
	}
}

// awaitOffline waits until the brokers have refused to lead with empty logs.
func (w *world) awaitOffline() {
	w.sleep(30 * time.Second)
	w.awaitFinding("no-leader")
}

// fill takes the steps of `klamm backup fill` until each partition has a leader.
func (w *world) fill() { w.fillWith(klammapi.BucketFill{}) }

func (w *world) fillWith(q klammapi.BucketFill) { w.fillBeside(-1, q) }

func (w *world) fillBeside(restarting int32, q klammapi.BucketFill) {
	w.command("fill the partitions from the bucket", func(ctx context.Context, tools *ops.Client) error {
		plan, err := backup.PlanFill(ctx, tools, q)
		if err != nil || len(plan) == 0 {
			return err
		}
		for _, p := range plan {
			if slices.Contains(p.Away, restarting) {
				return errors.New("the plan leaves out a broker that restarts")
			}
		}
		err = backup.Fill(ctx, tools, q, plan, func(klammapi.BucketDownload) {})
		return cmp.Or(err, errors.New("partitions were offline"))
	})
}
