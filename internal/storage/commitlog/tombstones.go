package commitlog

import "sync/atomic"

// tombstoneHistory is what a process knows about the tombstones and transaction markers that a log has removed.
type tombstoneHistory struct{ removedBelow, knownFrom atomic.Int64 }

// noteRemoval must precede the removal. Only the cleaner calls it.
func (h *tombstoneHistory) noteRemoval(below int64) {
	h.removedBelow.Store(max(h.removedBelow.Load(), below))
}

// noteUnknown must precede the append of batches that another log has compacted. The caller holds Log.mu.
func (h *tombstoneHistory) noteUnknown(below int64) {
	h.knownFrom.Store(max(h.knownFrom.Load(), below))
}

// RemovedTombstones returns an offset above all tombstones and transaction markers that compaction has removed since
// the log was opened. Below knownFrom, others may have gone before that, or in a log from which this one has copied.
func (l *Log) RemovedTombstones() (below, knownFrom int64) {
	return l.tombstones.removedBelow.Load(), l.tombstones.knownFrom.Load()
}
