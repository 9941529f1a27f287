package wiretest

import (
	"context"
	"slices"
	"time"

	"klamm/internal/base/wait"
)

// synInterval is the time after which a connect over a cut link tries again.
const synInterval = time.Second

// link is the way from one host to another.
type link struct{ from, to string }

// Cut stops the packets from one host to another until the returned function is called. As with TCP, those of open
// connections then arrive late, and none is lost.
func (n *Net) Cut(from, to string) (repair func()) {
	n.changeCuts(link{from, to}, 1)
	return func() { n.changeCuts(link{from, to}, -1) }
}

func (n *Net) changeCuts(l link, by int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.cuts[l] += by
	n.changeStreams(l, func(s *stream) { s.cut = s.lost || n.mu.cuts[l] > 0 })
}

// Lose stops the packets of a host's open connections for ever, as if it had got another address. Their other ends
// never learn of a Reset.
func (n *Net) Lose(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.mu.conns {
		if c.local.host == host || c.remote.host == host {
			c.in.change(func(s *stream) { s.cut, s.lost = true, true })
		}
	}
}

// Slow adds a time to the Delay of all later packets from one host to another.
func (n *Net) Slow(from, to string, by time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.slow[link{from, to}] = by
	n.changeStreams(link{from, to}, func(s *stream) { s.slow = by })
}

// changeStreams changes the streams of a link. It needs mu.
func (n *Net) changeStreams(l link, apply func(*stream)) {
	for _, c := range n.mu.conns {
		switch l { // the other end may be closed
		case link{c.remote.host, c.local.host}:
			c.in.change(apply)
		case link{c.local.host, c.remote.host}:
			c.out.change(apply)
		}
	}
}

// Reset closes the listeners and the connections of a host, as the end of its process does. Packets that wait at a cut
// link are lost.
func (n *Net) Reset(host string) {
	n.mu.Lock()
	conns := slices.Clone(n.mu.conns)
	var listeners []*listener
	for _, l := range n.mu.listeners {
		if l.addr.host == host {
			listeners = append(listeners, l)
		}
	}
	n.mu.Unlock()
	for _, l := range listeners {
		_ = l.Close()
	}
	for _, c := range conns {
		if c.local.host != host {
			continue
		}
		c.out.change(func(s *stream) {
			if s.cut {
				s.buf, s.packets = nil, nil
			}
		})
		_ = c.Close()
	}
}

// connect waits until two hosts reach each other. It returns both ends of a connection, and its listener. That is nil
// if the address has none.
func (n *Net) connect(ctx context.Context, fromHost string, to addr) (client, server *conn, l *listener, _ error) {
	if n.Delay != nil && !wait.Sleep(ctx, n.Delay()) {
		return nil, nil, nil, ctx.Err()
	}
	n.mu.Lock()
	for n.mu.cuts[link{fromHost, to.host}]+n.mu.cuts[link{to.host, fromHost}] > 0 {
		n.mu.Unlock()
		if !wait.Sleep(ctx, synInterval) {
			return nil, nil, nil, ctx.Err()
		}
		n.mu.Lock()
	}
	defer n.mu.Unlock()
	l = n.mu.listeners[to]
	if l != nil {
		client, server = n.pipe(addr{fromHost, n.freePort()}, to)
		n.mu.conns = append(n.mu.conns, client, server)
	}
	return client, server, l, nil
}

// packet is a part of a stream that is on its way.
type packet struct {
	bytes   int
	arrives time.Time
}

// arrived returns the number of bytes that can be read, and the time at which more will arrive, or zero.
func (s *stream) arrived() (bytes int, next time.Time) {
	if s.cut {
		return 0, time.Time{}
	}
	for len(s.packets) > 0 && expired(s.packets[0].arrives) {
		s.packets = s.packets[1:]
	}
	bytes = len(s.buf)
	for _, p := range slices.Backward(s.packets) {
		bytes, next = bytes-p.bytes, p.arrives
	}
	return bytes, next
}
