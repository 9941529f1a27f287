package round

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/memory"
	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// This file chooses the objects that a check downloads.
//
// A list shows all missing and archived objects, but only a download shows changed content. Downloads cost money, so a
// check reads a sample. Damage in it says nothing about the other objects, and begins a full check. That takes one step
// in each collection, so that repairs and deletions go on. It ends when a new list has no object left to read.

const (
	// The limits of a sample. It is small within an hour of the last one.
	sampleBytes, smallSampleBytes = 64 << 20, 512 << 10
	sampleObjects                 = 64
	// Each check reads damaged objects again, until unsoundRereads of them are still damaged.
	unsoundRereads = 2
	// stepTime limits the downloads of a collection that have no limit of their size.
	stepTime = 5 * time.Minute
	// downloadsAtOnce limits the memory of a full check.
	downloadsAtOnce = 4
)

// IsCheckingAll reports whether the next collection continues a full check. No collection may be running.
func (w *Writer) IsCheckingAll() bool { return w.checks != nil && w.checks.full != nil }

// checkContent adds the objects with changed content to c.faults. sampled is the position of the turn.
func (c *collection) checkContent(ctx context.Context, sampled *string, turnBytes int64) (err error) {
	m, deadline := c.checks, c.Now().Add(stepTime)
	c.updateVerdicts()
	if m.full != nil && len(c.unread()) == 0 {
		m.full = nil
	}
	isContinued := m.full != nil // a new one is reported before its first step
	for _, key := range keysOf(c.faults, func(key archive.Key) bool { return isChanged(c.faults[key]) }) {
		m.note(key, c.listed[key], c.faults[key])
	}
	if isContinued {
		err = c.readUnread(ctx, deadline)
	} else {
		err = cmp.Or(c.readUnsound(ctx, deadline), c.readState(ctx), c.readSuspects(ctx), c.readTurn(ctx, sampled, turnBytes))
	}
	if m.full != nil {
		unread := c.unread()
		m.full = &coord.FullCheck{Unread: len(unread)}
		if len(unread) > 0 {
			m.full.Through = unread[0].Number()
		}
	}
	for _, key := range m.unsound() {
		c.faults[key] = cmp.Or(c.faults[key], m.verdicts[key].damage)
	}
	return err
}

// isChanged reports whether an error proves that an object has another content than was written.
func isChanged(err error) bool {
	return errors.Is(err, archive.ErrDamaged) || errors.Is(err, objstore.ErrShort)
}

// updateVerdicts forgets the points that are sound again, and the objects that no point needs.
func (c *collection) updateVerdicts() {
	knowsNeeded := len(keysOf(c.faults, isPoint)) == 0
	maps.DeleteFunc(c.checks.verdicts, func(key archive.Key, _ verdict) bool {
		return isPoint(key) && !has(c.faults, key) || knowsNeeded && !has(c.needed, key)
	})
}

// seemsSound reports whether only a download can find damage in an object. Each collection reads all points.
func (c *collection) seemsSound(key archive.Key) bool {
	return !isPoint(key) && !has(c.faults, key) && !c.checks.isUnsound(key)
}

// readBack verifies an object. It returns the errors that prove nothing.
func (c *collection) readBack(ctx context.Context, key archive.Key) error {
	err := archive.VerifyObject(ctx, c.Bucket, key, c.needed[key])
	if err != nil && !isChanged(err) {
		return c.noteFault(key, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checks.note(key, c.listed[key], err)
	return nil
}

// unread returns the objects that the full check has yet to read, those with the highest number first.
func (c *collection) unread() []archive.Key {
	keys := slices.DeleteFunc(keysOf(c.needed, c.seemsSound), func(key archive.Key) bool {
		if v, ok := c.checks.verdicts[key]; ok {
			return v.holdsFor(c.listed[key])
		}
		return key.Number() > c.checks.full.Through
	})
	slices.SortStableFunc(keys, func(a, b archive.Key) int { return cmp.Compare(b.Number(), a.Number()) })
	return keys
}

// readUnread is a step of a full check. It goes on after an error, which may concern only one object.
func (c *collection) readUnread(ctx context.Context, deadline time.Time) error {
	keys := c.unread()
	errs := make([]error, len(keys))
	c.each(len(keys), memory.Fit(downloadsAtOnce), func(i int) {
		if ctx.Err() == nil && c.Now().Before(deadline) {
			errs[i] = c.readBack(ctx, keys[i])
		}
	})
	return cmp.Or(errs...)
}

// readUnsound reads damaged objects again, since somebody may have put them back. Those with a change in the list go
// first.
func (c *collection) readUnsound(ctx context.Context, deadline time.Time) error {
	var changed, others []archive.Key
	for _, key := range c.checks.unsound() {
		switch {
		case has(c.faults, key):
		case c.checks.verdicts[key].holdsFor(c.listed[key]):
			others = append(others, key)
		default:
			changed = append(changed, key)
		}
	}
	left := unsoundRereads
	for _, key := range append(changed, others...) {
		if left == 0 || !c.Now().Before(deadline) {
			break
		}
		if err := c.readBack(ctx, key); err != nil {
			return err
		}
		if c.checks.isUnsound(key) {
			left--
		}
	}
	return nil
}

// readState reads the newest state, without which nothing can be restored.
func (c *collection) readState(ctx context.Context) error {
	if c.head.State == "" || !c.seemsSound(c.head.State) {
		return nil
	}
	return c.readBack(ctx, c.head.State)
}

// readSuspects reads the objects that the list shows with another size or a later write, the last written first. They
// are a sample of their own, because all objects are suspect after a tool has copied the bucket.
func (c *collection) readSuspects(ctx context.Context) error {
	points := keysOf(c.listed, isPoint)
	keys := keysOf(c.needed, func(key archive.Key) bool { return c.seemsSound(key) && c.isSuspect(key, points) })
	slices.SortStableFunc(keys, func(a, b archive.Key) int { return c.listed[b].Written.Compare(c.listed[a].Written) })
	_, err := c.readSample(ctx, keys, sampleBytes)
	return err
}

// isSuspect compares an object's entry in the list with its last read, or else with the sorted points.
func (c *collection) isSuspect(key archive.Key, points []archive.Key) bool {
	o := c.listed[key]
	if v, ok := c.checks.verdicts[key]; ok {
		return !v.holdsFor(o)
	}
	// No point has the size of a state, and a tail may end with extents that no point needs.
	if key.In(archive.Pieces) && o.Size != c.needed[key].End()+crc32.Size {
		return true
	}
	// An object is written before the points from its number on. Both times are from the server's clock.
	i, _ := slices.BinarySearchFunc(points, key.Number(), func(p archive.Key, n int64) int { return cmp.Compare(p.Number(), n) })
	return i < len(points) && o.Written.After(c.listed[points[i]].Written)
}

// readTurn reads the next objects in turn. Their order is that of the random parts of their keys, since new objects
// would keep a turn in any other from ending.
func (c *collection) readTurn(ctx context.Context, sampled *string, bytes int64) error {
	keys := keysOf(c.needed, c.seemsSound)
	inTurn := func(a, b archive.Key) int { return cmp.Or(cmp.Compare(a.Random(), b.Random()), cmp.Compare(a, b)) }
	slices.SortFunc(keys, inTurn)
	next, found := slices.BinarySearchFunc(keys, archive.Key(*sampled), inTurn)
	if found {
		next++
	}
	last, err := c.readSample(ctx, slices.Concat(keys[next:], keys[:next]), bytes)
	*sampled = cmp.Or(string(last), *sampled)
	return err
}

// readSample reads the first objects, and returns the last one that it has read.
func (c *collection) readSample(ctx context.Context, keys []archive.Key, bytes int64) (last archive.Key, _ error) {
	for i := 0; i < min(len(keys), sampleObjects) && bytes > 0; i++ {
		if err := c.readBack(ctx, keys[i]); err != nil {
			return last, err
		}
		last, bytes = keys[i], bytes-c.listed[keys[i]].Size
	}
	return last, nil
}
