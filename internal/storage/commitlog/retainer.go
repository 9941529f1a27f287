package commitlog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/storage/retention"
)

// Retainer removes records from the logs of a broker, as far as retention.Judge allows. It collects the holds, also for
// the cleaner. Its sources must be set before Manager.Run. Safe for concurrent use.
type Retainer struct {
	m       *Manager
	keeper  Keeper // nil until SetKeeper
	sources []HoldSource
	// compactionSources are not asked by the retention check.
	compactionSources []HoldSource
	erasures          wait.Signal // a log has a new Erasure
}

// Retainer returns the part of the manager that removes records.
func (m *Manager) Retainer() *Retainer { return &m.retainer }

// HoldSource finds the holds of some logs. If it cannot find out, that is a hold, too.
type HoldSource func(ctx context.Context, logs []*Log) func(*Log) []retention.Hold

// Keeper knows the changes that can still be undone.
type Keeper interface {
	// Terms reads the changes, for a check of some logs. The result is valid with an error, too.
	Terms(ctx context.Context, logs []*Log) (func(*Log) Terms, error)
	// Hide stores the present starts of logs, and then calls Expired.Hide.
	Hide(ctx context.Context, logs []Expired) error
	// GaveWay reports what a short volume has taken without the Keeper.
	GaveWay(EarlyRemoval)
}

// Terms are what a Keeper knows about a log.
type Terms struct {
	Leads  bool // this broker leads the partition
	Erases bool // see retention.Log
	Holds  []retention.Hold
}

// EarlyRemoval says that a short volume has taken records of a topic that an undo may have needed.
type EarlyRemoval struct {
	Topic     string
	Compacted bool // otherwise the floors of its logs have risen
}

// SetKeeper gives the Retainer its Keeper, which needs the open logs and so cannot be among the Options. Until then
// nobody knows what an undo needs, so no check acts: nothing is hidden, given up or compacted, even on a full disk.
func (r *Retainer) SetKeeper(k Keeper) { r.keeper = k }

// AddHolds adds a source that is asked before each retention check and each compaction.
func (r *Retainer) AddHolds(s HoldSource) { r.sources = append(r.sources, s) }

// AddCompactionHolds adds a source whose holds only concern compaction.
func (r *Retainer) AddCompactionHolds(s HoldSource) {
	r.compactionSources = append(r.compactionSources, s)
}

// begin returns a check with its holds for each log. They are also valid if the Keeper has returned the error.
func (r *Retainer) begin(ctx context.Context, logs []*Log, more ...HoldSource) (checks []*retentionCheck, err error) {
	for _, l := range logs {
		checks = append(checks, newRetentionCheck(l))
	}
	if r.keeper == nil {
		return checks, nil
	}
	termsOf, err := r.keeper.Terms(ctx, logs)
	for _, c := range checks {
		c.Terms, c.hasTerms = termsOf(c.log), true
	}
	for _, source := range slices.Concat(r.sources, more) {
		holdsOf := source(ctx, logs)
		for _, c := range checks {
			c.Holds = append(c.Holds, holdsOf(c.log)...)
		}
	}
	ageMs := r.m.AgeMillis()
	for _, c := range checks {
		if c.nowMs > ageMs {
			c.Holds = append(c.Holds, retention.Hold{Reason: retention.Clock, AheadMs: c.nowMs - ageMs})
		}
	}
	return checks, err
}

// serve checks all logs at the retention interval.
func (r *Retainer) serve(ctx context.Context) {
	o := &r.m.o
	for delay := max(o.InitialTaskDelay, time.Millisecond); wait.Sleep(ctx, delay); delay = o.RetentionInterval {
		_ = r.Check(ctx, r.m.liveLogs()) // it has noted the failure
	}
}

var undoTask = background.Task{Name: "check of the undo entries",
	Effect: "Retention and compaction wait for it, except on a full disk."}

// Check runs a retention check of logs. It returns an error if the Keeper has failed.
func (r *Retainer) Check(ctx context.Context, logs []*Log) error {
	_, err := r.check(ctx, logs)
	return err
}

// check also returns the checks of the logs that could yield more.
func (r *Retainer) check(ctx context.Context, logs []*Log) (yielding []*retentionCheck, _ error) {
	checks, failure := r.begin(ctx, logs)
	var expired []Expired
	for _, c := range checks {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		l := c.log
		v, err := c.run()
		l.report(retentionTask, err)
		if v.Segments > 0 {
			r.m.log.Info("deleted old segments", "partition", l.tp.String(), "segments", v.Segments, "offset", l.Floor())
		}
		if c.Leads && v.Start > l.LogStartOffset() {
			expired = append(expired, Expired{l, v.Start, c})
		}
		if v.Yield > v.Floor {
			yielding = append(yielding, c)
		}
	}
	if len(expired) > 0 {
		failure = cmp.Or(r.keeper.Hide(ctx, expired), failure)
	}
	if ctx.Err() == nil {
		r.m.Failures().Note(undoTask, failure)
	}
	return yielding, cmp.Or(failure, ctx.Err())
}

// Expired is a leader's log with visible records that only a former retention keeps.
type Expired struct {
	Log   *Log
	upTo  int64
	check *retentionCheck
}

// Hide raises the start above these records, unless the change was undone in the meantime.
func (e Expired) Hide() {
	e.Log.report(retentionTask, e.check.judge(func(_ retention.Log, v retention.Verdict) error {
		e.Log.raiseStart(min(v.Start, e.upTo), "retention")
		return nil
	}))
}

// Free is Check after a purge. The files are removed without file.delete.delay.ms.
func (r *Retainer) Free(ctx context.Context, logs []*Log) error {
	defer r.hurry(logs)
	return r.Check(ctx, logs)
}

// hurry ends the delay of the logs' deleted segments.
func (r *Retainer) hurry(logs []*Log) {
	freed := make(map[*Log]bool, len(logs))
	for _, l := range logs {
		freed[l] = true
	}
	r.m.removal.mu.Lock()
	defer r.m.removal.mu.Unlock()
	for x := range r.m.removal.all {
		if x.name == "" && freed[x.log] && x.tries == 0 {
			x.purged = true
			r.m.removal.hurryLocked(x)
		}
	}
}

// IsFreeing reports whether files that Free has given up are still on a disk.
func (r *Retainer) IsFreeing() bool {
	r.m.removal.mu.Lock()
	defer r.m.removal.mu.Unlock()
	for x := range r.m.removal.all {
		if x.purged {
			return true
		}
	}
	return false
}

// Explain says why each of the logs still has its records.
func (r *Retainer) Explain(ctx context.Context, logs []*Log) ([]retention.Explanation, error) {
	checks, _ := r.begin(ctx, logs, r.compactionSources...) // a hold names the failure
	out := make([]retention.Explanation, len(logs))
	for i, c := range checks {
		out[i].Oldest = retention.Empty
		err := c.judge(func(n retention.Log, _ retention.Verdict) error {
			out[i] = retention.Explain(n, c.holds())
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Measure brings the KeptForUndo of logs up to date. It hides and removes nothing.
func (r *Retainer) Measure(ctx context.Context, logs []*Log) error {
	checks, err := r.begin(ctx, logs)
	if err != nil {
		return err
	}
	for _, c := range checks {
		err := c.judge(func(n retention.Log, v retention.Verdict) error {
			n.Segments = n.Segments[v.Segments:]
			c.log.retained.forUndo.Store(keptForUndoOf(n, v))
			return nil
		})
		if err != nil {
			c.log.report(retentionTask, err)
		}
	}
	return nil
}

// KeptForUndo returns what a log only has for an undo, as of its last check or measurement.
func (r *Retainer) KeptForUndo(l *Log) KeptForUndo {
	return *cmp.Or(l.retained.forUndo.Load(), &KeptForUndo{})
}

// HeldTombstones returns the number of tombstones and transaction markers that the last compaction of a log has kept
// beyond delete.retention.ms.
func (r *Retainer) HeldTombstones(l *Log) int64 { return l.retained.tombstones.Load() }
