package round

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// LoadCopies returns a point. If that is lost, it returns a substitute with its key, and with the copies of the
// newest point that can be read. Like a claim, a substitute has no state.
func LoadCopies(ctx context.Context, b *archive.Bucket, key archive.Key) (*archive.Point, error) {
	p, isShort, err := archive.LoadReadable(ctx, b, key)
	if err != nil || p.Key == key {
		return p, err
	}
	substitute := &archive.Point{Key: key, Fallback: p.Restorable(), Topics: p.Topics, Gone: p.Gone,
		Head: archive.Head{ClusterID: p.ClusterID, Whole: p.Whole, PrunedBelow: p.PrunedBelow, Kept: p.Kept,
			Unread: p.Unread}}
	if isShort {
		for tp := range p.All() { // a claim names an earlier unread point for all its copies
			t := p.Topics[tp.Topic]
			t.Partitions[tp.Partition].Unread = p.Copy(tp, t.ID).Unread
		}
		substitute.Unread = key
	}
	return substitute, nil
}

// loadUnconfirmed looks at the points that were tried since the base, each of which has looked at the one before. It
// returns the last one with a state, which is empty if there is none. unread is a later one that is in the bucket and
// cannot be read, or empty.
func (w *Writer) loadUnconfirmed(ctx context.Context, tried []string) (_ laterPoint, unread archive.Key, _ error) {
	for _, name := range slices.Backward(tried) {
		key := archive.Key(name)
		p, err := archive.Load(ctx, w.Bucket, key)
		if err == nil && p.State != "" {
			return laterPoint{*p, p.TopicNames()}, unread, nil
		}
		if archive.IsUnreadable(err) { // its write may have failed, or its chain may be lost
			if err = archive.Exists(ctx, w.Bucket, key); errors.Is(err, objstore.ErrNotFound) {
				continue
			}
			unread = cmp.Or(unread, key)
		}
		if err != nil && !archive.IsUnreadable(err) {
			return laterPoint{}, "", err
		}
	}
	return laterPoint{}, unread, nil
}

// loadBase returns the point that the next one continues, or its substitute.
func (w *Writer) loadBase(ctx context.Context, node coord.Bucket) (*archive.Point, error) {
	key := archive.Key(node.Point)
	if head := w.cached(key); head != nil {
		return head, nil
	}
	base, err := LoadCopies(ctx, w.Bucket, key)
	if err != nil {
		return nil, err
	}
	if base.IsSubstitute() {
		base.Kept = keptInNode(node, base.Kept)
	} else {
		w.remember(base)
	}
	return base, nil
}

// Load returns a point, from memory if it is the newest one.
func (w *Writer) Load(ctx context.Context, key archive.Key) (*archive.Point, error) {
	if head := w.cached(key); head != nil {
		return head, nil
	}
	return archive.Load(ctx, w.Bucket, key)
}

func (w *Writer) cached(key archive.Key) *archive.Point {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.head != nil && w.head.Key == key {
		return w.head
	}
	return nil
}

// Forget frees the memory of a broker that is no longer the controller.
func (w *Writer) Forget() { w.remember(nil) }

func (w *Writer) remember(head *archive.Point) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.head = head
}
