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

// Occupant is data on a volume that is only kept for an undo, such as a deleted topic.
type Occupant struct {
	Name           string
	SinceMs, Bytes int64
	Purge          func(context.Context) error
}

// Tenant lists occupants of a volume that give way in one order with the deleted topics.
type Tenant func(context.Context, *volume.Volume) ([]Occupant, error)

// Share adds a tenant. It must be called before Run.
func (t *Trash) Share(with Tenant) { t.tenants = append(t.tenants, with) }

// giveWay purges the occupants whose space a volume needs. It waits until their space is free before it purges more.
func (t *Trash) giveWay(ctx context.Context, topics []coord.TrashNode, held []commitlog.HeldLog) error {
	if err := t.purgeRemoved(ctx, topics); err != nil {
		return err
	}
	for _, v := range t.o.Logs.Volumes() {
		here, err := t.occupants(ctx, v, topics, t.bytesOn(v, held))
		if err != nil {
			return err
		}
		if len(here) == 0 {
			delete(t.warned, v)
			continue
		}
		facts := v.Refresh().Facts
		facts.Trash = 0
		sizes := make([]int64, len(here))
		for i, o := range here {
			sizes[i], facts.Trash = o.Bytes, facts.Trash+o.Bytes
		}
		t.warnAhead(v, facts, here[0].Name)
		if volume.Judge(facts, v.Settings()).TrashExcess == 0 || t.o.Logs.HurryRemovals(v) {
			continue
		}
		facts.Usage = v.Refresh().Usage // a removal may just have ended
		chosen := volume.Judge(facts, v.Settings()).Purges(sizes)
		for _, i := range chosen {
			if err := here[i].Purge(ctx); err != nil {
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

// occupants returns those with bytes on a volume, the oldest first. It skips topics that a restore needs.
func (t *Trash) occupants(ctx context.Context, v *volume.Volume, topics []coord.TrashNode,
	bytes map[cluster.TopicID]int64) (here []Occupant, _ error) {
	for _, topic := range topics {
		if topic.RestoredAs == "" && bytes[topic.TopicID] > 0 && !t.Reservations()[topic.Topic].Needs(topic.TopicID) {
			purge := func(ctx context.Context) error { return t.purgeForSpace(ctx, topic, v.Name()) }
			here = append(here, Occupant{topic.Topic, topic.DeletedMs, bytes[topic.TopicID], purge})
		}
	}
	for _, tenant := range t.tenants {
		more, err := tenant(ctx, v)
		if err != nil {
			return nil, err
		}
		here = append(here, slices.DeleteFunc(more, func(o Occupant) bool { return o.Bytes == 0 })...)
	}
	slices.SortStableFunc(here, func(a, b Occupant) int { return cmp.Compare(a.SinceMs, b.SinceMs) })
	return here, nil
}
