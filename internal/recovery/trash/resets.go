package trash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// If another topic has had the name of a restored one, each coordinator resets the positions of its groups, and then
// removes its partitions from the topic's coord.Rejoin. Until then its groups can neither commit nor fetch offsets of
// the topic, and the saved ones stay in the store.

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
	e := group.ResetPositions{StandIn: node.Value.StandIn,
		Restored: group.Topic{Name: topic.name, ID: topic.id, Partitions: int32(len(stored.Partitions))}}
	results, errs := make([]group.ResetResult, len(mine)), make([]error, len(mine))
	var running sync.WaitGroup
	for i, partition := range mine {
		running.Go(func() { results[i], errs[i] = t.o.ResetPositions(ctx, partition, e) })
	}
	running.Wait()
	var done []int32
	var failure error
	for i, partition := range mine {
		err := errs[i]
		if err != nil {
			err = fmt.Errorf("%w: %w", errOffsetsWait, err)
		} else if !e.StandIn.IsZero() {
			err = t.startReaders(ctx, partition, e, node.Value.Starts, results[i].Running)
		}
		if err == nil {
			done = append(done, partition)
		}
		failure = cmp.Or(failure, err)
	}
	return errors.Join(failure, t.noteRejoined(ctx, node.Path, done))
}

// awaitAnnounced waits briefly until the metadata has a restored topic, and reports whether it does.
func (t *Trash) awaitAnnounced(ctx context.Context, topic *restoredTopic) bool {
	has := func(im *metadata.Image) bool { return im.TopicID(topic.name) == topic.id }
	announced, _ := await(ctx, func(done func(bool)) {
		t.o.Topics.Await([]string{topic.name}, time.Now().Add(checkSoon), has, done)
	})
	return announced
}

// startReaders saves the log start offset for each partition in which a group that reads the topic has no offset. With
// auto.offset.reset=latest, it would skip the appended records there. These are the groups with offsets in the
// stand-in, and the running ones with offsets in the restored topic. A group that never commits gets none.
func (t *Trash) startReaders(ctx context.Context, partition int32, e group.ResetPositions, starts map[int32]int64,
	running []string) error {
	readers, err := t.savedPartitions(ctx, e.StandIn, partition)
	if err != nil || len(readers)+len(running) == 0 {
		return err
	}
	saved, err := t.savedPartitions(ctx, e.Restored.ID, partition)
	if err != nil {
		return err
	}
	for _, name := range running {
		if saved[name] != nil {
			readers[name] = nil
		}
	}
	var offsets []coord.TrashedOffset
	for _, name := range slices.Sorted(maps.Keys(readers)) {
		for n := range e.Restored.Partitions {
			if !saved[name][n] { // with the earliest time, it gives way to the offset of a transaction that is still open
				offsets = append(offsets, coord.TrashedOffset{Group: name, Partition: n, Offset: starts[n], LeaderEpoch: -1,
					CommittedMs: group.NeverCommitted, ExpiresMs: -1})
			}
		}
	}
	for _, op := range OffsetWrites(e.Restored.ID, partition, offsets) {
		if _, err := t.o.Store.Multi(ctx, op); err != nil {
			return err
		}
	}
	return nil
}

// savedPartitions returns, by group, the partitions of a topic that have saved offsets from one partition of
// __consumer_offsets.
func (t *Trash) savedPartitions(ctx context.Context, id cluster.TopicID, partition int32) (map[string]map[int32]bool, error) {
	byGroup := map[string]map[int32]bool{}
	err := coord.ScanTrashedOffsets(ctx, t.o.Store, id, func(p int32) bool { return p == partition }, func(o coord.TrashedOffset) {
		if byGroup[o.Group] == nil {
			byGroup[o.Group] = map[int32]bool{}
		}
		byGroup[o.Group][o.Partition] = true
	})
	return byGroup, err
}

// noteRejoined removes partitions from a coord.Rejoin, and the node with the last one. It retries after a conflict with
// another broker, because the next check would reset the positions again.
func (t *Trash) noteRejoined(ctx context.Context, path string, done []int32) error {
	for len(done) > 0 {
		var reads coord.Reads
		node := reads.Rejoin(path)
		if err := reads.Do(ctx, t.o.Store); err != nil || node.Err != nil {
			return err
		}
		left := node.Value
		left.Partitions = slices.DeleteFunc(left.Partitions, func(n int32) bool { return slices.Contains(done, n) })
		op := coord.Set(path, coord.EncodeRejoin(left), node.Stat.Version)
		if len(left.Partitions) == 0 {
			op = coord.Delete(path, node.Stat.Version)
		}
		if _, err := t.o.Store.Multi(ctx, op, coord.AnnounceTrash()); !coord.IsConflict(err) {
			return err
		}
	}
	return nil
}
