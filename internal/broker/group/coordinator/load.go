package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// Reset implements shard.Machine. The next attempt finds the markers so far in the log.
func (s *groups) Reset() { s.core, s.ended, s.lastRecordMs = s.core.Again(), nil, 0 }

// FinishLoad implements shard.Machine. It removes the offsets of topics that were deleted while no broker coordinated
// these groups, and resets the positions in them.
func (s *groups) FinishLoad(ctx context.Context, run func(func()) error) error {
	var committed []group.CommittedPartition
	var hasMembers bool
	var lastRecordMs int64
	err := run(func() { committed, hasMembers, lastRecordMs = s.core.Committed(), s.core.HasMembers(), s.lastRecordMs })
	if err != nil {
		return err
	}
	gone, ids, err := s.deletedUnseen(ctx, committed)
	if err != nil {
		return err
	}
	replaced := s.replacedUnseen(ctx, committed)
	var recent map[string]cluster.TopicDeletion
	if hasMembers {
		recent = s.deletedAfter(ctx, lastRecordMs)
	}
	return run(func() {
		for _, e := range s.ended {
			s.step(e)
		}
		s.loaded, s.ended, s.loadedAt = true, nil, clock.Nanos()
		s.c.o.Recovery.NoteLoad()
		s.step(group.PartitionsDeleted{Partitions: gone})
		s.step(group.Loaded{})
		if len(ids)+len(replaced) > 0 {
			s.step(group.TopicsReplaced{IDs: ids, Deleted: replaced})
		}
		s.step(group.DeletionsFound{Topics: recent})
	})
}

// deletedUnseen asks the store about the topics whose offsets the metadata does not confirm. They may have been deleted
// while no broker coordinated these groups, or a power cut may have taken the tombstones. A new topic of the same name
// would get their offsets. (Kafka keeps them.) The metadata alone is not sufficient, because a broker may lead before
// it knows all topics.
//
// It returns the partitions of topics that are gone, and the present ids of the other topics. If the metadata has
// another id than an offset, either the metadata or the offset is old. Only the store knows which, so the load fails
// without its response.
func (s *groups) deletedUnseen(ctx context.Context, committed []group.CommittedPartition) (
	gone []cluster.TopicPartition, ids map[string]cluster.TopicID, err error) {
	im := s.c.o.Cache.Image()
	names, disputed := map[string]bool{}, ""
	for _, p := range committed {
		if _, known := im.Topic(p.Topic); !known {
			names[p.Topic] = true
		}
		if id := im.TopicID(p.Topic); !p.TopicID.IsZero() && p.TopicID != id {
			names[p.Topic] = true
			if !id.IsZero() {
				disputed = p.Topic
			}
		}
	}
	if len(names) == 0 {
		return nil, nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, topicsGoneTimeout)
	defer cancel()
	fates, err := s.c.o.Topics.Fates(ctx, commitsOf(committed, names))
	switch {
	case err != nil && disputed != "":
		return nil, nil, fmt.Errorf("find out whether the committed offsets of %s belong to an earlier topic with that name: %w",
			disputed, err)
	case err != nil:
		s.Log().Warn("cannot read from the metadata store which topics exist; keeping the committed offsets of deleted "+
			"topics until this partition's groups load again", "err", err)
		return nil, nil, nil
	}
	// The deletion of a topic that the metadata has is still to arrive, and may be rejected.
	deleted := slices.DeleteFunc(fates.Gone, func(name string) bool { _, known := im.Topic(name); return known })
	for _, p := range committed {
		if _, isDeleted := slices.BinarySearch(deleted, p.Topic); isDeleted {
			gone = append(gone, p.TopicPartition)
		}
	}
	if len(gone) > 0 {
		s.Log().Info("removed the committed offsets of topics that were deleted while no broker coordinated the groups",
			"topics", deleted)
	}
	return gone, fates.IDs, nil
}

// commitsOf describes the offsets of the topics that are keys of names.
func commitsOf(committed []group.CommittedPartition, names map[string]bool) map[string]cluster.TopicCommits {
	out := make(map[string]cluster.TopicCommits, len(names))
	for _, p := range committed {
		if _, wanted := names[p.Topic]; !wanted {
			continue
		}
		c := out[p.Topic]
		if c.LastMs = max(c.LastMs, int64(p.Last-group.Time(clockSkew.Milliseconds()))); !slices.Contains(c.IDs, p.TopicID) {
			c.IDs = append(c.IDs, p.TopicID)
		}
		out[p.Topic] = c
	}
	return out
}

const unknownPredecessors = "cannot read from the metadata store which topics were created again; they may have the committed offsets of their predecessors"

// clockSkew is the largest difference between the clocks of two brokers that must not cost a committed offset.
const clockSkew = time.Minute

// replacedUnseen is for offsets without a topic id. It returns their topics that were deleted and created again, with
// the time before which an offset belongs to the deleted topic. Normally the coordinator has removed those offsets. But
// the partition may have had no leader at that time.
func (s *groups) replacedUnseen(ctx context.Context, committed []group.CommittedPartition) map[string]group.Time {
	names := map[string]bool{}
	for _, p := range committed {
		if p.TopicID.IsZero() {
			names[p.Topic] = true
		}
	}
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, topicsGoneTimeout)
	defer cancel()
	deleted, err := s.c.o.Topics.Replaced(ctx, slices.Sorted(maps.Keys(names)))
	if err != nil {
		s.Log().Warn(unknownPredecessors, "err", err)
		return nil
	}
	out := make(map[string]group.Time, len(deleted))
	for name, ms := range deleted {
		out[name] = group.Time(ms - clockSkew.Milliseconds())
	}
	return out
}

// deletedAfter returns the deletions that may have come after the last record of the log. A coordinator has seen the
// earlier ones, and members that have joined since then must not lose their positions.
//
// This broker knows the deletions since its start, and the trash has the earlier ones. The load goes on without the
// trash: otherwise one failing read would keep all groups of the partition from their coordinator.
func (s *groups) deletedAfter(ctx context.Context, lastRecordMs int64) map[string]cluster.TopicDeletion {
	ctx, cancel := context.WithTimeout(ctx, topicsGoneTimeout)
	defer cancel()
	since := lastRecordMs - clockSkew.Milliseconds()
	trashed, err := s.c.o.Topics.DeletedSince(ctx, since)
	if err != nil {
		s.Log().Warn("cannot read the trash from the metadata store; if a topic was deleted just before this broker "+
			"started, consumers may keep their positions in the next topic with that name", "err", err)
	}
	deleted := s.c.deleted.since(since)
	for name, d := range trashed {
		if seen := deleted[name]; seen.ID == d.ID || seen.AtMs < d.AtMs {
			deleted[name] = d
		}
	}
	return deleted
}

// topicsGoneTimeout limits the wait for the metadata store during a load, because the load can end without it.
const topicsGoneTimeout = 2 * time.Second

// Load implements shard.Machine.
func (s *groups) Load(b record.Batch, from int64) error {
	events, err := appendEvents(nil, b, from)
	if err != nil {
		return err
	}
	for _, ev := range events {
		if r, ok := ev.(group.LoadRecord); ok {
			s.c.noteKey(r.Key)
			s.lastRecordMs = b.MaxTimestamp
		}
		s.step(ev)
	}
	return nil
}

// appendEvents converts a batch to events. It copies keys and values, because the core keeps parts of them.
func appendEvents(events []group.Event, b record.Batch, from int64) ([]group.Event, error) {
	if b.Attributes.IsControl() {
		if b.NumRecords == 0 { // compaction keeps the header of a producer's last batch
			return events, nil
		}
		m, err := record.ParseEndTxnMarker(b)
		if err != nil {
			return nil, err
		}
		return append(events, group.TxnEnded{ProducerID: m.ProducerID, Commit: m.Type == record.Commit}), nil
	}
	var producer *group.Producer
	if b.Attributes.IsTransactional() {
		producer = &group.Producer{ID: b.ProducerID, Epoch: b.ProducerEpoch}
	}
	err := b.ForEach(0, func(r *record.Record) error {
		if r.Offset >= from {
			events = append(events, loadRecord(r, producer))
		}
		return nil
	})
	return events, err
}

func loadRecord(r *record.Record, producer *group.Producer) group.LoadRecord {
	e := group.LoadRecord{Key: clone(r.Key), Value: clone(r.Value), Txn: producer}
	headers, _ := r.Headers() // the record is valid without them
	for _, h := range headers {
		switch h.Key {
		case noteHeader:
			e.Note = clone(h.Value)
		case resetsHeader:
			e.Resets = clone(h.Value)
		}
	}
	return e
}

// clone copies bytes. It returns nil for nil, which is null, and a non-nil slice for empty bytes.
func clone(b []byte) []byte {
	if b == nil {
		return nil
	}
	return append(make([]byte, 0, len(b)), b...)
}
