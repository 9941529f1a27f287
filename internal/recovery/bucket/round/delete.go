package round

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// deleteRest goes from later points to earlier ones and then to objects, so that every point that is left can be read.
// For the same reason, a point that the bucket refuses to delete keeps its chain and its objects.
func (c *collection) deleteRest(ctx context.Context, isUnused func(archive.Key) bool) error {
	if err := c.awaitOwner(ctx); err != nil {
		return err
	}
	for _, key := range slices.Backward(keysOf(c.listed, isPoint)) {
		if has(c.needed, key) {
			continue
		}
		err := c.remove(ctx, key)
		if has(c.refused, key) {
			err = c.keep(ctx, key)
		}
		if err != nil {
			return err
		}
	}
	unused := keysOf(c.listed, func(key archive.Key) bool { return !isPoint(key) && isUnused(key) })
	err := c.all(unused, func(key archive.Key) error { return c.remove(ctx, key) })
	for _, folder := range archive.Folders {
		if err == nil {
			err = objstore.Sweep(ctx, c.Bucket.Store, folder, func(key string) bool { return isUnused(archive.Key(key)) })
		}
	}
	return err
}

// awaitOwner is checkOwner beside a round, which may write a point during the check.
func (c *collection) awaitOwner(ctx context.Context) error {
	for {
		_, _, err := c.checkOwner(ctx)
		if !errors.Is(err, errOvertaken) {
			return err
		}
	}
}

// remove deletes an object, or notes that the bucket refuses that. Servers have no common error for a lock, so any
// failure counts as a refusal while the bucket responds to reads.
func (c *collection) remove(ctx context.Context, key archive.Key) error {
	err := c.Bucket.Delete(ctx, string(key))
	if err != nil {
		switch readErr := archive.Exists(ctx, c.Bucket, key); {
		case errors.Is(readErr, objstore.ErrNotFound):
			err = nil
		case readErr != nil && !archive.IsUnusable(readErr):
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.refused[key] = err
	} else {
		c.deleted[key] = true
	}
	return nil
}

// lockHistories is the number of histories after which a bucket that deletes nothing more likely lacks a permission
// than has a lock. With the default history, a lock of a week ends before.
const lockHistories = 4

// noteDeletions saves the result of deleteRest, and ends a prune. Refusals are only an error if they hold up a prune,
// or if nothing was deleted for a long time.
func (c *collection) noteDeletions(ctx context.Context) error {
	now, refusal := c.Now(), newestError(c.refused)
	pruned := keysOf(c.refused, func(key archive.Key) bool { return key.Number() <= c.head.PrunedBelow })
	var saved coord.Bucket
	err := c.update(ctx, func(node *coord.Bucket) {
		switch r := &node.Check.Refused; {
		case refusal == nil:
			*r = coord.BucketLocks{}
		case r.SinceMs == 0 || len(c.deleted) > 0:
			*r = coord.BucketLocks{Example: refusal.Error(), SinceMs: now.UnixMilli()}
		}
		node.Check.Size = c.size()
		if c.endsPrune(*node) && len(pruned) == 0 {
			node.Prune = nil
		}
		saved = *node
	})
	if err != nil || refusal == nil {
		return err
	}
	if c.endsPrune(saved) {
		return fmt.Errorf("%w: %w", ErrPruneLocked, c.refused[pruned[0]])
	}
	since := time.UnixMilli(saved.Check.Refused.SinceMs)
	if now.Sub(since) > lockHistories*max(now.Sub(c.horizon), c.Interval) {
		return fmt.Errorf("the bucket has refused all deletions since %s: %w. Allow s3:DeleteObject, or raise "+
			"bucket.history.ms to the time of the bucket's lock", since.UTC().Format(time.RFC3339), refusal)
	}
	return nil
}

// ErrPruneLocked is the result of a collection that has done all that the bucket allows.
var ErrPruneLocked = errors.New("the bucket refuses to delete some objects, which go when their locks end")

func (c *collection) endsPrune(node coord.Bucket) bool {
	return node.Prune != nil && c.head.PrunedBelow > node.Prune.After
}
