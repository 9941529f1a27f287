package zkstore

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// server is one server of the ensemble.
type server struct {
	name string // host:port in zookeeper.connect; its host must be in the server's certificate
	addr string // what is dialed
}

// String returns the name, and the address if the name stands for several.
func (s server) String() string {
	if s.addr == s.name {
		return s.name
	}
	return s.name + " (" + s.addr + ")"
}

// resolveTimeout limits the wait for the addresses of a name. After it the name itself is dialed.
const resolveTimeout = time.Second

// servers returns the servers for one round of attempts. One name may stand for the whole ensemble. Dialing it would
// always reach the first address that accepts, and a server outside the quorum accepts and then closes.
func (l *link) servers() []server {
	ctx, cancel := context.WithTimeout(l.ctx, resolveTimeout)
	defer cancel()
	found := make([][]server, len(l.hosts))
	var all sync.WaitGroup
	for i, name := range l.hosts {
		all.Go(func() { found[i] = l.serversOf(ctx, name) })
	}
	all.Wait()
	return slices.Concat(found...)
}

func (l *link) serversOf(ctx context.Context, name string) []server {
	host, port, _ := net.SplitHostPort(name) // ParseConnect has checked it
	ips, _ := l.o.Resolve(ctx, host)         // dialing the name reports the error
	// An address of each family is one server, and the dialer finds out which of them works.
	if len(ips) < 2 || len(ips) == 2 && ips[0].Unmap().Is4() != ips[1].Unmap().Is4() {
		return []server{{name, name}}
	}
	// The order stays the same, so a server that has just failed comes last. Each link begins at another one.
	slices.SortFunc(ips, netip.Addr.Compare)
	out := make([]server, len(ips))
	for i := range ips {
		out[i] = server{name, net.JoinHostPort(ips[(l.firstAddress+i)%len(ips)].Unmap().String(), port)}
	}
	return out
}
