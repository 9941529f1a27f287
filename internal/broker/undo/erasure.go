package undo

import (
	"cmp"
	"context"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// The purge of a person is also an erasure: leaders note their offsets in the topic's node, and each replica rewrites
// its files up to them. docs/internals/erasure.md has the design.

// Erasure returns the last purge of a topic that a person has asked for, or nil.
func (s *Service) Erasure(ctx context.Context, id cluster.TopicID) (*coord.Erasure, error) {
	found, err := s.journal.load(ctx, topicSubject(id))
	if err != nil {
		return nil, err
	}
	return found[0].Erasure, nil
}

func (s *Service) hasErasures() bool { return s.o.Versions().Usable() >= coord.VersionMerge }

// beginErasure asks the leaders of a topic to note their offsets.
func (d *draft) beginErasure(partitions int, nowMs int64) {
	next := &coord.Erasure{AtMs: nowMs, Starts: make([]int64, partitions), Ends: slices.Repeat([]int64{-1}, partitions)}
	if d.Erasure != nil {
		next.AtMs = max(nowMs, d.Erasure.AtMs+1)
	}
	d.Erasure = next
}

// noteErasure stores the offsets of a partition, unless another leader has. It leaves out what later changes hide.
func (d *draft) noteErasure(p partition, start, end int64, later []entry) {
	if _, _, isNoted := d.Erasure.Offsets(p.index); isNoted || d.Erasure == nil {
		return
	}
	for _, e := range later {
		if from, hides := e.start(p); hides {
			start = min(start, from)
		}
	}
	d.Erasure = &coord.Erasure{AtMs: d.Erasure.AtMs, Starts: slices.Clone(d.Erasure.Starts), Ends: slices.Clone(d.Erasure.Ends)}
	d.Erasure.Starts[p.index], d.Erasure.Ends[p.index] = start, end
}

// partitionsOf returns the number of partitions of a topic, which may be in the trash. It is 0 if the topic is gone.
func (s *Service) partitionsOf(ctx context.Context, id cluster.TopicID) (int, error) {
	image := s.o.Topics.Image()
	name, _ := image.TopicName(id)
	if t, ok := image.Topic(name); ok {
		return int(t.Partitions[len(t.Partitions)-1].Index) + 1, nil
	}
	trashed, err := coord.ReadTrashNodes(ctx, s.o.Store, id.String())
	if len(trashed) == 0 {
		return 0, err
	}
	return len(trashed[0].Partitions), nil
}

// followErasures passes all erasures on to this broker's logs.
func (s *Service) followErasures(ctx context.Context, v view) (err error) {
	for _, of := range v.subjects {
		err = cmp.Or(err, s.followErasure(ctx, v, of))
	}
	return err
}

// followErasure passes the noted offsets of a topic on to its logs. As a leader it notes the missing ones.
func (s *Service) followErasure(ctx context.Context, v view, of *subject) error {
	e, retainer := of.Erasure, s.o.Logs.Retainer()
	if e == nil {
		return nil
	}
	var led []*commitlog.Log
	for index := range int32(len(e.Ends)) {
		start, end, isNoted := e.Offsets(index)
		switch l := s.logOf(partition{of.topicID(), index}); {
		case l == nil:
		case isNoted:
			retainer.Erase(l, commitlog.Erasure{AtMs: e.AtMs, Start: start, End: end, Recompacts: e.AtMs >= s.startedMs})
		case s.o.Replicas.Leads(l.TopicPartition()):
			led = append(led, l)
		}
	}
	if len(led) == 0 {
		return nil
	}
	if err := retainer.Free(ctx, led); err != nil { // a shorter retention may not have raised the starts yet
		return err
	}
	later := v.topic(of.topicID()).entries
	return s.journal.updateOne(ctx, of, func(d *draft) error {
		if d.Erasure == nil || d.Erasure.AtMs != e.AtMs {
			return nil // the next purge may have ended more entries
		}
		for _, l := range led {
			d.noteErasure(partitionOf(l), l.LogStartOffset(), l.LogEndOffset(), later)
		}
		return nil
	})
}

// endErasures removes those of topics that are gone for good.
func (s *Service) endErasures(ctx context.Context, v view) error {
	var stored map[cluster.TopicID]string
	for _, of := range v.subjects {
		if of.Erasure == nil || of.damage != nil || len(of.Entries) > 0 {
			continue
		}
		n, err := s.partitionsOf(ctx, of.topicID())
		if err == nil && n == 0 && stored == nil { // the metadata of a broker may be behind
			stored, err = coord.TopicNamesByID(ctx, s.o.Store)
		}
		if err == nil && n == 0 && stored[of.topicID()] == "" {
			err = s.journal.updateOne(ctx, of, func(d *draft) error { d.Erasure = nil; return nil })
		}
		if err != nil {
			return err
		}
	}
	return nil
}
