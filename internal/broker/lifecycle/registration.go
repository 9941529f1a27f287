package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// RegistrationOptions configures a Registration. All fields but StoreConfig are required.
type RegistrationOptions struct {
	Config *config.Broker
	// StoreConfig returns the configuration for the store that is in use, which differs from Config after a move.
	StoreConfig func() *config.Broker
	Store       coord.Store
	Log         *slog.Logger
	Endpoints   []cluster.Endpoint // advertised
	Web         string             // address for other brokers; "" for none
	Files       Files
	Recovery    Recovery
	// Renewed is called after each registration but the first.
	Renewed func()
}

// Registration keeps the broker registered: one session with one node under /brokers/ids. It is safe for concurrent
// use.
type Registration struct {
	o    RegistrationOptions
	node coord.BrokerNode

	mu struct {
		sync.Mutex
		session coord.Session
		epoch   cluster.BrokerEpoch
	}
}

// Register registers the broker. It fails if another live broker has the same id or address.
func Register(ctx context.Context, o RegistrationOptions) (*Registration, error) {
	r := &Registration{o: o, node: coord.BrokerNode{
		Endpoints: o.Endpoints, Rack: o.Config.BrokerRack, JMXPort: -1, TimestampMs: time.Now().UnixMilli(),
		Version: o.Config.InterBrokerProtocol.RegistrationLayout(),
		Klamm:   &coord.KlammRegistration{Version: coord.KlammVersion, Web: o.Web, Registry: o.Config.SchemaRegistryListen != ""},
	}}
	r.endFormerSessions(ctx)
	// After a crash the former registration may still exist although its session is unknown here. It ends with that
	// session, so waiting is better than refusing to start.
	_, err := r.open(ctx, coord.RegisterOptions{Wait: 2 * r.storeConfig().CoordinationSession()})
	var conflict *coord.BrokerConflictError
	if errors.As(err, &conflict) {
		return nil, fmt.Errorf("refusing to start: %w", err)
	}
	return r, err
}

// Members of an etcd cluster end a session up to half a second late. If the broker that died was their leader, they
// elect another one within a second, and each session gets its full time again.
const (
	etcdLateness   = time.Second
	lateSessionMin = 3 * time.Second // shorter sessions are not shortened further: they would expire too easily
)

// sessionTTL returns the timeout to ask for, so that the cluster notices a dead broker within
// broker.session.timeout.ms in most cases, and a second later at worst.
func sessionTTL(c *config.Broker) time.Duration {
	ttl := c.CoordinationSession()
	if len(c.Etcd.Cluster) > 0 && ttl >= lateSessionMin {
		ttl -= etcdLateness
	}
	return ttl
}

func (r *Registration) open(ctx context.Context, o coord.RegisterOptions) (coord.Session, error) {
	id := r.o.Config.ID
	s, err := r.o.Store.OpenSession(ctx, sessionTTL(r.storeConfig()))
	if err != nil {
		return nil, fmt.Errorf("open a session with the metadata store: %w", err)
	}
	r.remember(s)
	err = coord.Retry(ctx, func() error { return coord.EnsurePath(ctx, r.o.Store, coord.KlammBrokerPath(id), nil) })
	if err != nil {
		return nil, errors.Join(err, s.Close(context.WithoutCancel(ctx)))
	}
	epoch, err := coord.RegisterBroker(ctx, r.o.Store, s, id, r.node, o)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("register broker %d: %w", id, err), s.Close(context.WithoutCancel(ctx)))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.session, r.mu.epoch = s, epoch
	return s, nil
}

func (r *Registration) remember(s coord.Session) {
	if err := r.o.Files.rememberSession(formerSession{s.ID(), coord.SessionKey(s)}); err != nil {
		r.o.Log.Warn("cannot write the session to the log dirs: a restart after a crash will wait until the session has expired", "err", err)
	}
}

// Renew registers again after the session expired. The new registration has a new broker epoch.
func (r *Registration) Renew(ctx context.Context, previous int64) (coord.Session, error) {
	if s := r.Session(); coord.IsAlive(s) && s.ID() != previous {
		return s, nil // see Adopt
	}
	// The engine may keep the former session for a while, and with it both the registration and /controller.
	if ender, ok := r.o.Store.(coord.SessionEnder); ok {
		var key []byte
		if s := r.Session(); s != nil && s.ID() == previous {
			key = coord.SessionKey(s)
		}
		if err := ender.EndSession(ctx, previous, key); err != nil {
			return nil, fmt.Errorf("end the former session: %w", err)
		}
	}
	if err := r.o.Recovery.CompareStore(ctx); err != nil {
		return nil, err
	}
	s, err := r.open(ctx, coord.RegisterOptions{PreviousSession: previous})
	if err == nil {
		r.o.Renewed()
	}
	return s, err
}

// leaveTimeout bounds Leave. Without a majority of the engine's members it can't succeed.
const leaveTimeout = time.Second

// Leave removes the registration, so that the cluster does not have to wait until the session expires.
func (r *Registration) Leave(ctx context.Context) error {
	s := r.Session()
	if s == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	err := s.Close(ctx)
	switch {
	case err == nil || errors.Is(err, coord.ErrSessionExpired):
		return nil
	case errors.Is(err, coord.ErrUnavailable), errors.Is(err, coord.ErrUnknownOutcome), errors.Is(err, context.DeadlineExceeded):
		r.o.Log.Warn("cannot remove the broker's registration; it ends when the session expires", "broker", r.o.Config.ID, "err", err)
		return nil
	}
	return fmt.Errorf("remove the registration of broker %d: %w", r.o.Config.ID, err)
}

// Session returns the session of the present registration; nil before the first.
func (r *Registration) Session() coord.Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.session
}

// Epoch returns the broker epoch of the present registration.
func (r *Registration) Epoch() cluster.BrokerEpoch {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.session == nil {
		return cluster.NoBrokerEpoch
	}
	return r.mu.epoch
}

// Alive reports whether the session has not ended, as far as this broker knows.
func (r *Registration) Alive() bool { return coord.IsAlive(r.Session()) }

// whileAlive returns a context that also ends with a session.
func whileAlive(ctx context.Context, s coord.Session) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-s.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
