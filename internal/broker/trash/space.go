package trash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/storage/commitlog"
)

// warnAhead is the distance to log.trash.disk.percent, in percent, at which the log warns and names the first
// topic to be removed.
const warnAhead = 5

// giveWay removes deleted topics from disks that are fuller than log.trash.disk.percent allows, the oldest first. It
// removes one at a time and waits until its space is free, so that it removes no more topics than necessary.
func (t *Trash) giveWay(ctx context.Context, topics []coord.TrashNode, held []commitlog.HeldLog) error {
	t.crowded = false
	if len(held) == 0 {
		return nil
	}
	limit := float64(t.o.Settings.Broker().TrashDiskPercent)
	var errs []error
	for _, d := range t.o.Logs.Dirs() {
		oldest, there := oldestIn(d.Path, topics, held)
		if !there || d.Usage.Total <= 0 {
			delete(t.warned, d.Path)
			continue
		}
		used := d.Usage.UsedPercent()
		switch {
		case used < limit-warnAhead:
			delete(t.warned, d.Path)
		case used < limit:
			if !t.warned[d.Path] {
				t.o.Log.Warn("a disk is almost full; klamm will soon remove the oldest deleted topics from it. Restore those that you still need", "dir", d.Path, "used percent", int(used),
					"log.trash.disk.percent", limit, "first to go", oldest.Topic)
				if t.warned == nil {
					t.warned = map[string]bool{}
				}
				t.warned[d.Path] = true
			}
		case t.o.Logs.FreesSpace(d.Path):
			t.crowded = true
		default:
			t.crowded = true
			purged, err := coord.PurgeTrash(ctx, t.o.Store, oldest)
			errs = append(errs, err)
			if purged {
				t.o.Log.Warn("removed a deleted topic to free disk space; it can no longer be restored", "topic", oldest.Topic, "id", oldest.TopicID, "dir", d.Path,
					"used percent", int(used), "log.trash.disk.percent", limit)
				t.o.Audit(klammapi.Change{At: time.Now(), By: fmt.Sprint("broker ", t.o.Broker), Topic: oldest.Topic,
					What: "remove deleted topic " + oldest.Topic + " for good, because a disk is full"})
			}
			return errors.Join(errs...) // held is out of date now
		}
	}
	return errors.Join(errs...)
}

// oldestIn returns the topic with files in a log dir that was deleted first. It skips restored topics, which still need
// their files.
func oldestIn(dir string, topics []coord.TrashNode, held []commitlog.HeldLog) (oldest coord.TrashNode, there bool) {
	here := map[cluster.TopicID]bool{}
	for _, h := range held {
		if h.Dir == dir {
			here[h.TopicID] = true
		}
	}
	candidates := slices.DeleteFunc(slices.Clone(topics), func(t coord.TrashNode) bool { return t.RestoredAs != "" || !here[t.TopicID] })
	if len(candidates) == 0 {
		return coord.TrashNode{}, false
	}
	return slices.MinFunc(candidates, func(a, b coord.TrashNode) int { return int(min(max(a.DeletedMs-b.DeletedMs, -1), 1)) }), true
}
