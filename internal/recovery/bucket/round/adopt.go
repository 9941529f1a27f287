package round

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// Adoption is the plan to make a cluster the owner of its bucket.
type Adoption struct {
	// Lost has the points of the former owner with records that the cluster lacks.
	Lost []archive.Kept
	// Drops is set if they are not kept, because somebody has chosen to restore the cluster to an earlier time.
	Drops bool

	base, claim *archive.Point
	newest      archive.Key // in the bucket
	other       archive.Key // the newest point of the former owner, or empty
}

// Adopt makes the cluster the owner of the bucket. The former owner stops at its next round. allow gets the newest
// point of that one, or the empty key, and can refuse.
func (w *Writer) Adopt(ctx context.Context, allow func(other archive.Key) error) error {
	a, err := w.planAdoption(ctx, allow)
	if err != nil {
		return err
	}
	return w.commit(ctx, a.claim, commitment{base: a.base, began: w.Now(), follows: a.newest})
}

// PlanAdoption returns what Adopt would find. It writes nothing.
func (w *Writer) PlanAdoption(ctx context.Context) (*Adoption, error) {
	return w.planAdoption(ctx, func(archive.Key) error { return nil })
}

func (w *Writer) planAdoption(ctx context.Context, allow func(other archive.Key) error) (*Adoption, error) {
	node, err := coord.ReadBucket(ctx, w.Store)
	if err != nil {
		return nil, err
	}
	keys, err := archive.List(ctx, w.Bucket, archive.Points, 0)
	if err != nil {
		return nil, err
	}
	own := archive.Key(node.Point)
	a := &Adoption{base: &archive.Point{Key: own}, claim: &archive.Point{}, Drops: node.Rebuild != nil && node.Rebuild.Earlier}
	if len(keys) == 0 {
		return a, allow("")
	}
	for _, key := range keys {
		a.newest = key
		if key != own && key.Number() >= own.Number() && !slices.Contains(node.Tried, string(key)) {
			a.other = key
		}
	}
	if err := cmp.Or(w.checkRelated(ctx, node, keys), allow(a.other)); err != nil {
		return nil, err
	}
	if own != "" {
		if a.base, err = LoadCopies(ctx, w.Bucket, own); err != nil { // not from memory: the bucket may be an older copy
			return nil, err
		}
	}
	a.claim = &archive.Point{Topics: a.base.Topics, Gone: a.base.Gone, Head: archive.Head{Whole: a.base.Whole,
		PrunedBelow: a.base.PrunedBelow, Kept: keptInNode(node, a.base.Kept), Unread: a.base.Unread}}
	if a.other != "" {
		return a, w.succeed(ctx, a)
	}
	if a.base.IsSubstitute() { // after the claim, the node names no unconfirmed point
		later, unread, err := w.loadUnconfirmed(ctx, node.Tried)
		a.claim.Unread = cmp.Or(unread, later.Key, a.claim.Unread)
		return a, err
	}
	return a, nil
}

// succeed gives the claim what must stay of the former owner's points.
func (w *Writer) succeed(ctx context.Context, a *Adoption) error {
	theirs, err := LoadCopies(ctx, w.Bucket, a.other)
	if err != nil {
		return err
	}
	// The former owner may have kept or released points. The next round decides again about the base.
	if len(theirs.Topics) > 0 || !theirs.IsSubstitute() {
		a.claim.Kept = slices.DeleteFunc(theirs.Kept, func(k archive.Kept) bool { return k.Point == a.base.Key })
	}
	a.claim.Unread = "" // their point is later than a lost base

	for theirs.Restorable() == "" && len(theirs.Topics) > 0 && !theirs.IsSubstitute() { // a claim
		if theirs, err = LoadCopies(ctx, w.Bucket, theirs.Before[0]); err != nil {
			return err
		}
	}
	c, err := w.takeCut(ctx)
	if err != nil {
		return fmt.Errorf("compare the cluster with the backup: %w", err)
	}
	found := w.findOnlyIn(ctx, theirs, a.base, c)
	a.Lost = found.addTo(nil)
	if !a.Drops {
		a.claim.Kept = found.addTo(a.claim.Kept)
	}
	a.claim.Gone = goneSince(theirs, a.base, w.Horizon()) // so that a restore finds their topics
	for _, t := range c.Topics {
		delete(a.claim.Gone, t.ID.String()) // or a round would continue their copy
	}
	maps.Copy(a.claim.Gone, a.base.Gone)
	return nil
}
