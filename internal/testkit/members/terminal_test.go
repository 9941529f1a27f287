package members

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/stores"
)

// terminal is the simtime.System of the tools. It reaches all machines.
type terminal struct {
	w          *world
	takesSteps bool
}

func (t terminal) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := t.w.net.Dial(ctx, address)
	if err == nil && t.takesSteps {
		conn = steppingConn{conn, t.w}
	}
	return conn, err
}

func (terminal) Listen(string) (net.Listener, error) { return nil, errors.ErrUnsupported }
func (terminal) Sync()                               {}

type steppingConn struct {
	net.Conn
	w *world
}

func (c steppingConn) Write(b []byte) (int, error) {
	c.w.takesStep(nil)
	return c.Conn.Write(b)
}

// takesStep is called when a tool sends something, or a starting member syncs a file. An operation has many such steps
// within milliseconds, and a fault at a random time would hardly ever fall between two of them.
func (w *world) takesStep(m *machine) {
	select {
	case w.steps <- m:
	default:
	}
}

// awaitSteps returns the machine that has taken the last of n steps, if any.
func (w *world) awaitSteps(n int) (last *machine) {
	idle := time.After(8 * time.Second)
	for range n {
		select {
		case last = <-w.steps:
		case <-idle:
			return nil
		}
	}
	return last
}

var quiet = slog.New(slog.DiscardHandler)

// ask runs one command of `klamm cluster members`.
func (w *world) ask(request func(context.Context, *etcdmember.Membership) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	m, err := stores.OpenMembership(ctx, config.Etcd{Cluster: w.setting()}, quiet)
	if err != nil {
		return err
	}
	defer m.Close()
	return request(ctx, m)
}

func (w *world) list() (members []etcdmember.MemberInfo, err error) {
	err = w.ask(func(ctx context.Context, m *etcdmember.Membership) error {
		members, err = m.List(ctx)
		return err
	})
	return members, err
}

// command repeats a request until it succeeds, or until its error says that an earlier attempt has.
func (w *world) command(what, doneBefore string, request func(context.Context, *etcdmember.Membership) error) {
	hasFailed := false
	w.await(what+" succeeds", func() error {
		err := w.ask(request)
		w.note("%s: %v", what, err)
		switch {
		case err == nil || hasFailed && strings.Contains(err.Error(), doneBefore):
			return nil
		case w.isStrict:
			w.fail("%s fails in a sound cluster: %v", what, err)
		}
		hasFailed = true
		return err
	})
}
