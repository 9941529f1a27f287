package round

import (
	"cmp"
	"context"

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
		substitute.Unread = cmp.Or(p.Unread, key)
	}
	return substitute, nil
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
