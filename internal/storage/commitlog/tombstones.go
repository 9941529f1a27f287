package commitlog

import "sync/atomic"

// tombstoneHistory is what a process knows about the tombstones and transaction markers that a log has removed.
type tombstoneHistory struct{ removedBelow, knownFrom atomic.Int64 }

// noteRemoval must precede the removal. Only the cleaner calls it.
func (h *tombstoneHistory) noteRemoval(below int64) {
	h.removedBelow.Store(max(h.removedBelow.Load(), below))
}

// RemovedTombstones returns an offset above all tombstones and transaction markers that compaction has removed since
// the log was opened. Before that, it may have removed others below knownFrom.
func (l *Log) RemovedTombstones() (below, knownFrom int64) {
	return l.tombstones.removedBelow.Load(), l.tombstones.knownFrom.Load()
}
