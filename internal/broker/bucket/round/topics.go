package round

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// copying makes the topics of a point from those of its base.
type copying struct {
	*Writer
	conditions
	cut  *cut
	base *archive.Point

	names  map[cluster.TopicID]string // in base
	former *archive.Point             // the last one that lastPointOf has read

	topics  map[string]archive.Topic
	updates map[cluster.BrokerID][]*update
	losses  map[archive.Key][]archive.Loss // by the last point with their records
}

// plan gives each partition its last copy, and an update if it has a leader.
func (c *copying) plan(ctx context.Context) error {
	c.topics = make(map[string]archive.Topic, len(c.cut.Topics))
	c.updates, c.losses = map[cluster.BrokerID][]*update{}, map[archive.Key][]archive.Loss{}
	c.names = c.base.TopicNames()
	for _, t := range c.cut.Topics {
		source, name, err := c.lastPointOf(ctx, &t)
		if err != nil {
			return err
		}
		copies := make([]archive.Partition, len(t.Leaders))
		for n, leader := range t.Leaders {
			last, exists := source.Partition(cluster.TopicPartition{Topic: name, Partition: int32(n)}, t.ID)
			if exists && !last.Behind {
				last.AsOfMs = source.CutMs()
			}
			copies[n] = c.planPartition(&t, n, last, source)
			copies[n].Epoch = max(leader.Epoch, last.Epoch)
		}
		c.topics[t.Name] = archive.Topic{ID: t.ID, Partitions: copies}
	}
	return nil
}

// lastPointOf returns the point with the last copy of a topic, and its name there. A topic that returns from the trash
// continues its former copy, unless a collection may delete that soon.
func (c *copying) lastPointOf(ctx context.Context, t *Topic) (_ *archive.Point, name string, err error) {
	gone, wasDeleted := c.base.Gone[t.ID.String()]
	if !wasDeleted || c.prune != nil || c.began.Sub(gone.Last.Time()) >= c.history-c.history/4 {
		return c.base, c.names[t.ID], nil
	}
	if c.former == nil || c.former.Key != gone.Last {
		c.former, err = archive.Load(ctx, c.Bucket, gone.Last)
	}
	if archive.IsLost(err) {
		return c.base, "", nil
	}
	return c.former, gone.Name, err
}

func (c *copying) planPartition(t *Topic, n int, last archive.Partition, source *archive.Point) archive.Partition {
	m := c.cut.mark(t, n)
	switch {
	case t.Name == cluster.TransactionStateTopic && m != nil: // a restore aborts open transactions, and needs none of it
		return archive.Partition{}
	case t.Skipped && m == nil:
		return archive.Partition{Span: archive.Span{Start: last.End, End: last.End}}
	case t.Skipped:
		return archive.Partition{Span: archive.Span{Start: m.End, End: m.End}}
	case m == nil:
		return c.leftBehind(last)
	}
	if loss, found := findLoss(last, m); found {
		if source.State == "" {
			return c.leftBehind(last) // a claim cannot be restored, so the point of this round is the one to keep
		}
		c.losses[source.Key] = append(c.losses[source.Key], loss)
	}
	leader := t.Leaders[n].Broker
	c.updates[leader] = append(c.updates[leader], newUpdate(last, m, &c.conditions))
	return last
}

// leftBehind returns the copy of a partition that takes no part in the round.
func (c *copying) leftBehind(p archive.Partition) archive.Partition {
	p.Behind = true
	if len(p.Recopy.Extents) > 0 && c.prune.precedes(p.Recopy.Extents[0].Object) {
		p.Recopy.Extents = nil
	}
	return p
}

// upload has the leaders carry out the updates. An error only explains why copies are behind.
func (c *copying) upload(ctx context.Context) error {
	brokers := slices.Sorted(maps.Keys(c.updates))
	errs := make([]error, len(brokers))
	c.each(len(brokers), len(brokers), func(i int) {
		uploads := &copier{Writer: c.Writer, pace: paceOf(c.Interval), broker: brokers[i], base: c.base.Key}
		errs[i] = uploads.run(ctx, c.updates[brokers[i]])
	})
	for _, broker := range brokers {
		for _, u := range c.updates[broker] {
			p, result := &c.topics[u.mark.Topic].Partitions[u.mark.Partition], u.result()
			result.Epoch = p.Epoch
			*p = result
		}
	}
	return cmp.Or(errs...)
}

// kept returns the points to keep for the losses that the round has found.
func (c *copying) kept() (out []archive.Kept) {
	for _, key := range slices.Sorted(maps.Keys(c.losses)) {
		sortLosses(c.losses[key])
		out = append(out, archive.Kept{Point: key, Losses: c.losses[key]})
	}
	return out
}

// countUnpruned notes what the prune still has to replace.
func (c *copying) countUnpruned() {
	for _, t := range c.cut.Topics {
		for n, p := range c.topics[t.Name].Partitions {
			c.prune.count(cluster.TopicPartition{Topic: t.Name, Partition: int32(n)}, p, c.cut.mark(&t, n) != nil)
		}
	}
}
