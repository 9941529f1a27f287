package round

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// CheckError is the reason why a collection cannot tell whether the backup is sound.
type CheckError struct{ error }

// Unwrap returns the reason.
func (e CheckError) Unwrap() error { return e.error }

// check looks for needed objects that a restore could not read. It has the next round replace those of head, and
// returns their number.
func (c *collection) check(ctx context.Context) (lost int, _ error) {
	c.needHead()
	node, err := coord.ReadBucket(ctx, c.Store)
	if err == nil {
		err = c.checkList(ctx)
	}
	if err != nil {
		return 0, err
	}
	last, result := node.Check, node.Check
	if c.checks == nil || c.checks.id != last.Checker {
		c.checks = inheritChecks(max(c.Now().UnixMicro(), last.Checker+1), last, c.listed)
	}
	turnBytes := int64(sampleBytes)
	if last.AtMs > c.Now().Add(-time.Hour).UnixMilli() {
		turnBytes = smallSampleBytes
	}
	err = cmp.Or(c.checkKeys(), c.checkContent(ctx, &result.Sampled, turnBytes))
	if err == nil && c.checks.full == nil {
		result.AtMs = c.Now().UnixMilli()
	}
	c.markLost(slices.Collect(maps.Keys(c.faults)))
	for key := range objectsOf(c.head) {
		if has(c.faults, key) {
			lost++
		}
	}
	result.Damage, result.Size = c.describeDamage(lost, last.Damage), c.size()
	c.checks.saveTo(&result)
	return lost, cmp.Or(err, coord.UpdateBucket(ctx, c.Store, func(node *coord.Bucket) error {
		switch {
		case node.URL != c.URL:
			return errOvertaken
		case node.Check.Checker != last.Checker: // it may know of more damage
			return errors.New("another controller has checked the backup meanwhile")
		}
		node.Check = result
		return nil
	}))
}

// needHead adds the objects that a damaged link in the chain of head has hidden. The next point names them again.
func (c *collection) needHead() {
	if c.head.State != "" {
		c.needed[c.head.State] = archive.Extent{}
	}
	for _, partition := range c.head.All() {
		for _, e := range partition.AllExtents() {
			if e.End() > c.needed[e.Object].End() {
				c.needed[e.Object] = e
			}
		}
	}
}

// describeDamage sums up c.faults. During a full check the newest point counts as damaged, even if all known damage is
// repaired or has expired. The numbers say so, because earlier releases and the programs of users only read those.
func (c *collection) describeDamage(inNewest int, last coord.BucketDamage) (d coord.BucketDamage) {
	if len(c.faults) > 0 {
		d = coord.BucketDamage{Objects: len(c.faults), InNewest: inNewest, Example: newestError(c.faults).Error()}
	}
	if c.checks.full != nil {
		d.Objects, d.InNewest, d.Example = max(d.Objects, 1), max(d.InNewest, 1), cmp.Or(d.Example, last.Example)
	}
	return d
}

// markLost sets the objects that rounds must replace.
func (w *Writer) markLost(keys []archive.Key) {
	lost := make(map[archive.Key]bool, len(keys))
	for _, key := range keys {
		lost[key] = true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lost = lost
}

// objectsOf returns all objects that the successor of a point may share with it.
func objectsOf(p *archive.Point) map[archive.Key]bool {
	keys := map[archive.Key]bool{p.Key: true, p.State: true}
	delete(keys, "")
	for _, link := range p.Chain {
		keys[link] = true
	}
	for _, partition := range p.All() {
		for _, e := range partition.AllExtents() {
			keys[e.Object] = true
		}
	}
	return keys
}

// noteFault records an error that proves damage, and returns any other.
func (c *collection) noteFault(key archive.Key, err error) error {
	if !archive.IsUnusable(err) {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults[key] = err
	return nil
}

// checkList compares the list with the points. Only a read proves what the list suggests.
func (c *collection) checkList(ctx context.Context) error {
	mayBeUnreadable := func(key archive.Key) bool {
		o, isListed := c.listed[key]
		return !isPoint(key) && (!isListed || o.Size <= c.needed[key].End() || o.NeedsThaw())
	}
	return c.all(keysOf(c.needed, mayBeUnreadable), func(key archive.Key) error {
		// The object's checksum follows its last extent.
		return c.noteFault(key, c.Bucket.ReadAt(ctx, string(key), make([]byte, 1), c.needed[key].End()))
	})
}

// checkKeys requires the keys of all extents, not only of those in the sample.
func (c *collection) checkKeys() error {
	keys, err := c.Bucket.Keys()
	for _, e := range c.needed {
		if err == nil && e.Object != "" {
			err = keys.Check(e.Object, e.Key)
		}
	}
	return err
}

// size returns that of the objects that are left.
func (c *collection) size() coord.BucketSize {
	left := maps.Clone(c.listed)
	maps.DeleteFunc(left, func(key archive.Key, _ objstore.Object) bool { return c.deleted[key] })
	return c.addSizes(coord.BucketSize{SettledTo: c.head.Key.Number()}, left)
}

func (w *Writer) addSizes(s coord.BucketSize, objects archive.Listing) coord.BucketSize {
	s.AtMs, s.Bytes = w.Now().UnixMilli(), s.Settled
	for key, o := range objects {
		s.Bytes += o.Size
		if key.Number() <= s.SettledTo {
			s.Settled += o.Size
		}
	}
	return s
}

// Measure updates the size of the bucket between collections. It only lists new objects.
func (w *Writer) Measure(ctx context.Context) error {
	node, err := coord.ReadBucket(ctx, w.Store)
	if err != nil {
		return err
	}
	size := node.Check.Size
	added, err := archive.ListAll(ctx, w.Bucket, size.SettledTo+1)
	if err != nil {
		return err
	}
	size.SettledTo = archive.Key(node.Point).Number()
	return w.update(ctx, func(node *coord.Bucket) { node.Check.Size = w.addSizes(size, added) })
}
