package replica

import "klamm/internal/base/background"

// The background tasks of this package.
var (
	replicationTask = background.Task{Name: "replication", Effect: "This replica stays out of the ISR."}
	logDirMoveTask  = background.Task{Name: "move to another log dir", Effect: "The replica takes space in both log dirs."}
	watermarksTask  = background.Task{Name: "high watermark checkpoint",
		Effect: "After a restart, consumers may have to wait for records that were committed."}
)

// Failures returns the failing background tasks of the broker. It may be nil.
func (m *Manager) Failures() *background.Failures { return m.failures }

// report records whether the fetcher could apply a response to the partition's log.
func (f *fetcher) report(part *followed, err error) {
	if err == nil && !f.m.Failures().Any() {
		return
	}
	f.m.Failures().NoteUntil(replicationTask.Of(part.tp.String(), part.tp.Topic), err, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.mu.parts[part.tp] != part
	})
}

// report records a failed step of a move.
func (w *logDirMoves) report(x *logDirMove, err error) {
	w.m.Failures().NoteUntil(logDirMoveTask.Of(x.p.tp.String(), x.p.tp.Topic), err, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return x.gone
	})
}
