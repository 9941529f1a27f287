package node

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate/mover"
	"klamm/internal/coord/relay"
	"klamm/internal/klammapi"
	"klamm/internal/recovery/rollback"
	"klamm/internal/stores"
)

// witness is a StoreWitness that follows moves. It compares numbers of several calls, so its store is pinned.
type witness struct {
	*rollback.StoreWitness
	stores *stores.Host
	store  *relay.View
	mu     sync.Mutex // held during a comparison
}

func (b *member) newWitness() *witness {
	w := &witness{stores: b.stores, store: b.stores.Agent.Store().Pin()}
	self := b.self()
	self.Store = w.store
	w.StoreWitness = rollback.NewStoreWitness(self, b.coordination().Name, b.files())
	w.CameFrom = b.stores.Agent.CameFrom
	return w
}

// Compare is StoreWitness.Compare for the store that is in use.
func (w *witness) Compare(ctx context.Context) error { return w.followed(ctx, w.StoreWitness.Compare) }

func (w *witness) followed(ctx context.Context, do func(context.Context) error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.store.IsBehind() {
		w.Moved(w.stores.Now().Name)
		if err := w.store.Follow(ctx); err != nil {
			return err
		}
	}
	return do(ctx)
}

// controllerStore returns the store of the controller, and the function that gives it a new session. The controller
// compares change ids, so it must not reach another store before its term has ended with its session.
func (b *member) controllerStore() (coord.Store, func(context.Context, int64) (coord.Session, error)) {
	store := b.stores.Agent.Store().Pin()
	return store, func(ctx context.Context, previous int64) (coord.Session, error) {
		s, err := b.registration.Renew(ctx, previous)
		if err != nil {
			return nil, err
		}
		return s, store.Follow(ctx)
	}
}

// moving is a broker that takes part in moves. It is the mover.Broker.
type moving struct{ *member }

// joinMoves lets the broker take part in moves. Its controller must run, because that takes over the new session.
func (b *member) joinMoves(context.Context) error { return b.stores.Agent.Attach(moving{b}) }

// Check implements mover.Broker. A move applies all settings again, which would end the doubt about them.
func (b moving) Check() error {
	if _, earlier := b.settings.Held(); len(earlier) > 0 {
		return fmt.Errorf("it keeps all records of topic %s until its retention is set again; see klamm doctor", earlier[0])
	}
	return nil
}

// Session implements mover.Broker.
func (b moving) Session() coord.Session { return b.registration.Session() }

// Register implements mover.Broker.
func (b moving) Register(ctx context.Context, target *mover.Connection, s coord.Store) (r mover.Registration, err error) {
	r.Session, r.Epoch, err = b.registration.RegisterIn(ctx, s, stores.Of(target).Config)
	return r, err
}

// Adopt implements mover.Broker.
func (b moving) Adopt(r *mover.Registration) {
	if r != nil {
		b.registration.Adopt(r.Session, r.Epoch)
	}
	b.stores.Follow(b.cfg.ID)
}

// Switched implements mover.Broker.
func (b moving) Switched(ctx context.Context) {
	b.keepKRaftOut()
	if err := b.storeWitness.followed(ctx, b.storeWitness.Continue); err != nil && ctx.Err() == nil {
		b.log.Warn("cannot record the position in the new metadata store; retrying at the next registration", "err", err)
	}
}

// mustStartAgain reports whether a start has only failed because the cluster was moving to another store.
func (b *broker) mustStartAgain(err error) bool {
	return err != nil && b.state != nil && b.state.stores != nil && (b.state.stores.Agent.HasFailed() || errors.Is(err, relay.ErrWaits))
}

// moves answers the requests about moves. It is the admin.Moves.
type moves struct {
	*mover.Agent
	broker *state
}

// Plan implements admin.Moves.
func (m moves) Plan(ctx context.Context, req klammapi.EngineMove) (klammapi.EnginePlan, error) {
	move, err := m.Agent.Plan(ctx, req)
	if err != nil {
		return klammapi.EnginePlan{}, err
	}
	plan := klammapi.EnginePlan{From: move.From.String(), To: move.To.String(), Notes: m.broker.stores.Differences(move.To)}
	if move.To.IsZooKeeper() {
		plan.Notes = append(plan.Notes, m.broker.version.DescribeWayBack())
	}
	return plan, nil
}

// Status implements admin.Moves.
func (m moves) Status(ctx context.Context) klammapi.Engine {
	e := m.Agent.Status(ctx)
	e.SharesWithKafka = m.broker.cfg.ZooKeeper.Connect != ""
	return e
}

func (b *state) storeName() string { return b.coordination().Name }

func (b *state) voters(ctx context.Context) klammapi.Voters {
	if ask := b.coordination().Voters; ask != nil {
		return ask(ctx)
	}
	return klammapi.Voters{}
}
