// Package round decides what a cluster writes to its bucket, and what it deletes there. It reaches brokers, bucket,
// metadata store and clock only through ports, so its simulator can fail each effect. docs/internals/bucket.md has
// the invariants.
package round

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// Cluster is the port to the brokers.
type Cluster interface {
	Brokers() []cluster.BrokerID
	Cut(context.Context, cluster.BrokerID, CutRequest) ([]Mark, error)
	Copy(context.Context, cluster.BrokerID, CopyRequest) ([]Copied, error)
	HasBatch(context.Context, cluster.BrokerID, BatchQuery) (bool, error)
	State(context.Context) (State, error)
}

// Writer writes the points of a cluster. One round and one collection may run at a time. Several writers of a cluster
// only waste work, so a replaced controller does no harm.
type Writer struct {
	ClusterID, URL string
	Bucket         *archive.Bucket
	Store          coord.Store
	Cluster        Cluster
	Now            func() time.Time
	Random         func() uint64
	// Horizon returns the time before which points expire.
	Horizon  func() time.Time
	Interval time.Duration // bucket.interval.ms
	// Serial makes one effect follow the other, so that a simulation can be replayed.
	Serial bool

	checks *checkMemory // only collections use it

	mu      sync.Mutex
	head    *archive.Point       // a cache of the last confirmed point
	lost    map[archive.Key]bool // objects that the last collection could not read; replaced, never changed
	windows map[cluster.BrokerID]window
}

// each calls f for 0 to n-1, at most limit at a time.
func (w *Writer) each(n, limit int, f func(i int)) {
	if w.Serial {
		limit = 1
	}
	var g errgroup.Group
	g.SetLimit(limit)
	for i := range n {
		g.Go(func() error { f(i); return nil })
	}
	_ = g.Wait() // f has no error
}

// A point lists all partitions again after chainMax points or chainAge. That limits the requests of a reader, and the
// time by which a point outlives the history.
const (
	chainMax = 60
	chainAge = time.Hour
)

// Round writes a point. It can also return an error that explains why that is partial, or does not end a prune.
func (w *Writer) Round(ctx context.Context) (*archive.Point, error) {
	node, base, err := w.begin(ctx)
	if err != nil {
		return nil, err
	}
	c, err := w.takeCut(ctx)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	lost := w.lost
	w.mu.Unlock()
	prune := newPruning(node, base)
	p := &archive.Point{Head: base.Head}
	if c.Sum != base.StateSum || lost[base.State] || prune.precedes(base.State) {
		p.State, p.StateSum = archive.NewKey(archive.States, base.Key.Number()+1, w.Random()), c.Sum
		if err := archive.PutText(ctx, w.Bucket, p.State, c.Write); err != nil {
			return nil, err
		}
	}
	copies := &copying{Writer: w, cut: c, base: base, conditions: conditions{began: c.began,
		history: w.Now().Sub(w.Horizon()), lost: lost, prune: prune}}
	if err := copies.plan(ctx, node.Tried); err != nil {
		return nil, err
	}
	uploadErr := copies.upload(ctx)
	p.Topics, p.Chain = copies.topics, append(slices.Clip(base.Chain), base.Key)
	p.Kept, p.Unread = copies.losses.addTo(Unreleased(slices.Concat(base.Kept, copies.unconfirmed.Kept), node)), ""
	p.Gone = goneSince(base, p, w.Horizon())
	oldest, isLost := p.Chain[0].Time(), func(k archive.Key) bool { return lost[k] }
	if base.State == "" || len(p.Chain) >= chainMax || c.began.Sub(oldest) >= chainAge || oldest.Before(w.Horizon()) ||
		slices.ContainsFunc(p.Chain, isLost) || copies.hasNewOffline {
		p.Chain = nil
	}
	how := commitment{base: base, began: c.began, fence: &node.Fence}
	if prune != nil {
		uploadErr = cmp.Or(uploadErr, copies.repackOffline(ctx))
		copies.countUnpruned()
		prune.noteDeletions(p, base)
		p.Pruning = prune.Pruning
		if prune.endsWith(p, base) {
			how.prune = prune
		} else if len(undeletable(p, node)) > len(p.Kept) {
			uploadErr = cmp.Or(uploadErr, errPruneWaits)
		}
	}
	if err := w.commit(ctx, p, how); err != nil {
		return nil, err
	}
	if p.Key.IsWhole() && (prune == nil || how.prune != nil) {
		return p, nil
	}
	return p, cmp.Or(uploadErr, c.err)
}

// goneSince returns Point.Gone for the successor of base.
func goneSince(base, p *archive.Point, horizon time.Time) map[string]archive.Gone {
	gone := map[string]archive.Gone{}
	maps.Copy(gone, base.Gone)
	last := cmp.Or(base.Restorable(), base.Whole)
	for name, t := range base.Topics {
		if p.Topics[name].ID != t.ID {
			gone[t.ID.String()] = archive.Gone{Name: name, Last: last, Empty: t.Bytes() == 0}
		}
	}
	for name, t := range p.Topics {
		if base.Topics[name].ID != t.ID {
			delete(gone, t.ID.String()) // it is back from the trash
		}
	}
	maps.DeleteFunc(gone, func(_ string, g archive.Gone) bool { return g.Last.Time().Before(horizon) })
	return gone
}
