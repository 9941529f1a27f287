package node

import (
	"log/slog"
	"time"

	"klamm/internal/base/budget"
)

// retryWindow is the time after its last batch in which a producer may still repeat it. Clients give up after two to
// five minutes by default.
const retryWindow = 15 * time.Minute

// producerLogs has the producers of a broker; commitlog.Manager implements it.
type producerLogs interface {
	ProducerMemory() int64
	DropIdleProducers(bytes int64, idle time.Duration) int
}

// keptProducers reports the size of the producers in the logs, and drops idle ones before the state reaches its limit.
type keptProducers struct {
	logs    producerLogs
	state   *budget.State
	started time.Time
	log     *slog.Logger
}

func (k *keptProducers) check() {
	k.state.Set(budget.Producers, k.logs.ProducerMemory())
	used, most := k.state.Used(), k.state.Max()
	// Producers may have retried for as long as the broker was down.
	if used < most-most/16 || time.Since(k.started) < retryWindow {
		return
	}
	if n := k.logs.DropIdleProducers(used-(most-most/8), retryWindow); n > 0 {
		k.state.Set(budget.Producers, k.logs.ProducerMemory())
		k.log.Info("dropped the state of the producers that were idle for the longest time", "producers", n, "setting", "klamm.state.memory.max")
	}
}
