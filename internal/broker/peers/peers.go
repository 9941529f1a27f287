// Package peers deals with the other brokers. A Client sends them klamm's own requests.
//
// The Service compares this broker's clock and defaults with theirs, because what one broker deletes is gone on all
// replicas. It feeds clock.Compared and config.Dynamic, from which all parts take their times. docs/internals/peers.md
// has the rules.
package peers

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

const (
	// askTimeout also limits the error of a reading.
	askTimeout = 5 * time.Second
	// readPause is the time between two attempts to read the peers.
	readPause = time.Second
)

// Options configure a Service. All fields are required.
type Options struct {
	Log      *slog.Logger
	Broker   cluster.BrokerID
	Store    coord.Store
	Config   *config.Dynamic
	Settings *settings.Follower
	Failures *background.Failures
	Clock    *clock.Compared
	Doubt    time.Duration // with which Clock was made
	// Dial connects to the inter-broker listener at an address.
	Dial func(ctx context.Context, addr string) (*wire.ClientConn, error)
}

// Service follows the peers of a broker. It is safe for concurrent use.
type Service struct {
	o       Options
	changed wait.Signal

	mu     sync.Mutex
	clocks clocks
}

// New returns a Service that begins with the result of Settings.ReadPeers.
func New(o Options, all map[cluster.BrokerID]coord.Peer) *Service {
	s := &Service{o: o, changed: wait.NewSignal(), clocks: clocks{began: clock.Millis(), doubt: o.Doubt}}
	s.clocks.setPeers(all)
	return s
}

var readTask = background.Task{Name: "comparison with the other brokers",
	Effect: "The broker keeps records by the last defaults that it knows of them."}

// Run follows the peers in the metadata store until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	w := s.o.Store.NewWatcher()
	defer w.Close()
	for _, path := range []string{coord.KlammBrokersPath, coord.BrokerIDsPath} {
		w.Add(path, coord.WatchChildren)
	}
	for watched := map[string]bool{}; ; {
		err := s.follow(ctx, w, watched)
		if ctx.Err() != nil {
			return nil
		}
		s.o.Failures.Note(readTask, err)
		if err != nil {
			wait.Sleep(ctx, readPause)
		} else if err := coord.AwaitChange(ctx, w, 0); err != nil {
			return err
		}
	}
}

// follow watches the node of each broker before it reads them, because a broker writes it after its registration.
func (s *Service) follow(ctx context.Context, w coord.Watcher, watched map[string]bool) error {
	names, err := coord.List(ctx, s.o.Store, coord.KlammBrokersPath)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !watched[name] {
			watched[name] = true
			w.Add(coord.KlammBrokersPath+"/"+name, coord.WatchNode)
		}
	}
	all, err := s.o.Settings.ReadPeers(ctx)
	if err == nil {
		s.change(func(c *clocks) { c.setPeers(all) })
	}
	return err
}

func (s *Service) change(edit func(*clocks)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	edit(&s.clocks)
	s.changed.Set()
}

// RunClocks asks the peers for their clocks until ctx ends. It needs neither the store nor a controller.
func (s *Service) RunClocks(ctx context.Context) error {
	var asking sync.WaitGroup
	defer asking.Wait()
	for ctx.Err() == nil {
		s.mu.Lock()
		now := s.o.Clock.Read()
		s.o.Clock.Compare(s.clocks.judge(now))
		due, next := s.clocks.takeDue(now)
		s.mu.Unlock()
		for id, p := range due {
			asking.Go(func() {
				reading, err := s.ask(ctx, id, p)
				if err != nil {
					s.o.Log.Debug("cannot read the clock of a broker, retrying", "broker", id, "err", err)
				}
				s.change(func(c *clocks) { c.answered(id, reading) })
			})
		}
		s.changed.Wait(ctx, next)
	}
	return nil
}

// ask dates the reading at the request, so that a slow response delays no deletion. It takes the address from the
// store, because this broker has no metadata before it registers.
func (s *Service) ask(ctx context.Context, id cluster.BrokerID, p coord.Peer) (*clock.Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	listener := s.o.Config.Broker().InterBrokerListener
	i := slices.IndexFunc(p.Endpoints, func(e cluster.Endpoint) bool { return e.Listener == listener })
	if i < 0 {
		return nil, fmt.Errorf("it has no listener %s", listener)
	}
	var connected int64
	client := Network{
		Address: func(cluster.BrokerID) (string, error) { return p.Endpoints[i].Addr(), nil },
		Dial: func(ctx context.Context, addr string) (*wire.ClientConn, error) {
			conn, err := s.o.Dial(ctx, addr)
			connected = clock.Millis()
			return conn, err
		},
	}.NewClient()
	defer client.Close()
	var c klammapi.Clock
	if err := client.Call(ctx, id, klammapi.ClockPath, nil, &c); err != nil {
		return nil, err
	}
	if c.Broker != int32(id) {
		return nil, fmt.Errorf("broker %d responds at its address", c.Broker)
	}
	return &clock.Reading{At: connected, Wall: c.WallMs, Jump: time.Duration(c.JumpMs) * time.Millisecond}, nil
}

// Ahead returns how far this broker's clock may be ahead of the others, or clock.Unknown.
func (s *Service) Ahead() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clocks.ahead(s.o.Clock.Read())
}
