package archive

import (
	"context"
	"errors"
	"slices"

	"klamm/internal/base/objstore"
)

// Walk passes the points of a backup to visit, in order, and returns those that are damaged or need a former key. It
// applies each point to the one before, so it reads each once, and visit must retain nothing but its Head.
func Walk(ctx context.Context, b *Bucket, visit func(*Point) error) (unreadable []Key, _ error) {
	keys, err := List(ctx, b, Points, 0)
	if err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		return nil, ErrEmpty
	}
	type opened struct {
		file *pointFile
		err  error
	}
	open := func(ctx context.Context, key Key) (opened, error) {
		f, err := openPoint(ctx, b, key)
		return opened{f, err}, nil
	}
	var p *Point
	err = inOrder(ctx, keys, func(Key) int { return 0 }, open, func(key Key, o opened) error {
		err := o.err
		if err == nil {
			p, err = o.file.after(ctx, b, p, unreadable)
		}
		switch {
		case err == nil:
			return visit(p)
		case errors.Is(o.err, objstore.ErrNotFound): // it has just expired
		case IsLost(err) || errors.Is(err, ErrKey) && key != keys[len(keys)-1]:
			unreadable = append(unreadable, key)
		default:
			return err
		}
		return nil
	})
	return unreadable, err
}

// after returns the point of a file. It uses up last, which may be nil, if that is its base.
func (f *pointFile) after(ctx context.Context, b *Bucket, last *Point, unreadable []Key) (*Point, error) {
	p := &Point{Key: f.key, Head: f.Head, Topics: map[string]Topic{}, Gone: map[string]Gone{}}
	switch n := len(f.Chain); {
	case n == 0:
	case last != nil && last.Key == f.Chain[n-1]:
		p.Topics, p.Gone = last.Topics, last.Gone
	case slices.Contains(unreadable, f.Chain[n-1]):
		return nil, ErrDamaged
	default: // the write of the last point was never confirmed
		return Load(ctx, b, f.key)
	}
	if err := f.each(p.apply); err != nil {
		return nil, err
	}
	return p, nil
}
