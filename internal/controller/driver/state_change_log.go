package driver

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// stateChangesMax limits the waiting records. A controller with 100,000 partitions writes about 200,000 at a failover.
const stateChangesMax = 500_000

// stateChangeLog logs transitions of partitions and replicas on a goroutine of its own, so that no decision waits for
// the log. Transitions are debug records, failed ones warnings, with the time of the transition. If too many wait, it
// drops the newest and logs their number. It is safe for concurrent use.
type stateChangeLog struct {
	to  *slog.Logger
	max int
	mu  struct {
		sync.Mutex
		waiting []stateChanges
		records int // in waiting
		missed  int // dropped since the last record with their number
	}
	wake wait.Signal // set while there may be records to write
}

// stateChanges are the transitions of one effect.
type stateChanges struct {
	at      time.Time
	epoch   cluster.ControllerEpoch
	records []controller.Transition
}

func newStateChangeLog(to *slog.Logger) *stateChangeLog {
	return &stateChangeLog{to: to, max: stateChangesMax, wake: wait.NewSignal()}
}

// add queues the records that the log's present level lets through. They are written even if the level changes in the
// meantime. It does not block.
func (l *stateChangeLog) add(epoch cluster.ControllerEpoch, records []controller.Transition) {
	if !l.to.Enabled(context.Background(), slog.LevelDebug) {
		records = failedOnes(records)
	}
	if len(records) == 0 || !l.to.Enabled(context.Background(), slog.LevelWarn) {
		return
	}
	l.mu.Lock()
	fits := min(len(records), l.max-l.mu.records)
	l.mu.missed += len(records) - fits
	records = records[:fits]
	l.mu.records += len(records)
	l.mu.waiting = append(l.mu.waiting, stateChanges{time.Now(), epoch, records})
	l.mu.Unlock()
	l.wake.Set()
}

func failedOnes(records []controller.Transition) []controller.Transition {
	var out []controller.Transition
	for i := range records {
		if records[i].HasFailed() {
			out = append(out, records[i])
		}
	}
	return out
}

// run writes records until ctx ends, and then the remaining ones.
func (l *stateChangeLog) run(ctx context.Context) {
	for {
		select {
		case <-l.wake:
			l.write()
		case <-ctx.Done():
			l.write()
			return
		}
	}
}

func (l *stateChangeLog) write() {
	l.mu.Lock()
	waiting, missed := l.mu.waiting, l.mu.missed
	l.mu.waiting, l.mu.missed = nil, 0
	l.mu.Unlock()
	for _, c := range waiting {
		for i := range c.records {
			l.writeOne(&c, &c.records[i])
		}
		l.mu.Lock()
		l.mu.records -= len(c.records)
		l.mu.Unlock()
	}
	if missed > 0 {
		l.to.Warn("dropped records of the state-change log, because writing it is too slow", "records", missed)
	}
}

func (l *stateChangeLog) writeOne(c *stateChanges, t *controller.Transition) {
	level := slog.LevelDebug
	if t.HasFailed() {
		level = slog.LevelWarn
	}
	r := slog.NewRecord(c.at, level, "state change", 0)
	r.AddAttrs(slog.String("topic", t.Topic), slog.Int("partition", int(t.Partition)))
	if t.Replica != cluster.NoBroker {
		r.AddAttrs(slog.Int("replica", int(t.Replica)))
	}
	r.AddAttrs(slog.String("from", t.From), slog.String("to", t.To), slog.Int("controller_epoch", int(c.epoch)))
	if t.Strategy != 0 {
		r.AddAttrs(slog.String("strategy", t.Strategy.String()))
	}
	if t.State != nil {
		r.AddAttrs(slog.Int("leader", int(t.State.Leader)), slog.Int("leader_epoch", int(t.State.LeaderEpoch)),
			slog.Any("isr", t.State.ISR), slog.Int("partition_epoch", int(t.State.PartitionEpoch)))
	}
	if t.Err != "" {
		r.AddAttrs(slog.String("err", t.Err))
	}
	_ = l.to.Handler().Handle(context.Background(), r) // ignore the error, as slog.Logger does
}
