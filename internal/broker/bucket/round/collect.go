package round

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// requestsAtOnce limits the requests of a collection.
const requestsAtOnce = 8

var dataFolders = []string{archive.States, archive.Pieces, archive.Tails}

// collection finds the objects that no point needs. All later points continue head, and name only its objects and
// those with higher numbers. So rounds can go on meanwhile, and no clock decides whether an upload is still in use.
type collection struct {
	*Writer
	head    *archive.Point
	horizon time.Time
	listed  map[archive.Key]bool

	mu     sync.Mutex
	needed map[archive.Key]bool
	lost   map[archive.Key]bool
	// pending has the numbers of the objects of points whose writes may still arrive.
	pending map[int64]bool
}

// Collect deletes expired points, and the objects that no other point names. It deletes nothing unless it has read all
// points that stay. It also looks for missing objects, which the next round replaces, and returns their number.
//
// head must be the result of a round.
func (w *Writer) Collect(ctx context.Context, head *archive.Point) (missing int, _ error) {
	c := &collection{Writer: w, head: head, horizon: w.Horizon(), listed: map[archive.Key]bool{},
		needed: map[archive.Key]bool{}, lost: map[archive.Key]bool{}, pending: map[int64]bool{}}
	var objects []archive.Key
	for _, folder := range dataFolders {
		keys, err := archive.List(ctx, w.Bucket, folder, 0)
		if err != nil {
			return 0, err
		}
		objects = append(objects, keys...)
	}
	points, err := archive.List(ctx, w.Bucket, archive.Points, 0)
	if err != nil {
		return 0, err
	}
	for _, key := range slices.Concat(objects, points) {
		c.listed[key] = true
	}
	err = cmp.Or(c.findLost(ctx), c.readPoints(ctx, points))
	w.mu.Lock()
	w.lost = c.lost
	w.mu.Unlock()
	if err != nil {
		return len(c.lost), fmt.Errorf("nothing was deleted: %w", err)
	}
	return len(c.lost), c.deleteRest(ctx, points, objects)
}

// all calls f for each key until a call fails. It returns the first error.
func (c *collection) all(keys []archive.Key, f func(archive.Key) error) error {
	var first error
	var failed atomic.Bool
	c.each(len(keys), requestsAtOnce, func(i int) {
		if failed.Load() {
			return
		}
		if err := f(keys[i]); err != nil && !failed.Swap(true) {
			first = err
		}
	})
	return first
}

func (c *collection) markLost(key archive.Key, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if archive.IsLost(err) {
		c.lost[key] = true
	}
}

func (c *collection) findLost(ctx context.Context) error {
	named := map[archive.Key]bool{c.head.State: true}
	for _, link := range c.head.Chain {
		named[link] = true
	}
	for _, p := range c.head.All() {
		for _, e := range p.Extents {
			named[e.Object] = true
		}
	}
	maps.DeleteFunc(named, func(key archive.Key, _ bool) bool { return c.listed[key] })
	return c.all(slices.Sorted(maps.Keys(named)), func(key archive.Key) error {
		err := archive.Exists(ctx, c.Bucket, key)
		c.markLost(key, err)
		if archive.IsLost(err) {
			return nil
		}
		return err
	})
}

func (c *collection) isInHistory(point archive.Key) bool {
	return point.Number() >= c.head.Floor && !point.Time().Before(c.horizon)
}

// readPoints finds the points that stay, and their objects.
func (c *collection) readPoints(ctx context.Context, listed []archive.Key) error {
	if !c.listed[c.head.Key] {
		return incompleteList(c.head.Key)
	}
	next, whole := []archive.Key{c.head.Key, c.head.Whole}, archive.Key("")
	for _, key := range listed {
		if c.isInHistory(key) || key > c.head.Key {
			next = append(next, key)
		}
		if key.IsWhole() && key.Number() >= c.head.Floor {
			whole = key
		}
	}
	for _, kept := range c.head.Kept {
		next = append(next, kept.Point)
	}
	for next = append(next, whole); len(next) > 0; {
		slices.Sort(next)
		keys := slices.DeleteFunc(slices.Compact(next), func(key archive.Key) bool { return key == "" || c.needed[key] })
		slices.Reverse(keys) // damage to the newest points matters most
		next = nil
		err := c.all(keys, func(key archive.Key) error {
			head, names, err := archive.Names(ctx, c.Bucket, key)
			if err != nil {
				c.markLost(key, err)
				return err
			}
			isPending, err := c.checkListed(ctx, head)
			c.mu.Lock()
			defer c.mu.Unlock()
			if isPending && c.listed[head.Before[0]] { // that point would have the same base
				c.pending[head.Before[0].Number()+1], next = true, append(next, head.Before[0])
			}
			c.needed[key], next = true, append(next, head.Chain...)
			for name := range names {
				c.needed[name] = true
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkListed proves that the list has the predecessors of a point. isPending reports one that may still arrive.
func (c *collection) checkListed(ctx context.Context, h archive.Head) (isPending bool, _ error) {
	if h.ClusterID != c.ClusterID {
		return false, fmt.Errorf("the URL also has restore points of the cluster with the id %s", h.ClusterID)
	}
	for _, key := range h.Before {
		if c.listed[key] || key == "" {
			continue
		}
		if err := archive.Exists(ctx, c.Bucket, key); !errors.Is(err, objstore.ErrNotFound) {
			return false, cmp.Or(err, incompleteList(key))
		}
		isPending = isPending || c.isInHistory(key) || key.IsWhole() && key > c.head.Whole && key.Number() >= c.head.Floor
	}
	return isPending, nil
}

func incompleteList(key archive.Key) error {
	return fmt.Errorf("the bucket's list of objects is incomplete: it lacks %s", key)
}

func (c *collection) isUnused(key archive.Key) bool {
	return key.IsValid() && !c.needed[key] && key.Number() <= c.head.Key.Number() && !c.pending[key.Number()]
}

// deleteRest goes from later points to earlier ones and then to objects, so that every point that is left can be read.
func (c *collection) deleteRest(ctx context.Context, points, objects []archive.Key) error {
	if err := c.awaitOwner(ctx); err != nil {
		return err
	}
	remove := func(key archive.Key) error { return c.Bucket.Delete(ctx, string(key)) }
	for _, key := range slices.Backward(points) {
		if c.needed[key] {
			continue
		}
		if err := remove(key); err != nil {
			return err
		}
	}
	err := c.all(slices.DeleteFunc(objects, func(key archive.Key) bool { return !c.isUnused(key) }), remove)
	for _, folder := range append([]string{archive.Points}, dataFolders...) {
		if err == nil {
			err = objstore.Sweep(ctx, c.Bucket.Store, folder, func(key string) bool { return c.isUnused(archive.Key(key)) })
		}
	}
	if err != nil || c.head.Floor == 0 {
		return err
	}
	return coord.UpdateBucket(ctx, c.Store, func(node *coord.Bucket) error {
		if node.Prune != nil && c.head.Floor > node.Prune.After {
			node.Prune = nil
		}
		return nil
	})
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
