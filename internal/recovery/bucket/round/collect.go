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

// collection finds the objects that no point needs. All later points continue head, and name only its objects and
// those with higher numbers. So rounds can go on meanwhile, and no clock decides whether an upload is still in use.
type collection struct {
	*Writer
	head    *archive.Point
	horizon time.Time
	// historyFrom is the lowest number that a point of the history can have, whatever its time is.
	historyFrom int64
	// pinned has the points that stay beyond the history.
	pinned []archive.Key
	listed archive.Listing

	mu     sync.Mutex
	needed map[archive.Key]archive.Extent // with the last extent of each piece and tail
	faults map[archive.Key]error          // of needed objects
	// pending has the numbers of the objects of points whose writes may still arrive.
	pending map[int64]bool
	deleted map[archive.Key]bool
	refused map[archive.Key]error
}

// newCollection lists the bucket.
func (w *Writer) newCollection(ctx context.Context, head *archive.Point) (_ *collection, err error) {
	c := &collection{Writer: w, head: head, horizon: w.Horizon(), historyFrom: head.PrunedBelow,
		needed: map[archive.Key]archive.Extent{}, faults: map[archive.Key]error{}, pending: map[int64]bool{},
		deleted: map[archive.Key]bool{}, refused: map[archive.Key]error{}}
	c.listed, err = archive.ListAll(ctx, w.Bucket, 0)
	if err != nil {
		return nil, err
	}
	return c, c.findPinned(ctx)
}

// findPinned finds the points that have lost records, and those from which a topic is being restored.
func (c *collection) findPinned(ctx context.Context) error {
	node, err := coord.ReadBucket(ctx, c.Store)
	if err != nil {
		return err
	}
	c.pinned = undeletable(c.head, node)
	sources, err := coord.ReadBucketSources(ctx, c.Store)
	for _, source := range sources {
		if key := archive.Key(source.Point); has(c.listed, key) && key.Number() >= c.head.PrunedBelow {
			c.pinned = append(c.pinned, key)
		}
	}
	return err
}

// Collect checks the objects of the points that stay, and returns the number of those that the next round must replace.
// It then deletes expired points, and the objects that no other point names. It deletes nothing unless it has read all
// points that stay, and it writes nothing to the bucket. Its findings go to coord.Bucket.Check.
//
// head must be a confirmed point. The error has a CheckError if the state of the backup is unknown.
func (w *Writer) Collect(ctx context.Context, head *archive.Point) (lost int, _ error) {
	c, err := w.newCollection(ctx, head)
	if err == nil {
		err = c.readPoints(ctx)
	}
	if err != nil {
		return 0, CheckError{err}
	}
	unread := c.checkAllRead()
	lost, checkErr := c.check(ctx)
	if checkErr != nil {
		checkErr = CheckError{checkErr}
	}
	if unread != nil {
		return lost, cmp.Or(checkErr, unread)
	}
	if err := c.deleteRest(ctx, c.isUnused); err != nil {
		return lost, cmp.Or(checkErr, err)
	}
	return lost, cmp.Or(checkErr, c.noteDeletions(ctx))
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

func has[V any](m map[archive.Key]V, key archive.Key) bool {
	_, ok := m[key]
	return ok
}

// keysOf returns some keys of a map, in order.
func keysOf[V any](m map[archive.Key]V, wanted func(archive.Key) bool) []archive.Key {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(key archive.Key) bool { return !wanted(key) })
}

// newestError returns that of the object with the highest number, or nil.
func newestError(errs map[archive.Key]error) error {
	if len(errs) == 0 {
		return nil
	}
	byNumber := func(a, b archive.Key) int { return cmp.Compare(a.Number(), b.Number()) }
	return errs[slices.MaxFunc(slices.Sorted(maps.Keys(errs)), byNumber)]
}

func isPoint(key archive.Key) bool { return key.In(archive.Points) }

func (c *collection) isInHistory(point archive.Key) bool {
	return point.Number() >= c.historyFrom && !point.Time().Before(c.horizon)
}

// staying returns the points that stay for their own sake.
func (c *collection) staying() []archive.Key {
	keys, whole := []archive.Key{c.head.Key, c.head.Whole}, archive.Key("")
	for _, key := range keysOf(c.listed, isPoint) {
		precedesClaim := c.head.State == "" && slices.Contains(c.head.Before, key) // a claim restores nothing
		if c.isInHistory(key) || key > c.head.Key || precedesClaim {
			keys = append(keys, key)
		}
		if key.IsWhole() && key.Number() >= c.head.PrunedBelow {
			whole = key
		}
	}
	keys = append(keys, c.pinned...)
	keys = slices.Compact(slices.Sorted(slices.Values(append(keys, whole))))
	return slices.DeleteFunc(keys, func(key archive.Key) bool { return key == "" })
}

// readPoints finds the points that stay, and their objects.
func (c *collection) readPoints(ctx context.Context) error {
	if !has(c.listed, c.head.Key) {
		return incompleteList(c.head.Key)
	}
	return c.keep(ctx, c.staying()...)
}

// keep marks points as needed, with all that a restore of them reads. It notes those that are damaged, and goes on.
func (c *collection) keep(ctx context.Context, next ...archive.Key) error {
	for len(next) > 0 {
		slices.Sort(next)
		keys := slices.DeleteFunc(slices.Compact(next), func(key archive.Key) bool { return has(c.needed, key) })
		for _, key := range keys {
			c.needed[key] = archive.Extent{}
		}
		next = nil
		err := c.all(keys, func(key archive.Key) error {
			head, names, err := archive.Names(ctx, c.Bucket, key)
			if err != nil {
				return c.noteFault(key, err)
			}
			isPending, err := c.checkListed(ctx, head)
			c.mu.Lock()
			defer c.mu.Unlock()
			if isPending && has(c.listed, head.Before[0]) { // that point would have the same base
				c.pending[head.Before[0].Number()+1], next = true, append(next, head.Before[0])
			}
			next = append(next, head.Chain...)
			for name, e := range names {
				if e.End() >= c.needed[name].End() {
					c.needed[name] = e
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkAllRead returns an error if readPoints has met a damaged point, whose objects are unknown.
func (c *collection) checkAllRead() error {
	if err := newestError(c.faults); err != nil {
		return fmt.Errorf("nothing was deleted: %w", err)
	}
	return nil
}

// checkListed proves that the list has the predecessors of a point. isPending reports one that may still arrive.
func (c *collection) checkListed(ctx context.Context, h archive.Head) (isPending bool, _ error) {
	if h.ClusterID != c.ClusterID {
		return false, fmt.Errorf("the URL also has restore points of the cluster with the id %s", h.ClusterID)
	}
	for _, key := range h.Before {
		if has(c.listed, key) || key == "" {
			continue
		}
		if err := archive.Exists(ctx, c.Bucket, key); !errors.Is(err, objstore.ErrNotFound) {
			return false, cmp.Or(err, incompleteList(key))
		}
		isPending = isPending || c.isInHistory(key) ||
			key.IsWhole() && key > c.head.Whole && key.Number() >= c.head.PrunedBelow
	}
	return isPending, nil
}

func incompleteList(key archive.Key) error {
	return fmt.Errorf("the bucket's list of objects is incomplete: it lacks %s", key)
}

func (c *collection) isUnused(key archive.Key) bool {
	return key.IsValid() && !has(c.needed, key) && key.Number() <= c.head.Key.Number() && !c.pending[key.Number()]
}

// update changes the node, unless that is about another bucket by now.
func (w *Writer) update(ctx context.Context, change func(*coord.Bucket)) error {
	return coord.UpdateBucket(ctx, w.Store, func(node *coord.Bucket) error {
		if node.URL != w.URL {
			return errOvertaken
		}
		change(node)
		return nil
	})
}
