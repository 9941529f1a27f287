package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
	"klamm/internal/tools/backup"
	"klamm/internal/tools/ops"
)

func (w *world) fillBucket() { w.raise(&w.bucket.full) }
func (w *world) lockBucket() { w.raise(&w.bucket.locked) }

func (w *world) awaitBackup(what string, holds func(*klammapi.Bucket) bool) {
	w.command("wait for "+what, func(ctx context.Context, tools *ops.Client) error {
		status, err := backup.Status(ctx, tools)
		if err == nil && !holds(status) {
			err = fmt.Errorf("the status is %+v", status)
		}
		return err
	})
}

// spoilObject removes, cuts or changes an object with records of the topic. It reports whether there was one.
func (t *topic) spoilObject() bool {
	w, extents := t.w, []archive.Extent(nil)
	w.awaitPoint()
	w.await(stuck, "read the newest point", func(ctx context.Context) error {
		source := w.keys().Open(bucketClient{w.bucket, new(atomic.Bool)})
		key, _, err := archive.Newest(ctx, source, time.Time{})
		if err != nil {
			return err
		}
		point, err := archive.Load(ctx, source, key)
		if err == nil {
			extents = oneOf(point.Topics[t.name].Partitions).Extents
		}
		return err
	})
	if len(extents) == 0 {
		return false
	}
	e := oneOf(extents)
	w.bucket.mu.Lock()
	defer w.bucket.mu.Unlock()
	key := string(e.Object)
	switch data := w.bucket.byKey[key]; rand.N(3) {
	case 0:
		delete(w.bucket.byKey, key)
	case 1:
		w.bucket.byKey[key] = slices.Clip(data[:e.Position])
	default:
		data[e.Position]++
	}
	return true
}

func (w *world) awaitRepair() {
	w.awaitBackup("the repair of the backup", func(b *klammapi.Bucket) bool { return b.Damaged > 0 && b.DamagedInNewest == 0 })
}

// damageBackup spoils an object, which the cluster must find and replace by itself.
func (t *topic) damageBackup() {
	if t.spoilObject() {
		t.w.awaitRepair()
		t.downloadCopy()
		t.w.calmly(func() { t.w.prune() })
	}
}
