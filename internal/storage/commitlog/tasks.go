package commitlog

import (
	"path"
	"strings"

	"klamm/internal/base/background"
	"klamm/internal/storage/logfile"
)

// Compaction is the task of the cleaner.
var Compaction = background.Task{Name: "compaction", Effect: "Outdated records stay, so the log keeps growing."}

// The other background tasks for logs and log dirs.
var (
	largeBatchTask = background.Task{Name: "compaction of a large batch",
		Effect: "Its records stay, also those whose keys have a newer value or a tombstone."}
	creationTask = background.Task{Name: "creation of a log",
		Effect: "The replica accepts no records. Where file names ignore case, the directory may be another topic's."}
	compactionSpaceTask = background.Task{Name: "compaction on a full disk", Effect: Compaction.Effect}
	retentionTask       = background.Task{Name: "retention", Effect: "Old segments stay, so the disk may become full."}
	removalTask         = background.Task{Name: "removal of deleted files", Effect: "They still take disk space."}
	timedFlushTask      = background.Task{Name: "flush by time", Effect: lessDurable}
	flushTask           = background.Task{Name: "flush of a closed segment", Effect: lessDurable}
	indexTask           = background.Task{Name: "index rebuild", Effect: "Reads of the segment are slower."}
	epochsTask          = background.Task{Name: "leader epoch checkpoint", Effect: slowerStart}
	settleTask          = background.Task{Name: "snapshot of an idle log", Effect: slowerStart}
	recoveryTask        = background.Task{Name: "recovery point checkpoint", Effect: slowerStart}
	logStartTask        = background.Task{Name: "log start offset checkpoint", Effect: "Deleted records may return after a crash."}
	cleanedTask         = background.Task{Name: "cleaner checkpoint", Effect: "Logs are compacted again after the next start."}
)

const (
	slowerStart = "The next start may take longer."
	lessDurable = "A power cut can lose more records of this replica."
)

// Failures returns Options.Failures. The parts that work on the logs record their tasks there, too.
func (m *Manager) Failures() *background.Failures { return m.o.Failures }

// report records the result of a task that is repeated, and logs an error. It ignores deleted logs.
func (l *Log) report(task background.Task, err error) {
	if l.logFailure(task.Name+" failed, retrying", err) {
		l.m.o.Failures.NoteUntil(task.Of(l.tp.String(), l.tp.Topic), err, l.hasEnded)
	}
}

// reportFinal is like report for an attempt that is not repeated.
func (l *Log) reportFinal(task background.Task, err error) {
	if l.logFailure(task.Name+" failed", err) {
		l.m.o.Failures.NoteFinal(task.Of(l.tp.String(), l.tp.Topic), err, l.hasEnded)
	}
}

// logFailure logs an error, and reports whether the result can change Options.Failures.
func (l *Log) logFailure(message string, err error) bool {
	switch {
	case l.gone.Load():
		return false
	case err == nil:
		return l.m.o.Failures.Any()
	}
	l.m.log.Error(message, "partition", l.tp.String(), "dir", l.dir.path, "errno", errno(err), "err", err)
	return true
}

// hasEnded reports whether the log is deleted, or in a failed log dir, which has a finding of its own.
func (l *Log) hasEnded() bool { return l.gone.Load() || !l.dir.online() }

// reportDir is like Log.report for a log dir.
func (m *Manager) reportDir(d *logDir, task background.Task, err error) {
	if err != nil {
		m.log.Error(task.Name+" failed, retrying", "dir", d.path, "err", err)
	}
	m.o.Failures.NoteUntil(task.Of(d.path, ""), err, func() bool { return !d.online() })
}

func (m *Manager) reportRemoval(x *removal, err error) {
	if err == nil && x.tries == 0 {
		return
	}
	dir, _, _ := strings.Cut(removalName(x), "/")
	tp, _, _ := logfile.ParseDir(dir)
	m.o.Failures.NoteUntil(removalTask.Of(path.Join(x.dir.path, removalName(x)), tp.Topic), err, func() bool {
		m.removal.mu.Lock()
		defer m.removal.mu.Unlock()
		_, pending := m.removal.all[x]
		return !pending
	})
}
