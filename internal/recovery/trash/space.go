package trash

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/volume"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// Occupants are records on a volume that are only kept for an undo.
type Occupants struct {
	Candidates []retention.Candidate
	// GiveUp removes the candidates with some indexes.
	GiveUp func(ctx context.Context, chosen []int) error
}

// giveWay purges the occupants whose space a volume needs. It waits until their space is free before it purges more.
func (t *Trash) giveWay(ctx context.Context, topics []coord.TrashNode, spared map[cluster.TopicID]bool,
	held []commitlog.HeldLog) error {
	topics = slices.DeleteFunc(slices.Clone(topics), func(topic coord.TrashNode) bool { return spared[topic.TopicID] })
	if err := t.purgeRemoved(ctx, topics); err != nil {
		return err
	}
	for _, v := range t.o.Logs.Volumes() {
		all, err := t.occupants(ctx, v, topics, t.bytesOn(v, held))
		if err != nil {
			return err
		}
		here := all.Candidates
		if len(here) == 0 {
			delete(t.warned, v)
			continue
		}
		facts := v.Refresh().Facts
		facts.Trash = 0
		for _, c := range here {
			facts.Trash += c.Bytes
		}
		t.warnAhead(v, facts, here)
		if volume.Judge(facts, v.Settings()).TrashExcess == 0 || t.o.Logs.HurryRemovals(v) {
			continue
		}
		contents := facts.Contents
		facts = v.Refresh().Facts // a removal may just have ended
		facts.Contents = contents
		if chosen := retention.Choose(here, needOf(volume.Judge(facts, v.Settings()))); len(chosen) > 0 {
			return all.GiveUp(ctx, chosen) // held is out of date now
		}
	}
	return nil
}

// noteSpared returns the topics that never give way. It also notes for RoomForMerge whose records a full disk cannot
// take: those of these topics, and of merged ones.
func (t *Trash) noteSpared(topics []coord.TrashNode, reserved map[string]coord.Reservation) map[cluster.TopicID]bool {
	spared := coord.SparedTopics(topics, reserved)
	if t.o.OnSpared != nil {
		t.o.OnSpared(spared)
	}
	harmless := maps.Clone(spared)
	for _, topic := range topics {
		if topic.Merged != nil {
			harmless[topic.TopicID] = true
		}
	}
	t.harmless.Store(&harmless)
	return spared
}

// RoomForMerge returns the bytes that a merge may append to a restored topic on a volume. They leave other topics their
// room for new records, and cost no records that an undo could bring back.
func (t *Trash) RoomForMerge(v *volume.Volume, restored cluster.TopicID) int64 {
	ids := []cluster.TopicID{restored}
	if harmless := t.harmless.Load(); harmless != nil {
		ids = slices.AppendSeq(ids, maps.Keys(*harmless))
	}
	slices.SortFunc(ids, func(a, b cluster.TopicID) int { return slices.Compare(a[:], b[:]) })
	var safe int64
	for _, bytes := range t.bytesOn(v, t.o.Logs.Held(slices.Compact(ids)...)) {
		safe += bytes
	}
	facts := v.Refresh().Facts
	facts.Contents = t.o.Logs.Contents(v)
	facts.Logs, facts.Trash = facts.Logs+safe, max(facts.Trash-safe, 0)
	return volume.LogRoom(facts, v.Settings())
}

// needOf returns what a volume needs from its occupants.
func needOf(v volume.Verdict) retention.Need {
	return retention.Need{Pressure: commitlog.PressureOf(v), Bytes: v.TrashExcess, Tiny: v.TrashSpared / 16}
}

// warnAhead logs once that a volume will soon need the space of the trash.
func (t *Trash) warnAhead(v *volume.Volume, facts volume.Facts, here []retention.Candidate) {
	soon := volume.Threatens(facts, v.Settings())
	if soon && !t.warned[v] {
		need := needOf(volume.Judge(facts, v.Settings()))
		need.Pressure, need.Bytes = retention.Crowded, 1
		t.o.Log.Warn("a disk is almost full; klamm will soon purge the oldest deleted topics and records from it. "+
			"Restore those that you still need", "dir", v.Name(), "used percent", int(facts.UsedPercent()),
			"first to go", here[retention.Choose(here, need)[0]].Topic)
	}
	t.warned[v] = soon
}

// purgeRemoved purges the topics whose files the start has removed. They must not be restored without their records.
func (t *Trash) purgeRemoved(ctx context.Context, topics []coord.TrashNode) error {
	for _, topic := range topics {
		if dir, removed := t.o.RemovedAtStart[topic.TopicID]; removed && !isRestored(topic) {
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
		t.o.Log.Warn("purged a deleted topic to free disk space; it can no longer be restored", "topic", topic.Topic,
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

// occupants returns those with bytes on a volume.
func (t *Trash) occupants(ctx context.Context, v *volume.Volume, topics []coord.TrashNode,
	bytes map[cluster.TopicID]int64) (all Occupants, _ error) {
	topics = slices.DeleteFunc(slices.Clone(topics), func(topic coord.TrashNode) bool {
		return isRestored(topic) || bytes[topic.TopicID] == 0
	})
	for _, topic := range topics {
		all.Candidates = append(all.Candidates, candidateOf(topic, bytes[topic.TopicID]))
	}
	all.GiveUp = func(ctx context.Context, chosen []int) error {
		for _, i := range chosen {
			if err := t.purgeForSpace(ctx, topics[i], v.Name()); err != nil {
				return err
			}
		}
		return nil
	}
	if t.o.HiddenRecords == nil {
		return all, nil
	}
	hidden, err := t.o.HiddenRecords(ctx, v)
	if err != nil {
		return all, err
	}
	return all.and(hidden), nil
}

// candidateOf returns a deleted topic whose purge frees some room.
func candidateOf(topic coord.TrashNode, size int64) retention.Candidate {
	rank := retention.Rank{SinceMs: topic.DeletedMs}
	if topic.Merged != nil { // it goes first, because the restored topic has its records
		rank.SinceMs = 0
	}
	return retention.Candidate{Reason: retention.Trash, Topic: topic.Topic, Rank: rank, Bytes: size}
}

// and joins the occupants of two owners.
func (o Occupants) and(other Occupants) Occupants {
	giveUp := func(ctx context.Context, chosen []int) error {
		var own, others []int
		for _, i := range chosen {
			if i < len(o.Candidates) {
				own = append(own, i)
			} else {
				others = append(others, i-len(o.Candidates))
			}
		}
		if err := o.GiveUp(ctx, own); err != nil || len(others) == 0 {
			return err
		}
		return other.GiveUp(ctx, others)
	}
	return Occupants{slices.Concat(o.Candidates, other.Candidates), giveUp}
}
