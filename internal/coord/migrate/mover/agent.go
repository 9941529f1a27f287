// Package mover moves a running cluster from one metadata store to another. Each broker has an Agent, which finds
// the store at the start, watches its record, and carries out the steps that package move decides. The agent of the
// controller also makes the copy. docs/internals/moves.md explains the whole.
//
// Goroutines: Run owns the agent's state. During a move it starts one that opens the target and one that leads the
// move, and waits for both before it closes the target.
package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/coord/relay"
	"klamm/internal/protocol/cluster"
)

// Connection is an open store.
type Connection struct {
	Store coord.Store
	Place move.Place
	// Close ends the connection, and stops the store or its member if that runs in this process.
	Close func() error
	// Details belongs to the Host.
	Details any
}

// Host is the process of a broker.
type Host interface {
	// ID returns the id of the broker, which may be unknown until it has a store.
	ID() cluster.BrokerID
	// Check returns the reason why this broker cannot open a place as the target of a move.
	Check(move.Place) error
	// Open connects to a store, and waits until it answers. If the broker runs the store or a member of it, Open starts
	// that. With isTarget it may create the store.
	Open(ctx context.Context, p move.Place, isTarget bool) (*Connection, error)
	// Save writes the note durably.
	Save(move.Note) error
	// SetAside empties the directory of the broker's etcd, and keeps a copy.
	SetAside() error
}

// Broker is a broker that has registered and has all its parts.
type Broker interface {
	// Check returns the reason why it cannot take part in a move now.
	Check() error
	// Session returns the session of its present registration.
	Session() coord.Session
	// Register registers it in the target of a move, through s, beside its present registration.
	Register(ctx context.Context, target *Connection, s coord.Store) (Registration, error)
	// Adopt is called before the first call reaches a new store. It makes r the present registration. If r is nil, the
	// broker registers as after the expiry of its session.
	Adopt(r *Registration)
	// Switched is called after that, when the new store is in use.
	Switched(ctx context.Context)
}

// Registration is the registration of a broker in the target of a move.
type Registration struct {
	Session coord.Session
	Epoch   cluster.BrokerEpoch
}

// Options configures an Agent. All fields but Note are required.
type Options struct {
	Host       Host
	Configured move.Place // the store in the broker's configuration
	Note       move.Note  // from the log dirs
	Log        *slog.Logger
}

// ErrMoved is the error of all calls to the store if the cluster has moved before Attach. The start must begin again.
var ErrMoved = errors.New("the cluster has moved to another metadata store during the start")

const (
	// lookPause is the pause between two looks at a move, and frozenPause that of the mover during the freeze.
	lookPause   = 50 * time.Millisecond
	frozenPause = 2 * time.Millisecond
	// retryPause follows an error.
	retryPause = 500 * time.Millisecond
	// callTimeout limits a look at a store, or a small write, so that a store that is down does not hide the other.
	callTimeout = 2 * time.Second
	// openTimeout limits the wait for the target.
	openTimeout = 20 * time.Second
	// leaveTimeout limits the wait for the end of the session in a store that was left. It expires otherwise.
	leaveTimeout = 200 * time.Millisecond
	// memberLingers keeps the majority of an etcd that was left, so that the other brokers can read the decision there.
	// Otherwise they would only look at the target after callTimeout.
	memberLingers = time.Second
	// emptyTimeout limits the removal of a copy that is not needed.
	emptyTimeout = time.Minute
)

// Agent keeps a broker at the store that counts. Its exported methods are safe for concurrent use.
type Agent struct {
	o       Options
	relay   *relay.Relay
	present atomic.Pointer[Connection]
	here    atomic.Pointer[move.Place]  // of the present store, with its present members
	known   atomic.Pointer[move.Record] // the last record of the present store
	since   atomic.Pointer[time.Time]   // when the broker first saw that record's state
	wake    wait.Signal

	noting sync.Mutex // guards note
	note   move.Note

	mu struct {
		sync.Mutex
		broker Broker // nil until Attach
		failed bool   // with ErrMoved
	}

	// These belong to Run.
	generation int
	held       bool
	joined     *attempt // nil unless the broker takes part in a move
}

// attempt is the part of this broker in one move.
type attempt struct {
	move.Move
	report       move.Report
	target       *Connection
	registration *Registration

	ctx     context.Context // of the goroutines; nil before the first
	cancel  context.CancelFunc
	running sync.WaitGroup
	opened  chan opening
	leading atomic.Bool
}

type opening struct {
	target *Connection
	err    error
}

// Store returns the store for all parts of the broker.
func (a *Agent) Store() *relay.Relay { return a.relay }

// Present returns the store that is in use.
func (a *Agent) Present() *Connection { return a.present.Load() }

func (a *Agent) place() move.Place { return *a.here.Load() }

// CameFrom reports whether the cluster's state has moved here from the store with this coord.StoreID.
func (a *Agent) CameFrom(store uint64) bool { return a.known.Load().CameFrom(store) }

// Attach lets the broker take part in moves. It returns ErrMoved if that is too late.
func (a *Agent) Attach(b Broker) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.failed {
		return ErrMoved
	}
	a.mu.broker = b
	return nil
}

// AwaitDecision waits while the store is frozen. A start calls it beside Run, which takes the move back if its mover
// has failed. The freeze may be allowed to last longer than the calls of a start wait.
func (a *Agent) AwaitDecision(ctx context.Context) {
	for a.known.Load().State == move.Leaving && !a.HasFailed() && wait.Sleep(ctx, lookPause) {
	}
}

// HasFailed reports whether the store's calls return ErrMoved.
func (a *Agent) HasFailed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.failed
}

func (a *Agent) broker() Broker {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.broker
}

// session returns the session of the broker's registration, or nil if it has none.
func (a *Agent) session() coord.Session {
	if b := a.broker(); b != nil && coord.IsAlive(b.Session()) {
		return b.Session()
	}
	return nil
}

func (a *Agent) runsMember(p move.Place) bool {
	return p != nil && (p.IsSingle() || slices.Contains(p.Members(), int32(a.o.Host.ID())))
}

// Close closes the present store. Run must have returned.
func (a *Agent) Close() error { return errors.Join(a.relay.Close(), a.Present().Close()) }

// Run follows the record until ctx ends. Without a move it only waits for a watch.
func (a *Agent) Run(ctx context.Context) error {
	w := a.relay.NewWatcher()
	w.Add(coord.EnginePath, coord.WatchNode)
	var watching sync.WaitGroup
	watching.Go(func() {
		for _, err := w.Next(ctx); err == nil; _, err = w.Next(ctx) {
			a.wake.Set()
		}
	})
	defer watching.Wait()
	defer w.Close()
	defer a.closeTarget()
	for ctx.Err() == nil && !a.HasFailed() {
		view, target := a.look(ctx)
		step, reason := move.Next(view)
		switch err := a.take(ctx, step, reason, view, target); {
		case err != nil:
			a.o.Log.Debug("a step of the migration to another metadata store has failed, retrying", "err", err)
			a.wake.Wait(ctx, lookPause)
		case step == move.Wait && view.Source == nil && a.joined == nil:
			a.wake.Wait(ctx, retryPause)
		case step == move.Wait:
			a.wake.Wait(ctx, lookPause)
		case step == move.Rest:
			a.wake.Wait(ctx, time.Hour)
		}
	}
	<-ctx.Done()
	return nil
}

// look collects the facts for a decision.
func (a *Agent) look(ctx context.Context) (v move.View, target record) {
	v = move.View{Generation: a.generation, Held: a.held}
	reading, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if r, err := readRecord(reading, a.Present().Store); err == nil {
		a.lookAtSource(reading, &v, r.Record)
	}
	j := a.joined
	if j == nil {
		return v, target
	}
	j.takeResults()
	v.Own, v.Opening, v.Leading = j.report, j.opened != nil, j.leading.Load()
	if j.target != nil && (v.Source == nil || j.report.Phase == move.Opened) {
		reading, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		var err error
		if target, err = readRecord(reading, j.target.Store); err == nil {
			v.Target = &target.Record
		}
	}
	return v, target
}

func (a *Agent) lookAtSource(ctx context.Context, v *move.View, r move.Record) {
	v.Source = &r
	if r.Generation == a.generation {
		a.see(r)
	}
	if !r.IsUndecided() {
		return
	}
	v.SinceMs = time.Since(*a.since.Load()).Milliseconds()
	if session := a.session(); session != nil {
		if roster, err := readRoster(ctx, a.Present().Store, r.Move.ID); err == nil {
			v.Self, v.Roster, v.IsController = int32(a.o.Host.ID()), &roster.Roster, roster.controller == session.ID()
			v.InSource = roster.Broker(v.Self).Running
		}
	}
}

// see remembers the record of the present store.
func (a *Agent) see(r move.Record) {
	if before := a.known.Load(); before == nil || r.Move != nil && !before.Is(r.State, r.Move.ID) {
		a.since.Store(new(time.Now()))
	}
	a.known.Store(&r)
}

// takeResults updates the report by what has happened in the background.
func (j *attempt) takeResults() {
	select {
	case o := <-j.opened:
		if j.target = o.target; o.err != nil {
			j.report.Problem = fmt.Sprintf("it cannot open %s: %v", j.To, o.err)
		} else {
			j.report.Phase = move.Opened
		}
	default:
	}
	if j.report.Phase == move.Registered && !coord.IsAlive(j.registration.Session) {
		j.registration, j.report.Phase, j.report.Epoch = nil, move.Opened, 0
	}
}

func (a *Agent) take(ctx context.Context, step move.Step, reason string, v move.View, target record) error {
	short, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	switch j := a.joined; step {
	case move.Rest, move.Wait:
	case move.Switch:
		if err := a.switchStore(ctx, v); err != nil && ctx.Err() == nil {
			a.o.Log.Error("cannot follow the cluster to its new metadata store, retrying", "err", err)
			wait.Sleep(ctx, 10*retryPause)
		}
	case move.Abandon:
		a.abandon(ctx)
	case move.Hold:
		a.relay.Hold()
		if a.held = true; j != nil && j.ID == v.Source.Move.ID && j.report.Phase == move.Registered {
			j.report.Phase = move.Holding
		}
	case move.Release:
		a.held = false
		a.relay.Release()
	case move.TakeBack:
		return a.takeBack(short, a.Present().Store, v.Source.Move.ID, reason)
	case move.Join:
		a.join(*v.Source.Move)
	case move.Tell:
		return tell(short, a.Present().Store, a.broker().Session(), a.o.Host.ID(), j.report)
	case move.Open:
		a.open(ctx, j)
	case move.Register:
		return a.register(ctx, j, target)
	case move.Lead:
		l := &leader{agent: a, id: j.ID, source: a.Present().Store, target: j.target.Store}
		j.leading.Store(true)
		j.running.Go(func() {
			defer j.leading.Store(false)
			l.run(j.ctx)
		})
	}
	return nil
}

func (a *Agent) takeBack(ctx context.Context, source coord.Store, id, reason string) error {
	did, err := takeBack(ctx, source, id, reason, move.Figures{})
	if did {
		a.o.Log.Warn("took the migration to another metadata store back; the present store stays in use", "reason", reason)
	}
	return err
}

// join notes a move before the broker opens its target. From then on a start also asks the target.
func (a *Agent) join(m move.Move) {
	j := &attempt{Move: m, report: move.Report{Move: m.ID, Phase: move.Announced}}
	a.joined = j
	a.noting.Lock()
	defer a.noting.Unlock()
	err := cmp.Or(a.o.Host.Check(m.To), a.broker().Check())
	if err == nil {
		n := a.note.At(a.place(), a.o.Configured)
		n.Joined = &m
		err = a.saveLocked(n)
	}
	if err != nil {
		j.report.Problem = err.Error()
	}
}

// open connects to the target in the background. A member of etcd waits for the others.
func (a *Agent) open(ctx context.Context, j *attempt) {
	j.ctx, j.cancel = context.WithCancel(ctx)
	j.opened = make(chan opening, 1)
	j.running.Go(func() {
		ctx, cancel := context.WithTimeout(j.ctx, openTimeout)
		defer cancel()
		c, err := a.o.Host.Open(ctx, j.To, true)
		j.opened <- opening{c, err}
		a.wake.Set()
	})
}

// register registers the broker in a target that is being filled. The guard keeps it from doing so after the seal.
func (a *Agent) register(ctx context.Context, j *attempt, target record) error {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	r, err := a.broker().Register(ctx, j.target, guarded{j.target.Store, coord.Guard{Path: coord.EnginePath, Version: target.version}})
	if err != nil {
		wait.Sleep(ctx, retryPause) // the registration of an earlier process has to expire
		return err
	}
	j.registration, j.report.Phase, j.report.Epoch = &r, move.Registered, int64(r.Epoch)
	return nil
}

// stop ends the goroutines of an attempt.
func (j *attempt) stop() {
	if j.cancel != nil {
		j.cancel()
		j.running.Wait()
		j.takeResults()
	}
}

// closeTarget ends the broker's part in a move. The note and the data of its member stay.
func (a *Agent) closeTarget() {
	j := a.joined
	if j == nil {
		return
	}
	j.stop()
	if j.registration != nil {
		endSession(j.registration.Session, callTimeout)
	}
	if j.target != nil {
		a.close(j.target)
	}
	a.joined = nil
}

// endSession returns when a session has ended for this process.
func endSession(s coord.Session, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_ = s.Close(ctx) // otherwise it expires
	<-s.Done()
}

// abandon cleans up after a move that was taken back. The broker with the lowest id removes the copy.
func (a *Agent) abandon(ctx context.Context) {
	j := a.joined
	if j.stop(); j.target != nil && !j.To.InBrokers() {
		ctx, cancel := context.WithTimeout(ctx, emptyTimeout)
		defer cancel()
		running, err := coord.BrokerIDs(ctx, a.Present().Store)
		if err == nil && len(running) > 0 && slices.Min(running) == a.o.Host.ID() {
			err = empty(ctx, j.target.Store, j.ID)
		}
		if err != nil {
			a.o.Log.Warn("cannot remove the copy of a migration that was taken back; it is not used, and the next migration there replaces it", "store", j.To.String(), "err", err)
		}
	}
	a.closeTarget()
	a.settle(nil)
}

// switchStore makes the broker use the store that counts now.
func (a *Agent) switchStore(ctx context.Context, v move.View) error {
	b := a.attachedOrFail()
	if b == nil {
		return nil
	}
	a.relay.Hold()
	a.held = true
	old, left, j := a.Present(), a.place(), a.joined
	first, decided := old, ""
	if j != nil {
		j.stop()
	}
	if j != nil && j.target != nil && (v.Target != nil && v.Target.WasEntered(j.ID) || v.Source.Is(move.Gone, j.ID)) {
		first, decided = j.target, j.ID
	} else {
		a.closeTarget()
	}
	c, r, err := a.locate(ctx, first, decided)
	if err != nil {
		return err
	}
	var registration *Registration
	if c == first && first != old {
		if j.target = nil; r.Generation == a.generation+1 && j.report.Phase == move.Holding {
			registration, j.registration = j.registration, nil
		}
	}
	a.closeTarget()
	// The former session ends before the first call reaches the new store, where its registration is missing.
	former := b.Session()
	a.use(c, r)
	b.Adopt(registration)
	endSession(former, leaveTimeout)
	a.held = false
	a.relay.Switch(c.Store, fence(r.Generation))
	a.o.Log.Info("the cluster has moved to another metadata store", "from", left.String(), "to", c.Place.String(), "generation", r.Generation)
	if registration != nil {
		b.Switched(ctx)
	}
	if len(left.Members()) > 1 {
		wait.Sleep(ctx, memberLingers)
	}
	if c != old {
		a.close(old)
	}
	a.settle(left)
	return nil
}

// attachedOrFail returns the broker. If there is none yet, it makes the start fail.
func (a *Agent) attachedOrFail() Broker {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.broker == nil {
		a.mu.failed = true
		a.relay.Fail(ErrMoved)
	}
	return a.mu.broker
}
