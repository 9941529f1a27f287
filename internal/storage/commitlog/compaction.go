package commitlog

import (
	"cmp"
	"errors"

	"klamm/internal/config"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/compact"
	"klamm/internal/storage/producer"
	"klamm/internal/storage/segment"
)

// readDirty reads the dirty part of a log until the keys have used up the memory limit.
func (job cleanJob) readDirty(list []*segment.Segment, dedupeBytes int64, pace func(int) error) (*compact.Dirty, error) {
	d := compact.NewDirty(job.dirty, abortedFrom(job.log, list, job.dirty), dedupeBytes, heldBatchMax())
	for i := max(floorSegment(list, job.dirty), 0); i < len(list) && list[i].Base() < job.upper; i++ {
		err := scanSegment(list[i], func(b record.Batch) error {
			if err := pace(len(b.Raw)); err != nil {
				return err
			}
			return d.Add(b)
		})
		if errors.Is(err, compact.ErrFull) {
			break
		}
		if err != nil {
			return nil, err
		}
		d.ExtendTo(list[i+1].Base())
	}
	return d, nil
}

// abortedFrom lists the aborted transactions that end at or after an offset. The index of a transaction's marker lists
// it, which may belong to a later segment than its records.
func abortedFrom(l *Log, list []*segment.Segment, offset int64) (out []producer.Abort) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range list {
		for _, e := range s.TxnIndex().Entries() {
			if e.Last >= offset {
				out = append(out, e)
			}
		}
	}
	return out
}

// compaction rewrites segments as a compact.Round decides.
type compaction struct {
	log   *Log
	cfg   *config.LogConfig
	round *compact.Round
	pace  func(bytes int) error

	heldTombstones int64 // the tombstones and markers that only stay because of a hold
	skipped        error // of the last batch that was too large to be compacted
}

// rewrite compacts a group of segments into one and replaces them.
func (c *compaction) rewrite(group []*segment.Segment, truncations int64) error {
	c.log.mu.Lock()
	producers := c.log.producers.Latest()
	c.log.mu.Unlock()
	out := group[0].NewCleaned()
	filter := func(b record.Batch) ([]byte, error) {
		res, err := c.round.Filter(b, producers, c.deleteHorizon())
		if err != nil {
			return nil, err
		}
		c.heldTombstones += res.HeldTombstones
		c.skipped = cmp.Or(res.Skipped, c.skipped)
		if res.RemovedTombstone {
			c.log.tombstones.noteRemoval(b.NextOffset())
		}
		if res.Abort != nil {
			err = out.TxnIndex().Append(*res.Abort)
		}
		return res.Batch, err
	}
	return rewrite{log: c.log, group: group, out: out, filter: filter, pace: c.pace, truncations: truncations, leavesGaps: true}.run()
}

// deleteHorizon returns the time after which a tombstone may go that is compacted now. The time of the round may be far
// behind.
func (c *compaction) deleteHorizon() int64 {
	if c.log.staged { // nobody can read its tombstones yet, so their time does not run
		return record.NoDeleteHorizon
	}
	return c.log.m.age.Stamp() + c.cfg.DeleteRetention.Milliseconds()
}
