package node

import (
	"log/slog"
	"testing"
	"time"

	"klamm/internal/base/budget"
)

type idleProducers struct{ bytes int64 }

func (p *idleProducers) Count() int { return 1 }

func (p *idleProducers) ProducerMemory() int64 { return p.bytes }

func (p *idleProducers) DropIdleProducers(bytes int64, _ time.Duration) int {
	p.bytes -= bytes
	return 1
}

func TestIdleProducersGiveWayBeforeTheLimitButNotAfterAStart(t *testing.T) {
	for _, c := range []struct {
		running     time.Duration
		bytes, want int64
	}{{time.Hour, 1400, 1400}, {time.Hour, 1550, 1400}, {time.Minute, 1550, 1550}} {
		k := keptProducers{logs: &idleProducers{c.bytes}, state: budget.NewState(1600), started: time.Now().Add(-c.running), log: slog.New(slog.DiscardHandler)}
		if k.check(); k.state.Used() != c.want {
			t.Errorf("%+v: %d bytes are left", c, k.state.Used())
		}
	}
}

type manyLogs struct{ idleProducers }

func (*manyLogs) Count() int { return 3 * logsPerCheck }

func TestManyLogsAreVisitedLessOftenUnlessTheLimitIsNear(t *testing.T) {
	logs := &manyLogs{idleProducers{900}}
	k := keptProducers{logs: logs, state: budget.NewState(1600)}
	for i, want := range []int64{0, 0, 0, 903, 904, 905} {
		k.check()
		if got := k.state.Used(); got != want {
			t.Errorf("check %d: %d bytes, want %d", i, got, want)
		}
		logs.bytes++
	}
}
