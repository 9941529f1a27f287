package whole

import (
	"context"
	"errors"
	"testing"
	"time"

	"klamm/internal/tools/ops"
)

// With the setting late-space, the space of a removed file only returns with the next sync of its disk, as on Btrfs.

func (m *mount) freesLate() bool { return m.p.m.w.plan.freesLate }

func (m *mount) Remove(name string) error {
	info, err := m.disk.files.Stat(name)
	if err != nil || info.IsDir() || m.guard == nil {
		return m.FS.Remove(name)
	}
	size := info.Size()
	return m.guard.Remove(func() int64 { return size }, func() error {
		err := m.FS.Remove(name)
		if err == nil && m.freesLate() {
			m.disk.unfreed.Add(size)
		}
		return err
	})
}

func TestTheTrashWaitsForSpaceThatShowsLate(t *testing.T) {
	simulate(t, with("one-broker", "strict-trash", "late-space"), func(w *world) {
		older, newer, began := w.newTopic("older"), w.newTopic("newer"), time.Now()
		for _, t := range []*topic{older, newer} {
			t.produce(8000) // more than the journal takes for the audit entry of a purge
			t.delete()
		}
		w.sleep(2 * time.Minute)
		w.fillUp(diskBytes*15/100-100, w.brokers()...)
		w.sleep(2 * time.Minute)
		w.command("see older give way", func(ctx context.Context, tools *ops.Client) error {
			if !older.gaveWay(ctx, tools, began) {
				return errors.New("the audit log lacks its purge")
			}
			return nil
		})
		w.lastFullDisk.set(began) // nothing excuses another purge
		newer.restore()
		newer.checkReplicas()
	})
}
