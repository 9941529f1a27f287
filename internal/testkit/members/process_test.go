package members

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/vfs"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/stores"
	"klamm/internal/testkit/simtime"
)

const sessionTimeout = 3 * time.Second

// process is one run of a broker. It uses its store in the order of package node.
type process struct {
	m      *machine
	config *config.Broker
	cancel context.CancelFunc
	ended  chan struct{}

	listeners []net.Listener
	isKilled  bool

	host       *stores.Host // nil unless it serves
	crashes    chan cluster.BrokerID
	registered time.Time // zero without a session
	wrote      time.Time // when its last acknowledged write began
	problem    error
}

func (p *process) run(ctx context.Context) {
	defer close(p.ended)
	simtime.Enter(p.m.String(), p)
	for {
		p.problem = errors.New("it is starting")
		err := p.serve(ctx)
		if ctx.Err() != nil {
			return
		}
		if !strings.Contains(err.Error(), "no space left") {
			p.m.w.fail("broker %v has ended by itself: %v", p.m, err)
		}
		wait.Sleep(ctx, time.Second)
	}
}

func (p *process) end() {
	p.cancel()
	select {
	case <-p.ended:
	case <-time.After(patience):
		p.m.w.fail("broker %v does not stop", p.m)
	}
	p.disconnect()
}

func (p *process) serve(ctx context.Context) error {
	m, log := p.m, slog.New(slog.NewTextHandler(p, nil))
	dir, err := vfs.OSDisks{}.OpenDir(m.logDir())
	m.w.must(err)
	defer dir.Close()
	volumes := volume.NewSet(disk{m: m}, func() volume.Settings { return volume.Settings{TrashPercent: 100} }, log)
	host, err := stores.Start(ctx, stores.Options{Dirs: []commitlog.DirSpec{{Path: m.logDir(), FS: logDir{dir, m}}},
		Owner: stores.Owner{Config: p.config, Log: log, Volumes: volumes, Former: m.hasRun}})
	if err != nil {
		return err
	}
	defer host.Agent.Close()
	var parts sync.WaitGroup
	defer parts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	host.Follow(m.id)
	p.host, p.crashes, m.hasRun = host, make(chan cluster.BrokerID, 1), true
	defer func() { p.host = nil }()
	parts.Go(func() {
		for ; ctx.Err() == nil; wait.Sleep(ctx, 200*time.Millisecond) {
			p.problem = p.register(ctx, host.Now().Store)
		}
	})
	parts.Go(func() { p.write(ctx, host.Now().Store) })
	parts.Go(func() { p.followCrashes(ctx, host.Now()) })
	return host.Watch(ctx)
}

// register keeps the broker's node for one session.
func (p *process) register(ctx context.Context, s coord.Store) error {
	if err := coord.EnsurePath(ctx, s, coord.BrokerIDsPath, nil); err != nil {
		return err
	}
	session, err := s.OpenSession(ctx, sessionTimeout)
	if err != nil {
		return err
	}
	defer func() {
		p.registered = time.Time{}
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		defer cancel()
		_ = session.Close(ctx) // or it expires
	}()
	if _, err := s.Multi(ctx, coord.CreateEphemeral(coord.BrokerPath(p.m.id), nil, session)); err != nil {
		return err
	}
	p.registered = time.Now()
	select {
	case <-session.Done():
	case <-ctx.Done():
	}
	return coord.ErrSessionExpired
}

func (p *process) hasSessionSince(t time.Time) bool {
	return !p.registered.IsZero() && !p.registered.After(t)
}

func (p *process) write(ctx context.Context, s coord.Store) {
	for w := p.m.w; wait.Sleep(ctx, rand.N(time.Second)); {
		w.writes++
		name, began := fmt.Sprintf("%d-by-%v", w.writes, p.m), time.Now()
		_, p.problem = s.Multi(ctx, coord.Create("/"+name, nil))
		if p.problem == nil && !p.isKilled {
			w.acknowledged, p.wrote = append(w.acknowledged, name), began
		}
	}
}

func (p *process) learnOfCrash(id cluster.BrokerID) {
	select {
	case p.crashes <- id:
	default:
	}
}

func (p *process) followCrashes(ctx context.Context, c *stores.Connection) {
	for {
		select {
		case id := <-p.crashes:
			c.Crashed(ctx, id)
		case <-ctx.Done():
			return
		}
	}
}

// Write takes a line of the broker's log.
func (p *process) Write(line []byte) (int, error) {
	if _, rest, _ := bytes.Cut(line, []byte(" level=")); !p.isKilled {
		fmt.Fprintf(p.m.w.log, "%s     [%v] %s", p.m.w.clock(), p.m, rest)
	}
	return len(line), nil
}

func (p *process) disconnect() {
	p.isKilled = true
	for _, l := range p.listeners {
		_ = l.Close()
	}
	p.m.w.net.Reset(p.m.host())
}

// Dial implements simtime.System.
func (p *process) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := p.m.w.net.DialFrom(ctx, p.m.host(), address)
	if err == nil && p.isKilled {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	return conn, err
}

// Listen implements simtime.System.
func (p *process) Listen(address string) (net.Listener, error) {
	if p.isKilled {
		return nil, net.ErrClosed
	}
	l, err := p.m.w.net.Listen(address)
	if err == nil {
		p.listeners = append(p.listeners, l)
	}
	return l, err
}

// Sync implements simtime.System.
func (p *process) Sync() {
	if p.host == nil || !p.m.isMember { // it starts, or a member joins
		p.m.w.takesStep(p.m)
	}
	time.Sleep(max(rand.N(2*time.Millisecond), time.Until(p.m.hangsUntil)))
}
