package archive

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"klamm/internal/base/objstore"
	"klamm/internal/protocol/cluster"
)

// Report is the result of Verify.
type Report struct {
	Oldest, Newest Key
	// Whole is the newest whole point. It is nil if there is none, or if it cannot be read.
	Whole           *Point
	Points, Objects int
	Bytes           int64
	Damage          []string // one line for each fault
}

// Verify reads all points and, once, each object that they name. It checks each object's checksum, and each batch of
// the newest point and of the newest whole one. The cluster may write meanwhile. The error is never about damage.
func Verify(ctx context.Context, s *Bucket, progress func(done, of int)) (Report, error) {
	keys, err := List(ctx, s, Points, 0)
	if err != nil || len(keys) == 0 {
		return Report{}, cmp.Or(err, ErrEmpty)
	}
	v := &verifier{store: s, namedBy: map[Key]Key{}, extents: map[Key]map[Extent]cluster.TopicPartition{}}
	v.Oldest, v.Newest, v.Points = keys[0], keys[len(keys)-1], len(keys)
	whole, err := v.readPoints(ctx, keys)
	if err == nil {
		err = v.loadExtents(ctx, whole, v.Newest)
	}
	if err == nil {
		err = v.readObjects(ctx, progress)
	}
	slices.Sort(v.Damage)
	v.Damage = slices.Compact(v.Damage)
	return v.Report, err
}

// IsUnusable reports whether an error proves that no restore can read an object, unless a person helps.
func IsUnusable(err error) bool { return IsLost(err) || errors.Is(err, objstore.ErrArchived) }

// VerifyObject reads an object, and checks it as a whole. It also checks each batch of an extent, unless that is zero.
func VerifyObject(ctx context.Context, s *Bucket, key Key, e Extent) error {
	keys, err := s.Keys()
	if err == nil && e.Object != "" {
		err = keys.Check(key, e.Key) // saves a download that proves nothing
	}
	if err != nil {
		return err
	}
	object, err := s.Get(ctx, string(key))
	if err == nil && e.Object != "" {
		err = e.check(keys, object)
	}
	if err == nil {
		_, err = keys.Content(key, object)
	}
	return err
}

type verifier struct {
	Report
	store   *Bucket
	namedBy map[Key]Key // the newest point that names an object
	extents map[Key]map[Extent]cluster.TopicPartition
}

// note records damage to a point, unless the point has expired meanwhile. It returns other errors.
func (v *verifier) note(ctx context.Context, point Key, err error) error {
	if !IsUnusable(err) {
		return err
	}
	if !errors.Is(err, objstore.ErrNotFound) || !errors.Is(Exists(ctx, v.store, point), objstore.ErrNotFound) {
		v.Damage = append(v.Damage, err.Error())
	} else if point == v.Newest {
		return errors.New("all restore points have expired or were pruned during the check; run it again")
	}
	return nil
}

func (v *verifier) readPoints(ctx context.Context, keys []Key) (whole Key, err error) {
	type read struct {
		Head
		names map[Key]Extent
		err   error
	}
	get := func(ctx context.Context, key Key) (r read, _ error) {
		r.Head, r.names, r.err = Names(ctx, v.store, key)
		return r, nil
	}
	err = inOrder(ctx, keys, func(Key) int { return 0 }, get, func(key Key, r read) error {
		if r.err != nil {
			return v.note(ctx, key, r.err)
		}
		whole = r.Whole
		for name := range r.names {
			v.namedBy[name] = key
		}
		for _, link := range r.Chain {
			if _, listed := slices.BinarySearch(keys, link); !listed {
				v.namedBy[link] = key
			}
		}
		return nil
	})
	return whole, err
}

func (v *verifier) loadExtents(ctx context.Context, keys ...Key) error {
	for _, key := range slices.Compact(keys) {
		if key == "" {
			continue
		}
		p, err := Load(ctx, v.store, key)
		if err != nil {
			if err := v.note(ctx, v.Newest, err); err != nil {
				return err
			}
			continue
		}
		if key.IsWhole() {
			v.Whole = p
		}
		for tp, partition := range p.All() {
			for _, e := range partition.Extents {
				if v.extents[e.Object] == nil {
					v.extents[e.Object] = map[Extent]cluster.TopicPartition{}
				}
				v.extents[e.Object][e], v.namedBy[e.Object] = tp, key
			}
		}
	}
	return nil
}

func (v *verifier) readObjects(ctx context.Context, progress func(done, of int)) error {
	type checked struct {
		size   int
		faults []error
	}
	ring, err := v.store.Keys()
	if err != nil {
		return err
	}
	check := func(ctx context.Context, key Key) (checked, error) {
		object, err := v.store.Get(ctx, string(key))
		c := checked{size: len(object)}
		for e, tp := range v.extents[key] {
			if fault := cmp.Or(err, e.check(ring, object)); fault != nil {
				c.faults = append(c.faults, e.lost(tp, fault))
			}
		}
		if err == nil && len(c.faults) == 0 {
			_, err = ring.Content(key, object)
		}
		if err != nil && len(c.faults) == 0 {
			c.faults = []error{err}
		}
		return c, nil
	}
	keys := slices.Sorted(maps.Keys(v.namedBy))
	size := func(Key) int { return aheadBytes / aheadRequests } // it is unknown, so only a lack of memory limits the requests
	return inOrder(ctx, keys, size, check, func(key Key, c checked) error {
		v.Objects, v.Bytes = v.Objects+1, v.Bytes+int64(c.size)
		progress(v.Objects, len(keys))
		for _, fault := range c.faults {
			if err := v.note(ctx, v.namedBy[key], fault); err != nil {
				return err
			}
		}
		return nil
	})
}
