package archive

import (
	"context"
	"errors"
	"slices"
)

// AdoptionRise puts the points of a new owner after those that the former one is about to write.
const AdoptionRise = 1000

// linkError is an error in the chain of a point.
type linkError struct {
	error
	link Key
}

func (e linkError) Unwrap() error { return e.error }

// IsUnreadable reports whether no retry can load an earlier point. That may also need a former key.
func IsUnreadable(err error) bool { return IsUnusable(err) || errors.Is(err, ErrKey) }

// LoadReadable returns a point, or if that is lost the newest earlier one of its owner that can be read. Without any,
// the result has no key. isShort reports that the lost point may have records that the result lacks.
func LoadReadable(ctx context.Context, b *Bucket, key Key) (p *Point, isShort bool, _ error) {
	p, lost := Load(ctx, b, key)
	if !IsLost(lost) {
		return p, false, lost
	}
	keys, err := List(ctx, b, Points, 0)
	if err != nil {
		return nil, false, err
	}
	for at := key; IsUnreadable(lost); p, lost = Load(ctx, b, at) {
		if e, ok := errors.AsType[linkError](lost); ok {
			at = min(at, e.link) // all points in between need it, too
		}
		i, _ := slices.BinarySearch(keys, at)
		if i == 0 || at.Number()-keys[i-1].Number() >= AdoptionRise {
			p, lost = &Point{}, nil
			break
		}
		at = keys[i-1]
	}
	if lost != nil {
		return nil, false, lost
	}
	isShort, err = hasUploads(ctx, b, p, key)
	return p, isShort, err
}

// hasUploads reports whether the bucket has batches that were uploaded after one point, and up to another.
func hasUploads(ctx context.Context, b *Bucket, after *Point, upTo Key) (bool, error) {
	// Uploads are numbered after the base of their round, which the next one shares if this point was never confirmed.
	from, named := int64(0), map[Key]bool{}
	if len(after.Before) > 0 {
		from = after.Before[0].Number() + 1
	}
	for _, p := range after.All() {
		for _, e := range p.AllExtents() {
			named[e.Object] = true
		}
	}
	isLater := func(key Key) bool { return key.Number() <= upTo.Number() && !named[key] }
	for _, folder := range []string{Tails, Pieces} {
		keys, err := List(ctx, b, folder, from)
		if err != nil || slices.ContainsFunc(keys, isLater) {
			return true, err
		}
	}
	return false, nil
}
