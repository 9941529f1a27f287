package round

import (
	"cmp"
	"context"
	"errors"
	"sort"
	"time"

	"klamm/internal/base/memory"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/archive"
)

// A cluster that was set back uses the same leader epochs and offsets again, for other records. So only the batches
// themselves show whether its logs have the records of the former owner.

const (
	// verifyTime leaves an adoption time to respond. What is not compared by then is kept.
	verifyTime = 10 * time.Second
	// verifiesAtOnce limits the extents in memory.
	verifiesAtOnce = 16
)

// BatchQuery asks a leader whether the batch at an offset has a checksum.
type BatchQuery struct {
	Leadership
	archive.BatchSum
}

// rival is the former owner's copy of a partition that has changed since the cluster's own.
type rival struct {
	archive.Partition
	loss   archive.Loss
	common int64 // the cluster's own copy has the records before it
	leader cluster.BrokerID
	mark   *Mark
}

// findOnlyIn returns the records of the former owner that neither the cluster nor its own point has.
func (w *Writer) findOnlyIn(ctx context.Context, theirs, own *archive.Point, c *cut) losses {
	found, ownNames, key := losses{}, own.TopicNames(), cmp.Or(theirs.Restorable(), theirs.Key)
	topics := map[cluster.TopicID]*Topic{}
	for i, t := range c.Topics {
		topics[t.ID] = &c.Topics[i]
	}
	var rivals []*rival
	for tp, p := range theirs.All() {
		id := theirs.Topics[tp.Topic].ID
		ours, isOurs := own.Partition(cluster.TopicPartition{Topic: ownNames[id], Partition: tp.Partition}, id)
		r := &rival{Partition: p, loss: newLoss(tp, id.String()), common: commonEnd(p, ours)}
		found.addUnread(theirs.Copy(tp, id), r.loss)
		isEmptyTopic := tp.Partition == 0 && theirs.Topics[tp.Topic].Bytes() == 0
		switch t := topics[id]; {
		case t == nil && !isOurs && isEmptyTopic && !cluster.IsInternalTopic(tp.Topic):
			found[key] = append(found[key], r.loss) // it has settings, at least
		case r.common >= p.End:
		case t == nil || int(tp.Partition) >= len(t.Leaders):
			found.add(key, r.loss, Compare(p, Log{Verified: r.common}))
		default:
			r.leader, r.mark = t.Leaders[tp.Partition].Broker, c.mark(t, int(tp.Partition))
			rivals = append(rivals, r)
		}
	}
	if theirs.Unread != "" && len(found[theirs.Unread]) == 0 {
		found[theirs.Unread] = nil // not even its topics are known
	}
	ctx, cancel := context.WithTimeout(ctx, verifyTime)
	defer cancel()
	logs := make([]Log, len(rivals))
	w.each(len(rivals), memory.Fit(verifiesAtOnce), func(i int) { logs[i], rivals[i].loss.Doubt = w.verify(ctx, rivals[i]) })
	for i, r := range rivals {
		found.add(key, r.loss, Compare(r.Partition, logs[i]))
	}
	return found
}

// commonEnd returns the offset up to which an earlier copy has the records of a later one.
func commonEnd(later, earlier archive.Partition) int64 {
	n, m := len(later.Extents), len(earlier.Extents)
	switch {
	case n == 0, m > 0 && later.End == earlier.End && later.Extents[n-1].Epoch == earlier.Extents[m-1].Epoch:
		return later.End
	case later.End > earlier.End:
		return max(earlier.End, later.Start)
	}
	return later.Start
}

// verify finds the last batch of a copy that the leader has, too. That proves all earlier ones.
func (w *Writer) verify(ctx context.Context, r *rival) (_ Log, doubt cluster.LossDoubt) {
	l, m := Log{Verified: r.common}, r.mark
	if m == nil {
		return l, cluster.NotCompared
	}
	l.Holes = m.logSince(r.Partition).Holes
	from, to := max(r.common, m.Start), min(r.End, m.End)
	batches := checksums{Writer: w, of: r}
	differs := func(i int) bool {
		q, err := batches.at(ctx, from+int64(i))
		isSame := false
		if err == nil {
			isSame, err = w.Cluster.HasBatch(ctx, r.leader, q)
		}
		if isSame {
			l.Verified = max(l.Verified, q.Offset+1)
		} else if err != nil || q.Offset < m.CompactedBelow {
			doubt = cluster.NotCompared
		}
		return !isSame
	}
	if n := int(to - from); n > 0 && differs(n-1) {
		sort.Search(n-1, differs)
	}
	if l.Verified < m.Start { // nothing shows which records the log has deleted
		doubt = cluster.NotCompared
	}
	return l, doubt
}

// checksums has those of the batches in one extent of a copy.
type checksums struct {
	*Writer
	of      *rival
	extent  archive.Extent
	batches []archive.BatchSum
}

// at returns the query for the batch with an offset, or after compaction for a neighbour.
func (c *checksums) at(ctx context.Context, offset int64) (BatchQuery, error) {
	id := c.of.mark.Leadership
	if e := c.of.Extents[countBelow(c.of.Extents, offset)]; e != c.extent {
		read, err := e.BatchSums(ctx, c.Bucket, id.TopicPartition)
		if err != nil {
			return BatchQuery{}, err
		}
		c.extent, c.batches = e, read
	}
	if len(c.batches) == 0 {
		return BatchQuery{}, errNoBatch
	}
	i := sort.Search(len(c.batches)-1, func(i int) bool { return c.batches[i].Offset >= offset })
	return BatchQuery{id, c.batches[i]}, nil
}

var errNoBatch = errors.New("compaction has emptied the extent")
