package round

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"klamm/internal/base/objstore"
	"klamm/internal/coord"
	"klamm/internal/storage/archive"
)

// A cluster notes the key of each point in the metadata store before it writes the point. So it owns the bucket for
// as long as the bucket has its newest point, and no later one that it does not know.

// ErrRebuilt is the result of a round in a restored cluster.
var ErrRebuilt = errors.New("this cluster was restored from the backup, and only reads it until `klamm backup adopt`")

var errOvertaken = errors.New("another controller has written a restore point meanwhile")

// triedMax limits the node while each write of a point fails.
const triedMax = 100

// checkOwner returns an error if the cluster must neither write nor delete. isNew reports a bucket that it may claim.
func (w *Writer) checkOwner(ctx context.Context) (node coord.Bucket, isNew bool, err error) {
	node, err = coord.ReadBucket(ctx, w.Store)
	if err != nil {
		return node, false, err
	}
	if node.Rebuild != nil {
		return node, false, ErrRebuilt
	}
	last := archive.Key(node.Point)
	if last != "" {
		err = archive.Exists(ctx, w.Bucket, last)
	}
	if errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrEmptyDir) {
		last = ""
	} else if err != nil && !archive.IsLost(err) {
		return node, false, err
	}
	keys, err := archive.List(ctx, w.Bucket, archive.Points, last.Number())
	if err != nil {
		return node, false, err
	}
	keys = slices.DeleteFunc(keys, func(k archive.Key) bool { return k == last || slices.Contains(node.Tried, string(k)) })
	hasLater := len(keys) > 0 && keys[len(keys)-1].Number() >= archive.Key(node.Point).Number()
	switch {
	case last == "" && node.Point != "" && node.URL == w.URL && !hasLater:
		return node, false, fmt.Errorf("the backup has lost the newest restore point, %s; mount or repair it, "+
			"or continue without it with `klamm backup adopt`", node.Point)
	case len(keys) == 0:
		return node, last == "", nil
	}
	if now, err := coord.ReadBucket(ctx, w.Store); err != nil || now.Point != node.Point || len(now.Tried) > len(node.Tried) {
		return node, false, errors.Join(errOvertaken, err)
	}
	other := keys[len(keys)-1]
	if err := w.checkRelated(ctx, node, keys); err != nil {
		return node, false, err
	}
	return node, false, fmt.Errorf("the backup has a restore point from %s that this cluster does not know: a restored "+
		"cluster has taken over, or the metadata store was set back. If this is the cluster in use, run "+
		"`klamm backup adopt`, which names and keeps the records that only the backup has", other.Time().Format(time.RFC3339))
}

// checkRelated returns an error unless the last readable one of some points is from the past of this cluster, or from
// a copy of it.
func (w *Writer) checkRelated(ctx context.Context, node coord.Bucket, points []archive.Key) error {
	point := points[len(points)-1]
	head, _, err := archive.Names(ctx, w.Bucket, point)
	switch {
	case archive.IsLost(err) && len(points) > 1:
		return w.checkRelated(ctx, node, points[:len(points)-1])
	case archive.IsLost(err) && point == archive.Key(node.Point):
		return nil
	}
	if err != nil || head.ClusterID == w.ClusterID && node.Point != "" {
		return err
	}
	if head.ClusterID == w.ClusterID {
		return w.checkSharesTopic(ctx, point)
	}
	return fmt.Errorf("the URL has the backup of another cluster, with the id %s; give this one its own prefix in "+
		"bucket.url, or bring that cluster back with `klamm cluster restore URL`", head.ClusterID)
}

// checkSharesTopic tells metadata from before the first point from that of a new cluster with a configured id.
func (w *Writer) checkSharesTopic(ctx context.Context, point archive.Key) error {
	p, err := LoadCopies(ctx, w.Bucket, point)
	if err != nil {
		return err
	}
	own, err := coord.ReadTopics(ctx, w.Store, slices.Collect(maps.Keys(p.Topics)))
	for name, t := range p.Topics {
		if err != nil || own[name].ID == t.ID {
			return err
		}
	}
	return errors.New("the URL has the backup of another cluster with the same id, and this one has none of its topics; " +
		"give this one its own prefix in bucket.url, or bring that cluster back with `klamm cluster restore URL`")
}

// begin returns the base of a round. It claims a new bucket first, so that no other cluster begins to fill it.
func (w *Writer) begin(ctx context.Context) (coord.Bucket, *archive.Point, error) {
	node, isNew, err := w.checkOwner(ctx)
	if err != nil {
		return node, nil, err
	}
	if isNew {
		claim := &archive.Point{}
		return node, claim, w.commit(ctx, claim, commitment{base: &archive.Point{Key: archive.Key(node.Point)}, began: w.Now()})
	}
	base, err := w.loadBase(ctx, node)
	return node, base, err
}

// commitment has the options of commit.
type commitment struct {
	base    *archive.Point
	began   time.Time
	prune   *pruning    // the one that the point ends
	follows archive.Key // the newest point of the former owner
	fence   *int64      // that of the node before the uploads; nil without any
}

func (c commitment) isFenced(node *coord.Bucket) bool {
	return c.fence != nil && *c.fence != node.Fence
}

// commit gives a point its key, writes it, and makes it the base of the next one.
func (w *Writer) commit(ctx context.Context, p *archive.Point, c commitment) error {
	totals := p.Totals()
	err := coord.UpdateBucket(ctx, w.Store, func(node *coord.Bucket) error {
		if archive.Key(node.Point) != c.base.Key {
			return errOvertaken
		}
		if c.isFenced(node) {
			return errFenced
		}
		p.Before = []archive.Key{c.base.Key}
		for _, tried := range node.Tried {
			p.Before = append(p.Before, archive.Key(tried))
		}
		number := slices.Max(p.Before).Number() + 1
		if c.follows != "" {
			p.Before, number = append(p.Before, c.follows), max(number, c.follows.Number()+archive.AdoptionRise)
		}
		p.Key = archive.NewPointKey(number, w.Random(), c.began, p.State != "" && totals.Behind == 0)
		node.Tried = append(node.Tried[max(len(node.Tried)-triedMax, 0):], string(p.Key))
		return nil
	})
	if err != nil {
		return err
	}
	p.ClusterID = w.ClusterID
	if c.prune != nil {
		p.PrunedBelow, p.Whole, p.Chain, p.Gone = p.Key.Number(), "", nil, nil
	}
	if p.Key.IsWhole() {
		p.Whole = p.Key
	}
	for _, key := range c.base.Before {
		// If it exists it is the newest whole point, which no list must hide.
		if key.IsWhole() && key > p.Whole && key.Number() >= p.PrunedBelow {
			p.Before = append(p.Before, key)
		}
	}
	if err := p.Put(ctx, w.Bucket, c.base); err != nil {
		return err
	}
	err = coord.UpdateBucket(ctx, w.Store, func(node *coord.Bucket) error {
		if n := len(node.Tried); n == 0 || node.Tried[n-1] != string(p.Key) {
			return errOvertaken
		}
		if c.isFenced(node) {
			return errFenced
		}
		if c.prune != nil {
			if err := confirmPrune(node, c.prune); err != nil {
				return err
			}
		}
		next := Describe(p, w.URL, node.Prune)
		next.Kept, next.PruneCancelled = describeKept(p.Kept, *node), node.PruneCancelled
		next.Fence = node.Fence
		if node.URL == w.URL {
			next.Check = node.Check
		}
		if p.State == "" { // the bucket may have been emptied
			next.Check.Size = coord.BucketSize{}
		}
		*node = next
		return nil
	})
	if err == nil {
		w.remember(p)
	}
	return err
}

// Describe returns the node of a cluster whose newest point is p.
func Describe(p *archive.Point, url string, prune *coord.Prune) coord.Bucket {
	t := p.Totals()
	node := coord.Bucket{URL: url, Point: string(p.Key), Whole: string(p.Whole), Bytes: t.Bytes, Partitions: t.Partitions,
		Behind: t.Behind, Prune: prune, Kept: describeKept(p.Kept, coord.Bucket{}), Unpruned: coord.Unpruned(p.Pruning.Unpruned)}
	if t.Behind > 0 {
		node.FirstBehind = t.FirstBehind.String()
	}
	return node
}
