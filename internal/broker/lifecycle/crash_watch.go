package lifecycle

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

const (
	// answerTime is the time that a suspected broker has for its answer, a read and a write in the store.
	answerTime = 200 * time.Millisecond
	// unwatchedFor is how long a broker that was evicted while it ran only depends on its session. Whatever made it
	// look dead may happen again.
	unwatchedFor = 10 * time.Minute
	// redialFirst and redialMax limit the pause between connections to a peer that fail or do not last.
	redialFirst = 10 * time.Millisecond
	redialMax   = time.Second
	// storePause is the pause before an operation of the store is repeated.
	storePause = 100 * time.Millisecond
)

// CrashWatch evicts brokers whose process has ended, so that the cluster need not wait for their sessions. It keeps an
// idle connection to each peer. When a process ends, its system closes that connection and refuses the next one. A
// frozen broker or a cut link has neither effect. A proxy or a firewall can have both, so the peer can object by way of
// the store (see coord.Suspect).
type CrashWatch struct {
	Registration *Registration
	// Dial connects to the inter-broker listener at an address.
	Dial func(ctx context.Context, addr string) (*wire.ClientConn, error)
	// Crashed is called before a peer is suspected, because it may have run the leader of the store. It may be nil.
	Crashed func(context.Context, cluster.BrokerID)
}

// Run watches the peers until ctx ends.
func (c CrashWatch) Run(ctx context.Context) error {
	o := c.Registration.o
	var all sync.WaitGroup
	defer all.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w := o.Store.NewWatcher()
	defer w.Close()
	w.Add(coord.WatchedPath, coord.WatchChildren)
	following := map[coord.Watched]context.CancelFunc{}
	for ctx.Err() == nil {
		peers, err := coord.ReadWatched(ctx, o.Store)
		if err != nil {
			wait.Sleep(ctx, redialMax) // other parts report a store that fails
			continue
		}
		for peer, stop := range following {
			if _, stays := peers[peer]; !stays {
				stop()
				delete(following, peer)
			}
		}
		for peer, node := range peers {
			e, ok := node.Broker(peer.Broker, cluster.NoBrokerEpoch).Endpoint(o.Config.InterBrokerListener)
			if ok && peer.Broker != o.Config.ID && following[peer] == nil {
				ctx, stop := context.WithCancel(ctx)
				following[peer] = stop
				all.Go(func() { c.follow(ctx, peer, e.Addr()) })
			}
		}
		if err := coord.AwaitChange(ctx, w, 0); err != nil {
			return err
		}
	}
	return nil
}

// follow watches one peer until ctx ends. Each suspicion needs a connection that has worked since the last one. So an
// address that always refuses this broker has no effect.
func (c CrashWatch) follow(ctx context.Context, peer coord.Watched, addr string) {
	reached := false
	for pause := time.Duration(0); wait.Sleep(ctx, pause); {
		pause = min(max(2*pause, redialFirst), redialMax)
		conn, err := c.Dial(ctx, addr)
		switch {
		case err == nil:
			reached = true
			if holdOpen(ctx, conn) >= redialMax {
				pause = 0
			}
		case reached && errors.Is(err, syscall.ECONNREFUSED):
			reached = false
			c.suspect(ctx, peer, addr)
		}
	}
}

// holdOpen waits until a connection or ctx ends, and returns how long that took.
func holdOpen(ctx context.Context, conn *wire.ClientConn) time.Duration {
	began := time.Now()
	select {
	case <-conn.Done():
	case <-ctx.Done():
	}
	_ = conn.Close() // nothing was sent
	return time.Since(began)
}

// suspect evicts a peer unless it answers. It keeps trying while the store fails: the peer's session does not expire
// meanwhile.
func (c CrashWatch) suspect(ctx context.Context, peer coord.Watched, addr string) {
	o := c.Registration.o
	if c.Crashed != nil {
		c.Crashed(ctx, peer.Broker)
	}
	for pause := storePause; ; pause = min(2*pause, redialMax) {
		suspicion, err := coord.Suspect(ctx, o.Store, peer)
		if err == nil {
			if !wait.Sleep(ctx, answerTime) {
				return
			}
			// The eviction itself ends ctx.
			evicting, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
			err = coord.Evict(evicting, o.Store, suspicion)
			cancel()
		}
		switch {
		case err == nil:
			o.Log.Warn("removed the registration of a broker whose process has ended: "+
				"its connection closed and its port refuses connections", "broker", peer.Broker, "address", addr)
		case errors.Is(err, coord.ErrAnswered):
			o.Log.Info("a broker refuses connections although it runs: it is stopping, or a proxy or firewall refuses them", "broker", peer.Broker, "address", addr)
		case errors.Is(err, coord.ErrNoPermission):
			o.Log.Warn("cannot remove the registration of a broker that seems to have crashed; it ends with its session", "broker", peer.Broker, "err", err)
		case !errors.Is(err, coord.ErrNoNode) && wait.Sleep(ctx, pause):
			continue
		}
		return
	}
}

// Answer lets the peers watch this broker, and answers their suspicions until ctx ends. If they have evicted the broker
// all the same, it ends the session, so that the broker registers again.
func (c CrashWatch) Answer(ctx context.Context) error {
	o := c.Registration.o
	w := o.Store.NewWatcher()
	defer w.Close()
	w.Add(coord.WatchedBrokerPath(o.Config.ID), coord.WatchNode)
	for pause := storePause; ctx.Err() == nil; {
		session := c.Registration.Session()
		err := coord.ErrSessionExpired
		if coord.IsAlive(session) {
			err = coord.AnswerSuspicion(ctx, o.Store, session, o.Config.ID)
		}
		switch {
		case err == nil:
			pause = storePause
			if err := awaitChangeIn(ctx, session, w); err != nil {
				return err
			}
		case errors.Is(err, coord.ErrEvicted) && coord.IsAlive(session):
			o.Log.Warn("the registration of this broker was removed while it ran, so it registers again. Other brokers "+
				"remove it if its port refuses their connections and it does not answer quickly through the metadata store: "+
				"check proxies and firewalls, and the load", "unwatched_for", unwatchedFor)
			_ = session.Close(ctx) // it ends for this broker even after an error, and Renew ends it again
			wait.Sleep(ctx, unwatchedFor)
		case errors.Is(err, coord.ErrSessionExpired):
			wait.Sleep(ctx, storePause)
		default:
			wait.Sleep(ctx, pause)
			pause = min(2*pause, 10*redialMax)
		}
	}
	return nil
}

// awaitChangeIn waits for an event of a watcher, or for the end of a session.
func awaitChangeIn(ctx context.Context, session coord.Session, w coord.Watcher) error {
	ctx, cancel := whileAlive(ctx, session)
	defer cancel()
	return coord.AwaitChange(ctx, w, 0)
}
