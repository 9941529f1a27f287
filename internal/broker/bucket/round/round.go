// Package round decides what a cluster writes to its bucket, and what it deletes there. It reaches brokers, bucket,
// coordination store and clock only through ports, so its simulator can fail each effect. docs/internals/bucket.md has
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
	Horizon func() time.Time
	// Serial makes one effect follow the other, so that a simulation can be replayed.
	Serial bool

	mu   sync.Mutex
	head *archive.Point       // a cache of the last confirmed point
	lost map[archive.Key]bool // objects of it that the last collection has missed; replaced, never changed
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

// Round writes a point. It can return both a partial point and an error that explains it.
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
	prune := node.Prune
	if prune != nil && base.Floor > prune.After {
		prune = nil // only the collection is left
	}
	p := &archive.Point{Head: base.Head}
	if c.Sum != base.StateSum || lost[base.State] {
		p.State, p.StateSum = archive.NewKey(archive.States, base.Key.Number()+1, w.Random()), c.Sum
		if err := archive.PutText(ctx, w.Bucket, p.State, c.Write); err != nil {
			return nil, err
		}
	}
	topics, uploadErr := w.copyTopics(ctx, c, base, prune, lost)
	p.Topics, p.Chain = topics, append(slices.Clip(base.Chain), base.Key)
	p.Gone = goneSince(base, p, w.Horizon())
	oldest, isLost := p.Chain[0].Time(), func(k archive.Key) bool { return lost[k] }
	if base.State == "" || len(p.Chain) >= chainMax || c.began.Sub(oldest) >= chainAge || oldest.Before(w.Horizon()) ||
		slices.ContainsFunc(p.Chain, isLost) {
		p.Chain = nil
	}
	if err := w.commit(ctx, p, commitment{base: base, began: c.began, prunes: prune != nil}); err != nil {
		return nil, err
	}
	if p.Key.IsWhole() {
		return p, nil
	}
	return p, cmp.Or(uploadErr, c.err)
}

// copyTopics has the leaders upload their batches up to the marks.
func (w *Writer) copyTopics(ctx context.Context, c *cut, base *archive.Point, prune *coord.Prune,
	lost map[archive.Key]bool) (_ map[string]archive.Topic, uploadErr error) {
	topics := make(map[string]archive.Topic, len(c.Topics))
	tasks := map[cluster.BrokerID][]*task{}
	for _, t := range c.Topics {
		wish := wishes{now: c.began, lost: lost, tails: prune != nil}
		wish.all = prune != nil && slices.Contains(prune.Topics, t.Name)
		copies := make([]archive.Partition, len(t.Leaders))
		for n, leader := range t.Leaders {
			last, _ := base.Partition(cluster.TopicPartition{Topic: t.Name, Partition: int32(n)}, t.ID)
			switch m, p := c.mark(&t, n), &copies[n]; {
			case t.Name == cluster.TransactionStateTopic: // a restore aborts open transactions, and needs none of it
				p.Behind = m == nil
			case t.Skipped && m == nil:
				p.Start, p.End = last.End, last.End
			case t.Skipped:
				p.Start, p.End = m.End, m.End
			case m == nil:
				*p = last
				p.Behind = true
			default:
				tasks[leader.Broker] = append(tasks[leader.Broker], new(plan(last, m, wish)))
			}
			copies[n].Epoch = max(leader.Epoch, last.Epoch)
		}
		topics[t.Name] = archive.Topic{ID: t.ID, Partitions: copies}
	}

	uploads := &copier{Writer: w, base: base.Key, began: c.began, skipped: map[cluster.BrokerID]bool{}}
	uploads.run(ctx, tasks)
	again := map[cluster.BrokerID][]*task{}
	for broker, list := range tasks {
		for _, t := range list {
			if t.mustRestart() {
				*t = plan(t.old, t.mark, wishes{all: true})
				again[broker] = append(again[broker], t)
			}
		}
	}
	uploads.run(ctx, again)
	for _, list := range tasks {
		for _, t := range list {
			p := &topics[t.mark.Topic].Partitions[t.mark.Partition]
			result := t.result()
			result.Epoch = p.Epoch
			*p = result
		}
	}
	return topics, uploads.err
}

// goneSince returns Point.Gone for the successor of base.
func goneSince(base, p *archive.Point, horizon time.Time) map[string]archive.Gone {
	gone := map[string]archive.Gone{}
	maps.Copy(gone, base.Gone)
	last := base.Key
	if base.State == "" {
		last = base.Whole
	}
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
