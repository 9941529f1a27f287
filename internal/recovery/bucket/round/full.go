package round

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// A prune writes a new point before it deletes anything. In a full bucket it must take the other order.

// IsFull reports whether the bucket refuses an object of the largest size. Servers have no common error for a quota.
func (w *Writer) IsFull(ctx context.Context) bool {
	key := string(archive.NewKey(archive.States, 0, w.Random())) // no point can name it
	noise := make([]byte, 0, archive.ObjectBytes)                // a file system may compress
	for len(noise) < cap(noise) {
		noise = binary.BigEndian.AppendUint64(noise, w.Random())
	}
	err := w.Bucket.Put(ctx, key, noise)
	_ = w.Bucket.Delete(ctx, key) // otherwise a collection removes it
	return err != nil
}

// MakeRoom deletes now what a pending prune would delete at its end, and the uploads of failed rounds. The newest point
// and the newest whole one stay, and only lose the records that the prune is to erase.
func (w *Writer) MakeRoom(ctx context.Context, head *archive.Point) error {
	node, err := coord.ReadBucket(ctx, w.Store)
	switch {
	case err != nil:
		return err
	case node.Prune == nil:
		return errNoPrune
	case len(undeletable(head, node)) > 0:
		return errors.New("the prune waits for `klamm backup release`")
	}
	prune := *node.Prune
	c, err := w.newCollection(ctx, head)
	if err != nil {
		return err
	}
	c.historyFrom = head.Key.Number()
	if err := cmp.Or(c.readPoints(ctx), c.checkAllRead()); err != nil {
		return err
	}
	if err := c.dropErased(ctx, prune); err != nil {
		return err
	}
	isFenced, err := c.fence(ctx, prune)
	if err != nil {
		return err
	}
	isUnused := func(key archive.Key) bool {
		return !has(c.needed, key) && (key.IsValid() && key.Number() <= head.Key.Number() || isFenced && has(c.listed, key))
	}
	w.mu.Lock()
	lost := slices.Collect(maps.Keys(w.lost))
	w.mu.Unlock()
	w.markLost(append(lost, keysOf(objectsOf(head), isUnused)...)) // a topic may return from the trash
	return c.deleteRest(ctx, isUnused)
}

// dropErased narrows the needed objects to those with records that outlive the prune.
func (c *collection) dropErased(ctx context.Context, prune coord.Prune) error {
	state, err := c.Cluster.State(ctx)
	if err != nil {
		return err
	}
	names := map[cluster.TopicID]string{}
	for _, t := range state.Topics {
		names[t.ID] = t.Name
	}
	isErased := func(id cluster.TopicID, partition int32, e archive.Extent) bool {
		name, exists := names[id]
		newest, _ := c.head.Partition(cluster.TopicPartition{Topic: name, Partition: partition}, id)
		return !exists || slices.Contains(prune.Topics, name) && e.To <= newest.Start
	}
	maps.DeleteFunc(c.needed, func(key archive.Key, _ archive.Extent) bool { return !isPoint(key) })
	for _, key := range c.staying() {
		p, err := c.Load(ctx, key)
		if err != nil {
			return err
		}
		c.needed[p.State] = archive.Extent{}
		for tp, partition := range p.All() {
			for _, e := range partition.AllExtents() {
				if !isErased(p.Topics[tp.Topic].ID, tp.Partition, e) {
					c.needed[e.Object] = e
				}
			}
		}
	}
	return nil
}

var (
	errNoPrune = errors.New("the prune was cancelled")
	errFenced  = errors.New("a prune has deleted the uploads of this round, because the bucket was full")
)

// fence fails all rounds that have begun, if head is still the newest point. No confirmed point can then name a listed
// object that head does not name.
func (c *collection) fence(ctx context.Context, prune coord.Prune) (isFenced bool, err error) {
	err = coord.UpdateBucket(ctx, c.Store, func(node *coord.Bucket) error {
		if node.Prune == nil || node.Prune.AtMs != prune.AtMs {
			return errNoPrune
		}
		isFenced = archive.Key(node.Point) == c.head.Key
		if isFenced {
			node.Fence++
		}
		return nil
	})
	return isFenced, err
}
