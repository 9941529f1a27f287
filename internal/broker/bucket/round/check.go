package round

import (
	"cmp"
	"context"
	"fmt"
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

// The limits of a sample. Downloads cost money, so it is small within an hour of the last one.
const (
	sampleBytes, smallSampleBytes = 64 << 20, 512 << 10
	sampleObjects                 = 64
	// Of the objects that samples have found damaged, the node has unsoundMax, and each check reads some again.
	unsoundMax, unsoundRereads = 100, 2
)

// check looks for needed objects that a restore could not read. It has the next round replace those of head, and
// returns their number.
func (c *collection) check(ctx context.Context) (lost int, _ error) {
	node, err := coord.ReadBucket(ctx, c.Store)
	if err == nil {
		err = c.checkList(ctx)
	}
	if err != nil {
		return 0, err
	}
	result := node.Check
	err = cmp.Or(c.checkKeys(), c.readUnsound(ctx, &result.Damage), c.readSample(ctx, &result))
	if err == nil {
		result.AtMs = c.Now().UnixMilli()
	}
	c.markLost(slices.Collect(maps.Keys(c.faults)))
	for key := range objectsOf(c.head) {
		if has(c.faults, key) {
			lost++
		}
	}
	unsound := result.Damage.Unsound
	result.Damage, result.Size = coord.BucketDamage{}, c.size()
	if len(c.faults) > 0 {
		result.Damage = coord.BucketDamage{Objects: len(c.faults), InNewest: lost, Example: newestError(c.faults).Error(),
			Unsound: unsound[max(len(unsound)-unsoundMax, 0):]}
	}
	return lost, cmp.Or(err, c.update(ctx, func(node *coord.Bucket) { node.Check = result }))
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
	isSuspect := func(key archive.Key) bool {
		o, isListed := c.listed[key]
		return !isPoint(key) && (!isListed || o.Size <= c.needed[key].End() || o.NeedsThaw())
	}
	return c.all(keysOf(c.needed, isSuspect), func(key archive.Key) error {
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

// readBack verifies an object, and adds it to d.Unsound if it is damaged.
func (c *collection) readBack(ctx context.Context, key archive.Key, d *coord.BucketDamage) error {
	err := c.noteFault(key, archive.VerifyObject(ctx, c.Bucket, key, c.needed[key]))
	if has(c.faults, key) {
		d.Unsound = append(d.Unsound, string(key))
	}
	return err
}

// readUnsound carries the damage of earlier samples over. It reads a few of the objects again, since somebody may have
// put them back.
func (c *collection) readUnsound(ctx context.Context, d *coord.BucketDamage) (first error) {
	hasReadAll := len(keysOf(c.faults, isPoint)) == 0
	known := slices.DeleteFunc(d.Unsound, func(name string) bool {
		key := archive.Key(name)
		return has(c.faults, key) || hasReadAll && !has(c.needed, key)
	})
	n := min(len(known), unsoundRereads)
	d.Unsound = known[n:]
	for _, name := range known[:n] {
		if err := c.readBack(ctx, archive.Key(name), d); err != nil {
			d.Unsound, first = append(d.Unsound, name), cmp.Or(first, err)
		}
	}
	for _, name := range d.Unsound {
		if key := archive.Key(name); !has(c.faults, key) {
			c.faults[key] = fmt.Errorf("%s: %w", key, archive.ErrDamaged)
		}
	}
	return first
}

// readSample reads the newest state, without which nothing can be restored, and the next objects in turn. Their order
// is that of the random parts of their keys, since new objects would keep a turn in any other from ending.
func (c *collection) readSample(ctx context.Context, result *coord.BucketCheck) error {
	if state := c.head.State; state != "" && !has(c.faults, state) {
		if err := c.readBack(ctx, state, &result.Damage); err != nil {
			return err
		}
	}
	keys := keysOf(c.needed, func(key archive.Key) bool { return !isPoint(key) && !has(c.faults, key) })
	inTurn := func(a, b archive.Key) int { return cmp.Or(cmp.Compare(a.Random(), b.Random()), cmp.Compare(a, b)) }
	slices.SortFunc(keys, inTurn)
	next, found := slices.BinarySearchFunc(keys, archive.Key(result.Sampled), inTurn)
	if found {
		next++
	}
	budget := int64(sampleBytes)
	if result.AtMs > c.Now().Add(-time.Hour).UnixMilli() {
		budget = smallSampleBytes
	}
	for i := 0; i < min(len(keys), sampleObjects) && budget > 0; i++ {
		key := keys[(next+i)%len(keys)]
		if err := c.readBack(ctx, key, &result.Damage); err != nil {
			return err
		}
		result.Sampled, budget = string(key), budget-c.listed[key].Size
	}
	return nil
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
