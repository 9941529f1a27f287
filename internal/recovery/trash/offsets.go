package trash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"klamm/internal/base/chunk"
	"klamm/internal/base/wait"
	"klamm/internal/broker/group"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const (
	// offsetsNodeBytes limits a node with offsets. The node must stay below one megabyte, and so must the batch that
	// restores its offsets.
	offsetsNodeBytes = 256 << 10
	// twinDeletions is the minimum time between two deletions of the same topic name. With less, offsets without a
	// topic id cannot be matched to one of the two topics.
	twinDeletions = time.Minute
	// droppedMax limits the offsets that wait for the store.
	droppedMax = 1_000_000
	// restoreOffsetsTimeout limits the wait for a group coordinator of this broker.
	restoreOffsetsTimeout = 10 * time.Second
)

// droppedOffsets holds group offsets of deleted topics until they are written to the store.
type droppedOffsets struct {
	wake wait.Signal
	mu   struct {
		sync.Mutex
		lists []droppedList
		count int
	}
}

type droppedList struct {
	partition int32 // of __consumer_offsets
	offsets   []group.DroppedOffset
	saved     func() // tells the coordinator that its log no longer needs them
}

// keep adds offsets for the next check.
func (d *droppedOffsets) keep(lists ...droppedList) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, list := range lists {
		if d.mu.count+len(list.offsets) <= droppedMax { // otherwise their coordinator finds them at its next load
			d.mu.lists, d.mu.count = append(d.mu.lists, list), d.mu.count+len(list.offsets)
		}
	}
}

func (d *droppedOffsets) take() []droppedList {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := d.mu.lists
	d.mu.lists, d.mu.count = nil, 0
	return out
}

// KeepOffsets remembers committed offsets that a group coordinator of this broker removes with their topic. partition
// is that of __consumer_offsets. It does not block. saved is called when the offsets are in the store, or when their
// topic is gone without a node.
func (t *Trash) KeepOffsets(partition int32, offsets []group.DroppedOffset, saved func()) {
	t.dropped.keep(droppedList{partition, offsets, saved})
	t.dropped.wake.Set()
}

// keepOffsets writes the committed offsets of groups under the nodes of the deleted topics. Offsets of topics that
// get no node are dropped.
func (t *Trash) keepOffsets(ctx context.Context, dropped []droppedList, topics []coord.TrashNode) error {
	var ops []coord.Op
	var withoutNode []droppedList
	for _, list := range dropped {
		var others []group.DroppedOffset
		byTopic := map[cluster.TopicID][]coord.TrashedOffset{}
		for _, o := range list.offsets {
			if id, known := ownerOf(o, topics); known {
				byTopic[id] = append(byTopic[id], coord.TrashedOffset{Group: o.Group, Partition: o.Partition, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch,
					Metadata: o.Metadata, CommittedMs: o.CommitTimestamp, ExpiresMs: o.ExpireTimestamp, FromStart: o.FromStart})
			} else if !o.TopicID.IsZero() {
				others = append(others, o)
			}
		}
		withoutNode = append(withoutNode, droppedList{list.partition, others, list.saved})
		for id, offsets := range byTopic {
			t.view.noteSaved(id, list.partition)
			ops = append(ops, OffsetWrites(id, list.partition, offsets)...)
		}
	}
	for _, op := range ops {
		if _, err := t.o.Store.Multi(ctx, op); err != nil && !errors.Is(err, coord.ErrNoNode) { // otherwise it was purged in the meantime
			t.dropped.keep(dropped...) // writing an offset twice does no harm
			return fmt.Errorf("save the group offsets of a deleted topic: %w", err)
		}
	}
	if len(ops) > 0 && slices.ContainsFunc(topics, isRestored) { // a later restoration causes a check by itself
		t.checkAll()
	}
	return t.awaitNodes(ctx, withoutNode)
}

// OffsetWrites returns the writes that save offsets from a partition of __consumer_offsets with a topic in the trash.
func OffsetWrites(id cluster.TopicID, partition int32, offsets []coord.TrashedOffset) (ops []coord.Op) {
	for _, part := range chunk.BySize(offsets, offsetsNodeBytes, coord.TrashedOffset.MaxBytes) {
		ops = append(ops, coord.CreateSequential(coord.TrashOffsetsPrefix(id, partition), coord.EncodeTrashedOffsets(part)))
	}
	return ops
}

// awaitNodes keeps offsets in memory while their topic may still get a node, which causes the next check.
// Brokers can learn of a deletion while the controller is unable to write the node. It reports the other lists as
// saved.
//
// A topic that is neither deleted nor in the trash gets its offsets back. Its node is lost, as after a cluster restore,
// and its groups would wait for ever.
func (t *Trash) awaitNodes(ctx context.Context, withoutNode []droppedList) error {
	type nodes struct {
		marker  *coord.Found[coord.DeletionMarker]
		topic   *coord.Found[coord.Topic]
		trashed *coord.Found[coord.TrashedTopic]
	}
	var reads coord.Reads
	found := map[cluster.TopicID]nodes{}
	for _, list := range withoutNode {
		for _, o := range list.offsets {
			if _, asked := found[o.TopicID]; !asked {
				// The marker and the topic are removed after the node is written.
				found[o.TopicID] = nodes{reads.DeletionMarker(o.Topic), reads.Topic(o.Topic), reads.TrashedTopic(o.TopicID)}
			}
		}
	}
	err := reads.Do(ctx, t.o.Store)
	isLive := func(o group.DroppedOffset) bool {
		n := found[o.TopicID]
		return err == nil && !n.marker.Exists() && !n.trashed.Exists() && n.topic.Err == nil && n.topic.Value.ID == o.TopicID
	}
	var waits error
	for _, list := range withoutNode {
		waits = cmp.Or(t.putBack(ctx, &list, isLive), waits)
		list.offsets = slices.DeleteFunc(list.offsets, func(o group.DroppedOffset) bool {
			n := found[o.TopicID]
			isGone := !n.topic.Exists() || n.topic.Err == nil && n.topic.Value.ID != o.TopicID
			return err == nil && n.trashed.Err != nil && isGone
		})
		if len(list.offsets) > 0 {
			t.dropped.keep(list)
		} else {
			list.saved()
		}
	}
	return cmp.Or(err, waits)
}

// putBack returns the selected offsets of a list to their groups, and takes them off the list.
func (t *Trash) putBack(ctx context.Context, list *droppedList, selected func(group.DroppedOffset) bool) error {
	offsets := slices.DeleteFunc(slices.Clone(list.offsets), func(o group.DroppedOffset) bool {
		return !selected(o) || t.o.Topics.Image().TopicID(o.Topic) != o.TopicID
	})
	if len(offsets) == 0 || t.leaveToOthers(list.partition) {
		return nil
	}
	stored, err := await(ctx, func(done func(bool)) { t.o.RestoreOffsets(list.partition, offsets, done) })
	if !stored {
		return cmp.Or(err, errOffsetsWait)
	}
	topics := map[cluster.TopicID]bool{}
	for _, o := range offsets {
		topics[o.TopicID] = true
	}
	list.offsets = slices.DeleteFunc(list.offsets, func(o group.DroppedOffset) bool { return topics[o.TopicID] })
	return nil
}

// ownerOf returns the topic in the trash that an offset belongs to. The topic may be restored already.
//
// Kafka's coordinators store no topic id with an offset. If the coordinator has also missed the deletion, it only knows
// the name. The owner is then the last topic with that name, unless two were deleted shortly after each other. An
// offset that was committed later belongs to a topic that was not kept.
func ownerOf(o group.DroppedOffset, topics []coord.TrashNode) (id cluster.TopicID, known bool) {
	if !o.TopicID.IsZero() {
		return o.TopicID, slices.ContainsFunc(topics, func(t coord.TrashNode) bool { return t.TopicID == o.TopicID })
	}
	var named, deleted []coord.TrashNode
	for _, t := range topics {
		if t.Topic != o.Topic {
			continue
		}
		if named = append(named, t); t.RestoredAs == "" {
			deleted = append(deleted, t)
		}
	}
	if id, known = lastOwner(o, deleted); known {
		return id, true
	}
	return lastOwner(o, named) // the restoration can be faster than the coordinator's successor
}

// lastOwner returns the topic that was deleted last, and reports whether the offset certainly belongs to it.
func lastOwner(o group.DroppedOffset, topics []coord.TrashNode) (id cluster.TopicID, known bool) {
	var latest, before int64
	for _, t := range topics {
		if t.DeletedMs >= latest {
			id, latest, before = t.TopicID, t.DeletedMs, latest
		} else {
			before = max(before, t.DeletedMs)
		}
	}
	margin := twinDeletions.Milliseconds()
	return id, latest > 0 && (before == 0 || latest-before > margin) && o.CommitTimestamp <= latest+margin
}

// errOffsetsWait is returned if this broker can restore offsets in a moment, but not now.
var errOffsetsWait = errors.New("the group coordinator cannot write them now")

// restoreOffsets restores the committed offsets of restored topics, for the groups that this broker coordinates.
func (t *Trash) restoreOffsets(ctx context.Context, restored []*restoredTopic) error {
	var errs []error
	for _, topic := range restored {
		for _, name := range slices.Backward(topic.children) { // after two deletions, the later offsets win
			partition, ok := coord.ParseTrashOffsetsName(name)
			if !ok || topic.name == "" || topic.awaitsRejoin(partition) {
				continue
			}
			if err := t.restoreOffsetsFrom(ctx, topic.path(name), partition, topic); err != nil {
				errs = append(errs, fmt.Errorf("restore the group offsets of topic %s: %w", topic.name, err))
			}
		}
	}
	return errors.Join(errs...)
}

// hasName reports whether a restored topic still has its name. Groups store offsets by name, so another topic would
// get them otherwise.
func (t *Trash) hasName(ctx context.Context, topic *restoredTopic) (bool, error) {
	there, err := coord.ReadTopic(ctx, t.o.Store, topic.name)
	if err != nil || there.ID != topic.id {
		return false, err
	}
	if id := t.o.Topics.Image().TopicID(topic.name); !id.IsZero() && id != topic.id {
		return false, errOffsetsWait // it has yet to remove the offsets of that topic
	}
	return true, nil
}

// coordinates reports whether this broker leads a partition of __consumer_offsets.
func (t *Trash) coordinates(partition int32) bool {
	p, ok := t.o.Topics.Image().Partition(cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: partition})
	return ok && p.Leader == t.o.Broker
}

// leaveToOthers reports whether another broker coordinates a partition of __consumer_offsets that has work left. The
// next check then begins as soon as this broker takes over.
func (t *Trash) leaveToOthers(partition int32) bool {
	if t.coordinates(partition) {
		return false
	}
	if !slices.Contains(t.elsewhere, partition) {
		t.elsewhere = append(t.elsewhere, partition)
	}
	return true
}

func (t *Trash) restoreOffsetsFrom(ctx context.Context, path string, partition int32, topic *restoredTopic) error {
	if t.leaveToOthers(partition) {
		return nil
	}
	if has, err := t.hasName(ctx, topic); !has {
		return err
	}
	node, err := t.o.Store.Get(ctx, path)
	if errors.Is(err, coord.ErrNoNode) {
		t.checkAll()
		return nil
	}
	if err != nil {
		return err
	}
	kept, err := coord.DecodeTrashedOffsets(node.Data)
	if err != nil {
		if !t.damagedOffsets[path] {
			t.damagedOffsets[path] = true
			t.checkAll()
		}
		return fmt.Errorf("read %s: %w", path, err)
	}
	if err := t.raiseToLogStarts(ctx, topic, kept); err != nil {
		return err
	}
	offsets := make([]group.DroppedOffset, len(kept))
	for i, o := range kept {
		offsets[i] = group.DroppedOffset{Group: o.Group, CommitOffset: group.CommitOffset{TopicPartition: cluster.TopicPartition{Topic: topic.name, Partition: o.Partition},
			TopicID: topic.id, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata, CommitTimestamp: o.CommittedMs, ExpireTimestamp: o.ExpiresMs}}
	}
	stored, err := await(ctx, func(done func(bool)) { t.o.RestoreOffsets(partition, offsets, done) })
	if !stored {
		return cmp.Or(err, errOffsetsWait)
	}
	if err := t.o.Replicas.Sync(ctx, cluster.TopicPartition{Topic: cluster.GroupOffsetsTopic, Partition: partition}); err != nil {
		return fmt.Errorf("%w: %w", errOffsetsWait, err)
	}
	_, err = t.o.Store.Multi(ctx, coord.Delete(path, coord.AnyVersion))
	if err != nil && !errors.Is(err, coord.ErrNoNode) {
		return errors.Join(errOffsetsWait, err)
	}
	t.checkAll() // the groups wait until a check has found no offsets
	return nil
}

// raiseToLogStarts gives a value to the offsets that stand for a log start offset, which their coordinator did not
// know. A consumer would follow auto.offset.reset from any lower one.
func (t *Trash) raiseToLogStarts(ctx context.Context, topic *restoredTopic, offsets []coord.TrashedOffset) error {
	isStart := func(o coord.TrashedOffset) bool { return o.CommittedMs == group.NeverCommitted }
	if !slices.ContainsFunc(offsets, isStart) {
		return nil
	}
	// If a partition has both, its committed offset must be the last in the batch.
	slices.SortStableFunc(offsets, func(a, b coord.TrashedOffset) int { return cmp.Compare(a.CommittedMs, b.CommittedMs) })
	var reads coord.Reads
	var reports []*coord.Found[coord.TrashReport]
	for _, name := range topic.children {
		if broker, err := strconv.ParseInt(name, 10, 32); err == nil {
			reports = append(reports, reads.TrashReport(topic.id, cluster.BrokerID(broker)))
		}
	}
	if err := reads.Do(ctx, t.o.Store); err != nil {
		return fmt.Errorf("read the log start offsets: %w", err)
	}
	for _, r := range reports {
		for i, o := range offsets {
			if isStart(o) && r.Value.Marker == topic.marker {
				offsets[i].Offset = max(o.Offset, r.Value.Starts[o.Partition])
			}
		}
	}
	return nil
}

// await returns the result of a request to another part of this broker.
func await[T any](ctx context.Context, ask func(done func(T))) (result T, _ error) {
	results := make(chan T, 1)
	ask(func(r T) { results <- r })
	ctx, cancel := context.WithTimeout(ctx, restoreOffsetsTimeout)
	defer cancel()
	select {
	case <-ctx.Done():
		return result, fmt.Errorf("%w: %w", errOffsetsWait, ctx.Err())
	case result = <-results:
		return result, nil
	}
}
