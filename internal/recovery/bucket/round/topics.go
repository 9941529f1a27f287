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
	later  map[archive.Key]laterPoint
	// unconfirmed is the last point since base that is in the bucket, or an empty one.
	unconfirmed laterPoint
	// unread is the newest point that cannot be read and may have more records than base, or empty.
	unread archive.Key

	topics  map[string]archive.Topic
	updates map[cluster.BrokerID][]*update
	losses  losses
	// hasNewOffline is set if a partition with records has lost its leader. Its copy may be all that is left, so the
	// point gets no chain, which one lost object would break.
	hasNewOffline bool
}

// laterPoint may have more records than the copies of the base. It is empty if it cannot be read.
type laterPoint struct {
	archive.Point
	names map[cluster.TopicID]string
}

func (c *copying) loadLater(ctx context.Context, key archive.Key) (laterPoint, error) {
	if known, ok := c.later[key]; ok || key == "" {
		return known, nil
	}
	switch p, err := archive.Load(ctx, c.Bucket, key); {
	case archive.IsUnreadable(err) || err == nil && p.State == "":
		c.later[key] = laterPoint{}
	case err != nil:
		return laterPoint{}, err
	default:
		c.later[key] = laterPoint{*p, p.TopicNames()}
	}
	return c.later[key], nil
}

func (p laterPoint) copyOf(t *Topic, n int) archive.Partition {
	return p.Copy(cluster.TopicPartition{Topic: p.names[t.ID], Partition: int32(n)}, t.ID)
}

// plan gives each partition its last copy, and an update if it has a leader. tried has the points since the base.
func (c *copying) plan(ctx context.Context, tried []string) (err error) {
	c.topics = make(map[string]archive.Topic, len(c.cut.Topics))
	c.updates, c.losses, c.later = map[cluster.BrokerID][]*update{}, losses{}, map[archive.Key]laterPoint{}
	c.names = c.base.TopicNames()
	if c.unconfirmed, c.unread, err = c.loadUnconfirmed(ctx, tried); err != nil {
		return err
	}
	if c.base.IsSubstitute() { // it stands for a point whose records an unconfirmed one has, too
		c.base = new(*c.base)
		c.unread, c.base.Unread = cmp.Or(c.unread, c.base.Unread), ""
	}
	for _, t := range c.cut.Topics {
		source, name, err := c.lastPointOf(ctx, &t)
		if err != nil {
			return err
		}
		copies := make([]archive.Partition, len(t.Leaders))
		for n, leader := range t.Leaders {
			last, in := source.Copy(cluster.TopicPartition{Topic: name, Partition: int32(n)}, t.ID), source.Restorable()
			if source == c.base {
				c.markUnread(&t, n, &last)
			}
			unread, err := c.loadLater(ctx, last.Unread)
			if err != nil {
				return err
			}
			if unread.Key != "" { // somebody has put it back
				last, in = unread.copyOf(&t, n), unread.Key
			}
			copies[n] = c.planPartition(&t, n, last, in)
			copies[n].Epoch = max(leader.Epoch, last.Epoch)
		}
		c.topics[t.Name] = archive.Topic{ID: t.ID, Partitions: copies}
	}
	return nil
}

// markUnread lets a copy name the newest point that cannot be read. It has room for one, so an earlier one is kept at
// once, unless the log shows that it has lost nothing.
func (c *copying) markUnread(t *Topic, n int, last *archive.Partition) {
	if c.unread == "" || t.Name == cluster.TransactionStateTopic { // no point has its records
		return
	}
	if m := c.cut.mark(t, n); m == nil || m.mayHaveLostSince(*last) {
		c.losses.addUnread(*last, newLoss(cluster.TopicPartition{Topic: t.Name, Partition: int32(n)}, t.ID.String()))
	}
	last.Unread = c.unread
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

// planPartition takes the last copy of a partition, and the point from which that can be restored.
func (c *copying) planPartition(t *Topic, n int, last archive.Partition, in archive.Key) archive.Partition {
	m, next := c.cut.mark(t, n), c.unconfirmed.copyOf(t, n)
	switch {
	case t.Name == cluster.TransactionStateTopic && m != nil: // a restore aborts open transactions, and needs none of it
		return archive.Partition{}
	case t.Skipped && m == nil:
		return archive.Partition{Span: archive.Span{Start: last.End, End: last.End}}
	case t.Skipped:
		return archive.Partition{Span: archive.Span{Start: m.End, End: m.End}}
	case m == nil:
		c.hasNewOffline = c.hasNewOffline || !last.Behind && len(last.Extents) > 0
		if next.End > last.End && c.prune == nil { // a prune may delete the uploads of failed rounds
			last = next
		}
		return c.leftBehind(last)
	}
	loss, compared := newLoss(m.TopicPartition, m.TopicID), Compare(last, m.logSince(last))
	c.losses.add(c.unconfirmed.Key, loss, Compare(next, m.logSince(next)))
	if !compared.Lost.IsEmpty() && in == "" {
		return c.leftBehind(last) // a claim cannot be restored, so the point of this round is the one to keep
	}
	c.losses.add(in, loss, compared)
	if m.mayHaveLostSince(last) {
		c.losses.addUnread(last, loss)
	}
	leader := t.Leaders[n].Broker
	c.updates[leader] = append(c.updates[leader], newUpdate(last, compared.Shared, m, &c.conditions))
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
	deadline := c.Now().Add(paceOf(c.Interval).round / 4)
	for _, broker := range brokers {
		c.repackUnread(ctx, c.updates[broker], deadline)
		for _, u := range c.updates[broker] {
			p, result := &c.topics[u.mark.Topic].Partitions[u.mark.Partition], u.result()
			result.Epoch = p.Epoch
			*p = result
		}
	}
	return cmp.Or(errs...)
}

// countUnpruned notes what the prune still has to replace.
func (c *copying) countUnpruned() {
	for _, t := range c.cut.Topics {
		for n, p := range c.topics[t.Name].Partitions {
			c.prune.count(cluster.TopicPartition{Topic: t.Name, Partition: int32(n)}, p, c.cut.mark(&t, n) != nil)
		}
	}
}
