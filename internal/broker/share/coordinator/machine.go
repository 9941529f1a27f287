package coordinator

import (
	"context"
	"errors"
	"iter"
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/wait"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/shard"
	"klamm/internal/broker/share/state"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

const (
	// batchBytes is the size at which the open records are appended without waiting for more.
	batchBytes = 64 << 10
	// surplusMax is the number of needless records at which the log is cut before the next tick. It limits the time of
	// a load.
	surplusMax = 200_000
)

// machine keeps the state of one partition for one term of leadership. It implements shard.Machine with a state.Core.
// The shard's goroutine owns the fields.
type machine struct {
	*shard.Shard
	c       *Coordinator
	core    *state.Core
	serving bool
	held    []answer // wait for the open records
	damaged int      // records that the load has skipped

	abandoned atomic.Bool // the core may have records that the log lacks; set on any goroutine

	size, keys int // as last reported
}

type answer struct {
	result state.Result
	done   func(state.Result)
}

// Reset implements shard.Machine.
func (m *machine) Reset() { m.core, m.damaged = state.New(), 0 }

// Load implements shard.Machine.
func (m *machine) Load(b record.Batch, from int64) error {
	if b.IsControl() {
		return nil
	}
	return b.ForEach(0, func(r *record.Record) error {
		if r.Offset < from {
			return nil
		}
		if err := m.core.Load(state.Record{Key: r.Key, Value: r.Value, Horizon: horizonOf(r)}); err != nil {
			if m.damaged++; m.damaged == 1 {
				m.Log().Warn("skipping records that are no state of share groups; a group may get records again", "first_offset", r.Offset, "err", err)
			}
		}
		return nil
	})
}

// horizonHeader is the key of the header with a record's state.Horizon. Kafka and earlier releases ignore it.
const horizonHeader = "klamm"

func horizonOf(r *record.Record) state.Horizon {
	headers, _ := r.Headers() // the record is valid without them
	for _, h := range headers {
		if h.Key == horizonHeader {
			return state.DecodeHorizon(h.Value)
		}
	}
	return 0
}

// FinishLoad implements shard.Machine. The followers need not have all records yet, because each answer waits for them.
func (m *machine) FinishLoad(_ context.Context, run func(func()) error) error {
	return run(func() { m.serving = true })
}

func (m *machine) timeOfDay() int64 { return m.NowMs() + m.ShiftMs() }

func (m *machine) do(r state.Request, done func(state.Result)) {
	switch {
	case m.abandoned.Load():
		done(state.Refusal(cluster.NotCoordinator))
	case !m.serving:
		done(state.Refusal(cluster.CoordinatorLoadInProgress))
	case r.Op == state.Initialize && !m.core.Has(r.Key) && !m.c.o.State.Admits("", budget.Offsets, false):
		done(state.Refusal(cluster.PolicyViolation))
	default:
		if r.Op == state.Initialize && r.StartOffset != state.NoOffset { // it may come from an undo entry
			done = m.afterSync(done)
		}
		m.held = append(m.held, answer{m.core.Do(m.timeOfDay(), r), done})
		m.flushIfFull()
	}
}

// RunTimers implements shard.Machine. There are no timers, but the shard calls it after each round of requests, which
// so share one append.
func (m *machine) RunTimers() time.Duration {
	m.flush()
	if m.serving && m.core.Surplus() > surplusMax {
		m.cut()
	}
	m.report()
	return wait.Idle
}

func (m *machine) report() {
	size, keys := m.core.Size(), m.core.Len()
	if size != m.size || keys != m.keys {
		m.c.o.State.Change("", budget.Offsets, int64(size-m.size))
		m.c.keys.Add(int64(keys - m.keys))
		m.size, m.keys = size, keys
	}
}

func (m *machine) flushIfFull() (ok bool) {
	_, bytes := m.core.Open()
	return bytes < batchBytes || m.flush()
}

// flush appends the open records, and reports whether the log took them. It passes the held answers on when all records
// so far are replicated.
func (m *machine) flush() (ok bool) {
	records, _ := m.core.Open()
	held := m.held
	m.held = nil
	if len(records) == 0 {
		if len(held) > 0 {
			m.c.o.Replicas.AwaitCommit(m.TP(), func(outcome replica.CommitOutcome) { m.settle(held, outcome, cluster.None) })
		}
		return true
	}
	b, now := record.NewBuilder(record.BuilderOptions{}), m.timeOfDay()
	for _, r := range records {
		b.Append(now, r.Key, r.Value, record.Header{Key: horizonHeader, Value: r.Horizon.Encode()})
	}
	batch, err := b.Build()
	if err != nil {
		m.Log().Error("cannot build a batch of the state of share groups", "err", err)
		m.core.Refused()
		m.settle(held, replica.Refused, cluster.UnknownServerError)
		return false
	}
	n, began, refused := len(records), time.Now(), false
	m.c.o.Replicas.Commit(m.TP(), batch, func(outcome replica.CommitOutcome, code cluster.ErrorCode) {
		switch m.c.appends.Note(n, code); outcome {
		case replica.Refused:
			refused = true // before Commit returns
		case replica.Committed:
			m.c.writes.Add(1)
			m.c.writeNanos.Add(int64(time.Since(began)))
		case replica.LeadershipEnded:
		}
		m.settle(held, outcome, code)
	})
	if refused {
		m.core.Refused()
	} else {
		m.core.Appended()
	}
	return !refused && !m.abandoned.Load()
}

// settle passes answers on. It runs on any goroutine. code is the reason of a refusal.
func (m *machine) settle(held []answer, outcome replica.CommitOutcome, code cluster.ErrorCode) {
	if outcome == replica.LeadershipEnded {
		m.abandoned.Store(true)
		m.Abandon()
		code = cluster.NotCoordinator
	}
	for _, a := range held {
		if outcome != replica.Committed {
			a.result = state.Refusal(cluster.CoordinatorError(code))
		}
		a.done(a.result)
	}
}

// sync makes the log durable, and calls done on another goroutine.
func (m *machine) sync(done func(error)) {
	m.c.diskWaits.Go(func() { done(m.c.o.Replicas.Sync(m.c.running, m.TP())) })
}

// afterSync returns a function that passes a result on when the log is durable. It runs on any goroutine.
func (m *machine) afterSync(done func(state.Result)) func(state.Result) {
	return func(r state.Result) {
		synced := func(err error) {
			if err != nil {
				r = state.Refusal(cluster.CoordinatorNotAvailable)
			}
			done(r)
		}
		m.PostAwaited(func() { m.sync(synced) }, func() { done(state.Refusal(cluster.NotCoordinator)) })
	}
}

// Tick implements shard.Machine.
func (m *machine) Tick() {
	if m.serving && m.core.Surplus() > 0 {
		m.cut()
	}
}

// cut writes a snapshot of each key, and deletes the log before them once they are durable.
func (m *machine) cut() {
	log, _, code := m.c.o.Replicas.LeaderLog(m.TP())
	if code != cluster.None || !m.flush() {
		return
	}
	before := log.LogEndOffset()
	if !m.core.Checkpoint(m.timeOfDay(), m.flushIfFull) || !m.flush() {
		return
	}
	m.sync(func(err error) {
		if err != nil {
			return // the next cut deletes these records, too
		}
		// The event is dropped if the term has ended since: the snapshots may then have been truncated.
		m.Post(func() {
			m.c.diskWaits.Go(func() {
				part := []replica.DeleteRecordsPartition{{TP: m.TP(), Offset: before}}
				m.c.o.Replicas.DeleteRecords(0, true, part, func(results []replica.DeleteRecordsResult) {
					var err error
					if code := results[0].Err; code == cluster.PolicyViolation {
						err = errors.New("the topic's cleanup.policy must be delete")
						m.Log().Error("cannot remove outdated state of share groups: set the topic's cleanup.policy back to delete", "err", code)
					}
					m.c.o.Replicas.Failures().NoteFinal(pruneTask.Of(m.TP().Topic, ""), err, nil)
				})
			})
		})
	})
}

// Keys implements shard.Machine.
func (m *machine) Keys() iter.Seq[string] { return m.core.IDs() }

// Reelected implements shard.Machine.
func (m *machine) Reelected(cluster.LeaderEpoch) {}

// End implements shard.Machine.
func (m *machine) End() {
	for _, a := range m.held {
		a.done(state.Refusal(cluster.NotCoordinator))
	}
	m.held, m.core = nil, state.New()
	m.report()
}
