package trash

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/storage/commitlog"
)

// giveWay purges deleted topics whose space a volume needs. It waits until their space is free before it purges more.
func (t *Trash) giveWay(ctx context.Context, topics []coord.TrashNode, held []commitlog.HeldLog) error {
	if err := t.purgeRemoved(ctx, topics); err != nil {
		return err
	}
	for _, v := range t.o.Logs.Volumes() {
		here, sizes := oldestFirst(topics, t.bytesOn(v, held))
		if len(here) == 0 {
			delete(t.warned, v)
			continue
		}
		facts := v.Refresh().Facts
		facts.Trash = 0
		for _, size := range sizes {
			facts.Trash += size
		}
		t.warnAhead(v, facts, here[0].Topic)
		if volume.Judge(facts, v.Settings()).TrashExcess == 0 || t.o.Logs.HurryRemovals(v) {
			continue
		}
		facts.Usage = v.Refresh().Usage // a removal may just have ended
		chosen := volume.Judge(facts, v.Settings()).Purges(sizes)
		for _, i := range chosen {
			if err := t.purgeForSpace(ctx, here[i], v.Name()); err != nil {
				return err
			}
		}
		if len(chosen) > 0 {
			return nil // held is out of date now
		}
	}
	return nil
}

// warnAhead logs once that a volume will soon need the space of the trash.
func (t *Trash) warnAhead(v *volume.Volume, facts volume.Facts, oldest string) {
	soon := volume.Threatens(facts, v.Settings())
	if soon && !t.warned[v] {
		t.o.Log.Warn("a disk is almost full; klamm will soon remove the oldest deleted topics from it. Restore those that "+
			"you still need", "dir", v.Name(), "used percent", int(facts.UsedPercent()), "first to go", oldest)
	}
	t.warned[v] = soon
}

// purgeRemoved purges the topics whose files the start has removed. They must not be restored without their records.
func (t *Trash) purgeRemoved(ctx context.Context, topics []coord.TrashNode) error {
	for _, topic := range topics {
		if dir, removed := t.o.RemovedAtStart[topic.TopicID]; removed && topic.RestoredAs == "" {
			if err := t.purgeForSpace(ctx, topic, dir); err != nil {
				return err
			}
		}
	}
	t.o.RemovedAtStart = nil
	return nil
}

func (t *Trash) purgeForSpace(ctx context.Context, topic coord.TrashNode, dir string) error {
	purged, err := coord.PurgeTrash(ctx, t.o.Store, topic)
	if purged {
		t.o.Log.Warn("removed a deleted topic to free disk space; it can no longer be restored", "topic", topic.Topic,
			"id", topic.TopicID, "dir", dir)
		t.o.Audit(klammapi.Change{At: time.Now(), By: fmt.Sprint("broker ", t.o.Broker), Topic: topic.Topic,
			What: "remove deleted topic " + topic.Topic + " for good, because a disk is full"})
	}
	return err
}

// bytesOn returns the sizes of the held directories on a volume, by topic.
func (t *Trash) bytesOn(v *volume.Volume, held []commitlog.HeldLog) map[cluster.TopicID]int64 {
	bytes := map[cluster.TopicID]int64{}
	for _, h := range held {
		if h.Volume() == v {
			bytes[h.TopicID] += t.o.Logs.HeldBytes(h)
		}
	}
	return bytes
}

// oldestFirst returns the topics that have bytes, and their sizes. It skips restored ones, which need their files.
func oldestFirst(topics []coord.TrashNode, bytes map[cluster.TopicID]int64) (here []coord.TrashNode, sizes []int64) {
	for _, topic := range topics {
		if topic.RestoredAs == "" && bytes[topic.TopicID] > 0 {
			here = append(here, topic)
		}
	}
	slices.SortStableFunc(here, func(a, b coord.TrashNode) int { return cmp.Compare(a.DeletedMs, b.DeletedMs) })
	for _, topic := range here {
		sizes = append(sizes, bytes[topic.TopicID])
	}
	return here, sizes
}
