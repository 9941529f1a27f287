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

// copyErasure returns a copy for a number of partitions. e may be nil.
func copyErasure(e *coord.Erasure, partitions int) *coord.Erasure {
	c := &coord.Erasure{Starts: make([]int64, partitions), Ends: make([]int64, partitions),
		Epochs: slices.Repeat([]cluster.LeaderEpoch{cluster.NoLeaderEpoch}, partitions)}
	if e != nil {
		c.AtMs = e.AtMs
		copy(c.Starts, e.Starts)
		copy(c.Ends, e.Ends)
		copy(c.Epochs, e.Epochs)
	}
	return c
}

// beginErasure asks the leaders of a topic to note their offsets. The purge before stays in force until they have.
func (d *draft) beginErasure(partitions int, nowMs int64) {
	d.Erasure = copyErasure(d.Erasure, partitions)
	d.Erasure.AtMs, d.Erasure.Ends = max(nowMs, d.Erasure.AtMs+1), slices.Repeat([]int64{-1}, partitions)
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
		err = cmp.Or(err, s.followErasure(ctx, of))
	}
	return err
}

// followErasure passes the noted offsets of a topic on to its logs. As a leader it notes the missing ones.
func (s *Service) followErasure(ctx context.Context, of *subject) (err error) {
	e := of.Erasure
	if e == nil {
		return nil
	}
	var unnoted []*commitlog.Log
	for index := range int32(len(e.Ends)) {
		l := s.logOf(partition{of.topicID(), index})
		if l == nil {
			continue
		}
		if s.o.Replicas.Leads(l.TopicPartition()) {
			err = cmp.Or(err, s.hideBelow(l, e.Purge(index)))
			if awaitsNote(e, index, l.LogStartOffset()) {
				unnoted = append(unnoted, l)
			}
		}
		if start, end, isNoted := e.Offsets(index); isNoted {
			s.o.Logs.Retainer().Erase(l, commitlog.Erasure{AtMs: e.AtMs, Start: start, End: end, Recompacts: e.AtMs >= s.startedMs})
		}
	}
	return cmp.Or(err, s.noteErasure(ctx, of, unnoted))
}

// forgetPurgedTopics removes the erasures and the starts of topics that are gone for good.
func (s *Service) forgetPurgedTopics(ctx context.Context, v view) error {
	var stored map[cluster.TopicID]string
	for _, of := range v.subjects {
		if of.isEmpty() || of.damage != nil || len(of.Entries) > 0 {
			continue
		}
		n, err := s.partitionsOf(ctx, of.topicID())
		if err == nil && n == 0 && stored == nil { // the metadata of a broker may be behind
			stored, err = coord.TopicNamesByID(ctx, s.o.Store)
		}
		if err == nil && n == 0 && stored[of.topicID()] == "" {
			err = s.journal.updateOne(ctx, of, func(d *draft) error { d.Erasure, d.Starts = nil, nil; return nil })
		}
		if err != nil {
			return err
		}
	}
	return nil
}
