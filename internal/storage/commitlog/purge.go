package commitlog

import "klamm/internal/protocol/cluster"

// PurgedBelow returns the offset below which a purge concerns this log. It may be beyond the log's end.
func (l *Log) PurgedBelow(p cluster.Purge) int64 {
	if latest, _ := l.epochs.latest(); latest.Epoch <= p.Epoch {
		return p.Start
	}
	_, younger := l.epochs.endOffset(p.Epoch, l.LogEndOffset())
	return min(p.Start, younger)
}

// TakeStart gives a log that is about to lead the start that the store has.
//
// A log that ends among deleted records hides what it has, and continues at its end: an undo may still need these
// records, and must show no gap.
func (l *Log) TakeStart(stored cluster.StoredStart) (err error) {
	switch start := min(l.PurgedBelow(stored.Deleted), l.LogEndOffset()); {
	case start > l.LogStartOffset():
		l.m.log.Info("raising the start of a log that has missed a deletion of records", "partition", l.tp.String(), "offset", start)
		l.MaybeIncrementHighWatermark(start) // only committed records can be deleted
		err = l.MaybeIncrementLogStartOffset(start, "client record deletion")
	case stored.IsExact:
		err = l.Show(max(start, l.PurgedBelow(stored.Purged)))
	}
	if err != nil {
		return err
	}
	return l.startAfter(stored.Purged)
}

// startAfter raises the start of a log that has missed a purge. A log that ends among the purged records continues
// after them, so that no new record gets their offsets.
func (l *Log) startAfter(p cluster.Purge) error {
	start := l.PurgedBelow(p)
	if start <= l.LogStartOffset() {
		return nil
	}
	l.m.log.Info("raising the start of a log that has missed a purge", "partition", l.tp.String(), "offset", start)
	if start > l.LogEndOffset() {
		return l.TruncateFullyAndStartAt(start)
	}
	l.MaybeIncrementHighWatermark(start) // only committed records can be deleted
	return l.MaybeIncrementLogStartOffset(start, "purge")
}
