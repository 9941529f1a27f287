package round

import (
	"context"
	"slices"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// A partition without a leader cannot upload its tails again, and they may share objects with a deleted topic. So for a
// prune, the writer itself moves them into a piece. It does the same with tails that a leader cannot read again.

// repackOffline does that for a part of a round. It leaves out the topics of the prune: only their logs know which
// records are deleted.
func (c *copying) repackOffline(ctx context.Context) error {
	deadline := c.Now().Add(paceOf(c.Interval).round / 4)
	for _, t := range c.cut.Topics {
		for n := range t.Leaders {
			p := &c.topics[t.Name].Partitions[n]
			isErased := func(e archive.Extent) bool { return c.prune.erases(t.Name, e) }
			for c.cut.mark(&t, n) == nil && !c.prune.names(t.Name) && slices.ContainsFunc(p.Extents, isErased) {
				if c.Now().After(deadline) {
					c.prune.isUploading = true
					return nil
				}
				err := c.repack(ctx, t.leadership(n).TopicPartition, p, slices.IndexFunc(p.Extents, isErased))
				if archive.IsLost(err) {
					break
				}
				if err != nil {
					c.prune.isUploading = true
					return err
				}
			}
		}
	}
	return nil
}

// repackUnread moves the tails that leaders have failed to upload again, also those that a piece follows by now. The
// copy is sound without that, so after an error the next round just tries again.
func (c *copying) repackUnread(ctx context.Context, updates []*update, deadline time.Time) {
	isTail := func(e archive.Extent) bool { return e.Object.In(archive.Tails) }
	for _, u := range updates {
		extents := u.copy.Extents
		from := slices.IndexFunc(extents, isTail)
		isDue := from >= 0 && (u.cannotReread || from < countPieces(extents))
		isPruned := c.prune != nil && c.prune.names(u.mark.Topic)
		if isDue && !isPruned && c.Now().Before(deadline) {
			_ = c.repack(ctx, u.mark.TopicPartition, &u.copy, from)
		}
	}
}

// repack replaces the tails of a copy from an index on by one piece, as far as they fit.
func (c *copying) repack(ctx context.Context, tp cluster.TopicPartition, p *archive.Partition, from int) error {
	to := from + 1
	for to < len(p.Extents) && p.Extents[to].Object.In(archive.Tails) &&
		archive.Bytes(p.Extents[from:to+1]) <= archive.ObjectBytes {
		to++
	}
	tails, key := p.Extents[from:to], archive.NewKey(archive.Pieces, c.base.Key.Number()+1, c.Random())
	object, err := c.Bucket.NewObject(key, c.Bucket.Format(), nil)
	if err != nil {
		return err
	}
	add := func(batches []byte) error { object.Add(batches); return nil }
	if err := (archive.Partition{Extents: tails}).Read(ctx, c.Bucket, tp, nil, add); err != nil {
		return err
	}
	first, last := tails[0], tails[len(tails)-1]
	piece := object.Extent(first.From, last.To)
	piece.Epoch, piece.CopiedMs, piece.SinceMs, piece.NoMarkers = last.Epoch, first.CopiedMs, first.SinceMs, true
	for _, e := range tails {
		piece.Gaps, piece.NoMarkers = piece.Gaps || e.Gaps, piece.NoMarkers && e.NoMarkers
	}
	if err := c.Bucket.Put(ctx, string(key), object.Seal()); err != nil {
		return err
	}
	p.Extents = slices.Concat(p.Extents[:from], []archive.Extent{piece}, p.Extents[to:])
	return nil
}
