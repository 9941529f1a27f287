package commitlog

import (
	"context"
	"slices"

	"klamm/internal/base/volume"
	"klamm/internal/storage/retention"
)

// relieve checks the logs of a short volume. If that is not enough, holds give way, for as many segments as the volume
// needs. Only the volume's own goroutine calls it, so no need is counted twice.
func (r *Retainer) relieve(ctx context.Context, v *volume.Volume) {
	isElsewhere := func(l *Log) bool { return l.dir.volume != v || l.isUnavailable() }
	logs := slices.DeleteFunc(slices.Clone(r.m.sortedLogs()), isElsewhere)
	yielding, _ := r.check(ctx, logs) // it has noted the failure
	if len(yielding) == 0 || v.Status().Withheld {
		return
	}
	r.m.reclaimIfShort(ctx, v)
	var candidates []retention.Candidate
	var owners []*retentionCheck
	for _, c := range yielding {
		for _, candidate := range c.candidates() {
			candidates, owners = append(candidates, candidate), append(owners, c)
		}
	}
	// Without the store, the volume only takes what it needs to work, whatever the limit of the trash is.
	facts, settings := v.Refresh().Facts, v.Settings()
	facts.Written, settings.TrashPercent = 0, 100
	s := volume.Judge(facts, settings)
	floors := map[*retentionCheck]int64{}
	for _, i := range retention.Choose(candidates, retention.Need{Pressure: PressureOf(s), Bytes: s.Shortfall}) {
		floors[owners[i]] = candidates[i].End
	}
	for _, c := range yielding {
		if floors[c] > 0 {
			c.log.report(retentionTask, c.yield(floors[c]))
			r.keeper.GaveWay(EarlyRemoval{Topic: c.log.tp.Topic})
		}
	}
	if len(floors) > 0 {
		r.m.reclaimIfShort(ctx, v)
		v.NotePurge()
	}
}

// candidates returns the segments that the log can yield.
func (c *retentionCheck) candidates() (list []retention.Candidate) {
	like := retention.Candidate{Topic: c.log.tp.Topic}
	for _, h := range c.Holds {
		if h.Reason.GivesWay(retention.Short) {
			like.Reason = h.Reason
			like.Protected, like.SinceMs = like.Protected || h.Rank.Protected, max(like.SinceMs, h.Rank.SinceMs)
		}
	}
	c.log.report(retentionTask, c.judge(func(n retention.Log, v retention.Verdict) error {
		list = n.Candidates(v.Yield, like)
		return nil
	}))
	return list
}

// yield deletes the segments below an offset, as far as the verdict still allows.
func (c *retentionCheck) yield(floor int64) error {
	l := c.log
	return c.judge(func(n retention.Log, v retention.Verdict) error {
		floor = min(floor, v.Yield)
		if floor <= v.Floor {
			return nil
		}
		count := max(floorSegment(*l.segments.Load(), floor), 0)
		if floor == n.End && l.active().Size() > 0 {
			count = len(n.Segments)
		}
		l.m.log.Warn("deleting hidden or expired segments early, because a disk is nearly full",
			"partition", l.tp.String(), "segments", count, "offset", floor)
		l.retained.forUndo.Store(nil)
		return l.deleteOldest(count)
	})
}
