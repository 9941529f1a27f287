// Package version determines the transaction.version (KIP-890) of a cluster that keeps its state in ZooKeeper. Kafka's
// brokers may join such a cluster at any time, and they do not support version 2 there. So the version is 2 only while
// all registered brokers run klamm.
//
// The version is not stored, because Kafka's brokers refuse to start if there are finalized features that they do not
// know. Each broker derives it from the registrations. Clients use the features of the broker with the highest features
// epoch, so the epoch must increase when one of Kafka's brokers joins. It is computed from the creation ids of the
// registrations, which increase in the whole cluster.
package version

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"klamm/internal/coord"
)

// quietTime is the time without any of Kafka's brokers before version 2 is offered. During a broker-by-broker migration
// to klamm, they may leave and return.
const quietTime = time.Minute

// State is the transaction.version and the features epoch that belongs to it. The epoch is -1 until the version is
// known.
type State struct {
	Level int16
	Epoch int64
	// Mixed is set while a broker without support for version 2 is registered. Otherwise brokers offer the requests of
	// version 2 at every level. Levels change at different times, for example when a broker restarts. A client that has
	// learned of version 2 must be able to use it with every broker. If one of them only accepted the older EndTxn, that
	// would not end the epoch, and the client's next transaction would join the last one.
	Mixed bool
}

// Finder determines the version from the registered brokers. It is safe for concurrent use.
type Finder struct {
	store   coord.Store
	log     *slog.Logger
	changed func(before, now State)

	mu    sync.Mutex
	state State
}

// New returns a finder. It reports version 0 until Run has found another one. Run calls changed if the level or Mixed
// changes.
func New(store coord.Store, changed func(before, now State), log *slog.Logger) *Finder {
	return &Finder{store: store, log: log, changed: changed, state: State{Epoch: -1}}
}

// Now returns the present state.
func (f *Finder) Now() State {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state
}

// Run follows the registrations until the context ends. It then returns nil.
func (f *Finder) Run(ctx context.Context) error {
	var quietSince time.Time // zero while one of Kafka's brokers is registered
	return coord.FollowBrokers(ctx, f.store, func(brokers coord.Registrations) (time.Duration, error) {
		seen, err := summarise(brokers)
		if err != nil {
			return 0, err
		}
		if seen.others != "" {
			quietSince = time.Time{}
		} else if quietSince.IsZero() {
			quietSince = time.Now()
		}
		return f.decide(seen, quietSince), nil
	}, func(err error) {
		f.log.Warn("cannot read which brokers support transaction.version 2, retrying", "err", err)
	})
}

// decide updates the version from the registrations. It returns the time after which to decide again without a change,
// or 0 if that is not necessary.
func (f *Finder) decide(seen registrations, quietSince time.Time) (wait time.Duration) {
	now := f.Now()
	next := State{Epoch: max(now.Epoch, 2*seen.newest), Mixed: seen.others != ""}
	switch {
	case seen.others != "":
		if now.Level != 0 { // after a move, the creation ids may be below those of the former store
			next.Epoch = max(next.Epoch, now.Epoch+1)
		}
	case time.Since(quietSince) < quietTime:
		next, wait = State{now.Level, now.Epoch, false}, quietTime-time.Since(quietSince) // keep the present version until then
	default:
		next.Level = 2
		next.Epoch = max(now.Epoch, 2*seen.newest+1)
		if now.Level != next.Level {
			next.Epoch = max(next.Epoch, now.Epoch+1)
		}
	}
	f.mu.Lock()
	f.state = next
	f.mu.Unlock()
	switch {
	case next.Level == now.Level && next.Mixed == now.Mixed:
		return wait
	case next.Level == now.Level:
	case next.Level == 0:
		f.log.Warn("transaction.version returns to 0: a broker without support for version 2 has registered", "broker", seen.others)
	default:
		f.log.Info("transaction.version is 2: all brokers support it")
	}
	f.changed(now, next)
	return wait
}

// registrations summarises the registered brokers.
type registrations struct {
	newest int64  // highest creation id
	others string // name of a broker that does not support version 2, or ""
}

func summarise(brokers coord.Registrations) (registrations, error) {
	var out registrations
	for id, b := range brokers {
		if !b.WasRead() {
			return out, fmt.Errorf("read %s: %w", b.Path, b.Err)
		}
		out.newest = max(out.newest, b.Stat.Czxid)
		if b.Malformed || b.Value.Klamm == nil {
			out.others = strconv.Itoa(int(id))
		}
	}
	return out, nil
}
