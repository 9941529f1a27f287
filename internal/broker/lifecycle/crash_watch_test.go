package lifecycle

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// watchedPair is broker 1, which watches, and broker 2, the controller. Their sessions never expire.
type watchedPair struct {
	t       *testing.T
	store   *memstore.Client // of broker 1
	itsOwn  *memstore.Client // of broker 2
	watched *Registration

	mu      sync.Mutex
	refuses bool
	open    []net.Conn
}

func withWatchedPair(t *testing.T, test func(*watchedPair)) {
	synctest.Test(t, func(t *testing.T) {
		engine := memstore.New()
		p := &watchedPair{t: t, store: engine.Client(), itsOwn: engine.Client()}
		p.must(coord.EnsurePersistentPaths(t.Context(), p.store))
		p.must(coord.CreateControllerEpoch(t.Context(), p.store))
		p.watched = p.register(2, p.itsOwn)
		_, err := coord.Elect(t.Context(), p.itsOwn, p.watched.Session(), coord.ControllerNode{BrokerID: 2}, 1, 0)
		p.must(err)
		p.run(CrashWatch{Registration: p.register(1, p.store), Dial: p.dial}.Run)
		test(p)
	})
}

func (p *watchedPair) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *watchedPair) register(id cluster.BrokerID, s coord.Store) *Registration {
	r, err := Register(p.t.Context(), RegistrationOptions{
		Config: &config.Broker{ID: id, InterBrokerListener: "PLAINTEXT", BrokerSessionTimeout: 24 * time.Hour}, Store: s, Log: slog.New(slog.DiscardHandler),
		Endpoints: []cluster.Endpoint{{Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Host: fmt.Sprint("broker", id), Port: 9092}},
		Recovery:  Recovery{CompareStore: func(context.Context) error { return nil }}, Renewed: func() {},
	})
	p.must(err)
	return r
}

func (p *watchedPair) run(part func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = part(ctx) })
	stop = func() { cancel(); running.Wait() }
	p.t.Cleanup(stop)
	pass(time.Minute)
	return stop
}

func (p *watchedPair) answer() (stop func()) {
	return p.run(CrashWatch{Registration: p.watched}.Answer)
}

// pass lets the test's clock advance.
func pass(d time.Duration) { <-time.After(d) }

func (p *watchedPair) dial(ctx context.Context, addr string) (*wire.ClientConn, error) {
	return wire.Dial(ctx, addr, wire.ClientConfig{Dial: func(context.Context, string) (net.Conn, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.refuses {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		here, there := net.Pipe()
		p.open = append(p.open, there)
		return here, nil
	}})
}

// closePort closes the connections to broker 2, and refuses or accepts the next ones for ten seconds at least.
func (p *watchedPair) closePort(refuses bool) {
	p.mu.Lock()
	for _, c := range p.open {
		_ = c.Close()
	}
	p.refuses, p.open = refuses, nil
	p.mu.Unlock()
	pass(10 * time.Second)
}

func (p *watchedPair) want(when string, exist bool, paths ...string) {
	p.t.Helper()
	for _, path := range paths {
		if _, err := p.store.Get(p.t.Context(), path); (err == nil) != exist {
			p.t.Errorf("%s: reading %s returns the error %v", when, path, err)
		}
	}
}

func TestACrashedBrokerLosesItsNodesWhileItsSessionLasts(t *testing.T) {
	withWatchedPair(t, func(p *watchedPair) {
		p.answer()()
		p.closePort(false)
		p.want("frozen behind a proxy that closes idle connections", true, coord.BrokerPath(2), coord.ControllerPath)
		p.store.SetHook(func(memstore.Call) memstore.Fault { return memstore.Fault{Err: coord.ErrUnavailable} })
		p.closePort(true)
		p.store.SetHook(nil)
		pass(10 * time.Second)
		p.want("crashed", false, coord.BrokerPath(2), coord.ControllerPath)
		p.want("crashed", true, coord.BrokerPath(1))
		if !p.watched.Alive() {
			p.t.Error("the session has ended")
		}
	})
}

// Kafka's brokers and earlier releases do not answer, and would not register again.
func TestABrokerThatIsNotWatchedIsNeverEvicted(t *testing.T) {
	withWatchedPair(t, func(p *watchedPair) {
		p.closePort(true)
		p.want("refusing", true, coord.BrokerPath(2), coord.ControllerPath)
	})
}

func TestABrokerThatWasNeverReachedIsNotSuspected(t *testing.T) {
	withWatchedPair(t, func(p *watchedPair) {
		p.closePort(true)
		p.answer()()
		pass(time.Hour)
		p.want("refusing from the start", true, coord.BrokerPath(2), coord.ControllerPath)
	})
}

func TestABrokerBehindAProxyThatComesAndGoesStaysRegistered(t *testing.T) {
	withWatchedPair(t, func(p *watchedPair) {
		p.answer()
		const outages = 5
		for range outages {
			p.closePort(true)
			pass(time.Hour)
			p.closePort(false)
		}
		p.want("after the outages", true, coord.BrokerPath(2), coord.ControllerPath)
		if node, err := p.store.Get(p.t.Context(), coord.WatchedBrokerPath(2)); err != nil || node.Stat.Version != 2*outages {
			p.t.Errorf("want one suspicion and one answer for each outage, the node is %+v, %v", node, err)
		}
	})
}

func TestABrokerThatAnswersTooLateReturnsAndIsLeftAloneForAWhile(t *testing.T) {
	withWatchedPair(t, func(p *watchedPair) {
		p.answer()
		slowly := func() {
			late := make(chan struct{})
			p.itsOwn.SetHook(func(memstore.Call) memstore.Fault { return memstore.Fault{Wait: late} })
			p.closePort(true)
			close(late)
			p.closePort(false)
		}
		slowly()
		if p.watched.Alive() {
			p.t.Fatal("the evicted broker keeps its session, so it does not register again")
		}
		_, err := p.watched.Renew(p.t.Context(), p.watched.Session().ID())
		p.must(err)
		pass(time.Minute)
		slowly()
		p.want("the second time", true, coord.BrokerPath(2))
		pass(unwatchedFor)
		p.want("much later", true, coord.WatchedBrokerPath(2))
	})
}
