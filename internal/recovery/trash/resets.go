package trash

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"klamm/internal/base/chunk"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
)

// After a restore, each coordinator resets the positions of its groups, and then removes its partitions from the
// topic's coord.Rejoin. Until then its groups can neither commit nor fetch offsets of the topic, and the saved ones
// stay in the store.

// readerBytesMax limits coord.Rejoin.Readers. Further groups get the records of the stand-in again.
const readerBytesMax = 2 << 20

// resetPositions does this broker's part for the groups of all restored topics.
func (t *Trash) resetPositions(ctx context.Context, restored []*restoredTopic) (errs error) {
	for _, topic := range restored {
		for _, node := range topic.rejoins {
			if err := t.resetGroups(ctx, topic, node); err != nil {
				errs = errors.Join(errs, fmt.Errorf("reset the positions of the groups of topic %s: %w", topic.name, err))
			}
		}
	}
	return errs
}

func (topic *restoredTopic) awaitsRejoin(partition int32) bool {
	return slices.ContainsFunc(topic.rejoins, func(r *coord.Found[coord.Rejoin]) bool {
		return slices.Contains(r.Value.Partitions, partition)
	})
}

// resetGroups does this broker's part of a coord.Rejoin.
func (t *Trash) resetGroups(ctx context.Context, topic *restoredTopic, node *coord.Found[coord.Rejoin]) error {
	if node.Err != nil {
		return fmt.Errorf("read %s: %w", node.Path, node.Err)
	}
	if cause := causeOf(node.Value); t.o.IsController() && int64(cause.Until) < t.o.Logs.AgeMillis() {
		_, err := t.o.Store.Multi(ctx, coord.Delete(node.Path, coord.AnyVersion))
		return err
	}
	mine := slices.DeleteFunc(slices.Clone(node.Value.Partitions), t.leaveToOthers)
	if len(mine) == 0 || topic.name == "" {
		return nil
	}
	stored, err := coord.ReadTopic(ctx, t.o.Store, topic.name)
	if err != nil || stored.ID != topic.id {
		return err
	}
	if !t.awaitAnnounced(ctx, topic) {
		return errOffsetsWait // members that joined now could get the other topic again
	}
	rejoin := node.Value
	e := group.ResetPositions{Restored: group.Topic{Name: topic.name, ID: topic.id, Partitions: int32(len(stored.Partitions))},
		IsSameTopic: rejoin.IsSameTopic, IsSwap: rejoin.IsSwap, Starts: rejoin.Starts, StandIn: rejoin.StandIn,
		StandInEnds: rejoin.StandInEnds}
	errs := make([]error, len(mine))
	var running sync.WaitGroup
	for i, partition := range mine {
		running.Go(func() { _, errs[i] = t.o.ResetPositions(ctx, partition, e) })
	}
	running.Wait()
	var done []int32
	var failure error
	for i, partition := range mine {
		if errs[i] == nil {
			done = append(done, partition)
		} else {
			failure = fmt.Errorf("%w: %w", errOffsetsWait, errs[i])
		}
	}
	readers, err := t.meetReaders(ctx, e, done)
	if err != nil {
		return err
	}
	return errors.Join(failure, t.noteRejoined(ctx, node.Path, done, readers))
}

// awaitAnnounced waits briefly until the metadata has a restored topic, and reports whether it does.
func (t *Trash) awaitAnnounced(ctx context.Context, topic *restoredTopic) bool {
	has := func(im *metadata.Image) bool { return im.TopicID(topic.name) == topic.id }
	announced, _ := await(ctx, func(done func(bool)) {
		t.o.Topics.Await([]string{topic.name}, time.Now().Add(checkSoon), has, done)
	})
	return announced
}

// meetReaders looks at the groups with offsets in the stand-in, for some partitions of __consumer_offsets. Where one
// has no offset within the restored log, it saves the log start offset: with auto.offset.reset=latest, the group would
// skip the appended records. It returns those that the merge may move.
func (t *Trash) meetReaders(ctx context.Context, e group.ResetPositions, partitions []int32) (
	readers []coord.StandInReader, _ error) {
	if e.StandIn.IsZero() {
		return nil, nil
	}
	for _, partition := range partitions {
		isOwn := func(p int32) bool { return p == partition }
		newer, err := coord.ReadTrashedOffsets(ctx, t.o.Store, e.StandIn, isOwn)
		if err != nil {
			return nil, err
		}
		if len(newer) == 0 {
			continue
		}
		saved, err := coord.ReadTrashedOffsets(ctx, t.o.Store, e.Restored.ID, isOwn)
		if err != nil {
			return nil, err
		}
		var starts []coord.TrashedOffset
		for _, name := range slices.Sorted(maps.Keys(newer)) {
			for n := range e.Restored.Partitions {
				old, hasOld := saved[name][n]
				if !hasOld { // with the earliest time, it gives way to the offset of a transaction that is still open
					starts = append(starts, coord.TrashedOffset{Group: name, Partition: n, Offset: e.Starts[n], LeaderEpoch: -1,
						CommittedMs: group.NeverCommitted, ExpiresMs: -1})
				} else if old.Offset < e.Starts[n] && old.CommittedMs != group.NeverCommitted {
					old.Offset, old.LeaderEpoch, old.CommittedMs = e.Starts[n], -1, old.CommittedMs+1
					starts = append(starts, old)
				}
				if o := newer[name][n]; o.FromStart && utf8.ValidString(o.Group+o.Metadata) { // JSON would change them
					readers = append(readers, coord.StandInReader{TrashedOffset: o, Saved: max(old.Offset, e.Starts[n]),
						Coordinator: partition})
				}
			}
		}
		for _, op := range OffsetWrites(e.Restored.ID, partition, starts) {
			if _, err := t.o.Store.Multi(ctx, op); err != nil {
				return nil, err
			}
		}
	}
	return readers, nil
}

// noteRejoined removes partitions from a coord.Rejoin, and adds their readers. It retries after a conflict with another
// broker, because the next check would reset the positions again.
func (t *Trash) noteRejoined(ctx context.Context, path string, done []int32, readers []coord.StandInReader) error {
	for len(done) > 0 {
		var reads coord.Reads
		node := reads.Rejoin(path)
		if err := reads.Do(ctx, t.o.Store); err != nil || node.Err != nil {
			return err
		}
		left := node.Value
		left.Partitions = slices.DeleteFunc(left.Partitions, func(n int32) bool { return slices.Contains(done, n) })
		left.DoneMs = t.o.Logs.Clock().Stamp()
		if parts := chunk.BySize(append(left.Readers, readers...), readerBytesMax, coord.StandInReader.MaxBytes); len(parts) > 0 {
			left.Readers = parts[0]
		}
		op := coord.Set(path, coord.EncodeRejoin(left), node.Stat.Version)
		if len(left.Partitions) == 0 && left.IsSameTopic { // it is no group.Cause
			op = coord.Delete(path, node.Stat.Version)
		}
		if _, err := t.o.Store.Multi(ctx, op, coord.AnnounceTrash()); !coord.IsConflict(err) {
			return err
		}
	}
	return nil
}
