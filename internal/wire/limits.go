package wire

import (
	"sync"
	"time"
)

// Limits limits the resources of connections. Zero fields have the defaults in the comments, which are Kafka's if Kafka
// has one.
type Limits struct {
	RequestMaxBytes              int            // socket.request.max.bytes; 100 MiB
	ConnectionsMaxIdle           time.Duration  // connections.max.idle.ms; 10 minutes, negative for no limit
	MaxConnections               int            // max.connections; no limit
	ListenerMaxConnections       map[string]int // listener.name.<name>.max.connections, by listener
	MaxConnectionsPerIP          int            // max.connections.per.ip; no limit; negative: only addresses with an override may connect
	MaxConnectionsPerIPOverrides map[string]int // max.connections.per.ip.overrides, by address
	SendBufferBytes              int            // socket.send.buffer.bytes; 100 KiB, negative: the system's default
	ReceiveBufferBytes           int            // socket.receive.buffer.bytes; the system's default
	InFlightRequests             int            // number of unanswered requests of a connection at which reading pauses; 64
	InFlightBytes                int            // memory of these requests at which reading pauses; 16 MiB
	LoginTimeout                 time.Duration  // limit for TLS handshake and SASL together; 30 seconds, negative for no limit
	DrainTimeout                 time.Duration  // time that a stopping server waits for responses; 5 seconds
}

// unauthenticatedMaxBytes limits the frames of clients that must authenticate with SASL and have not done so yet.
const unauthenticatedMaxBytes = 64 << 10

func (l Limits) withDefaults() *Limits {
	orInt := func(v *int, def int) {
		if *v <= 0 {
			*v = def
		}
	}
	orInt(&l.RequestMaxBytes, 100<<20)
	orInt(&l.MaxConnections, 1<<31-1)
	if l.MaxConnectionsPerIP == 0 {
		l.MaxConnectionsPerIP = 1<<31 - 1
	}
	l.MaxConnectionsPerIP = max(0, l.MaxConnectionsPerIP)
	if l.SendBufferBytes == 0 {
		l.SendBufferBytes = 100 << 10
	}
	orInt(&l.InFlightRequests, 64)
	orInt(&l.InFlightBytes, 16<<20)
	if l.ConnectionsMaxIdle == 0 {
		l.ConnectionsMaxIdle = 10 * time.Minute
	}
	if l.LoginTimeout == 0 {
		l.LoginTimeout = 30 * time.Second
	}
	if l.DrainTimeout <= 0 {
		l.DrainTimeout = 5 * time.Second
	}
	return &l
}

// perIP returns the limit of an address.
func (l *Limits) perIP(host string) int {
	if n, ok := l.MaxConnectionsPerIPOverrides[host]; ok {
		return n
	}
	return l.MaxConnectionsPerIP
}

// quotas counts connections against the limits (Kafka: ConnectionQuotas in SocketServer.scala).
type quotas struct {
	mu struct {
		sync.Mutex
		total       int
		perListener map[*Listener]int
		perIP       map[string]int
		brokersIP   map[string]int // on protected listeners
		freed       chan struct{}  // closed when a connection ends
	}
}

func newQuotas() *quotas {
	q := &quotas{}
	q.mu.perListener = map[*Listener]int{}
	q.mu.perIP, q.mu.brokersIP = map[string]int{}, map[string]int{}
	q.mu.freed = make(chan struct{})
	return q
}

// brokersIPMax is the number of connections of one address to protected listeners for which max.connections has no
// effect. A broker has about ten. Without this limit, anyone who reaches such a listener could close the connections of
// all clients and use up the open files.
const brokersIPMax = 128

// admission is the decision about a new connection.
type admission uint8

const (
	admitted        admission = iota
	admittedByEvict           // above max.connections: another connection must be closed
	refused                   // its address has too many connections
	mustWait                  // max.connections is reached
	listenerFull              // the listener's own limit is reached
)

// admit counts a connection if there is room, or if it replaces another. If the result is mustWait or listenerFull,
// wait is closed when a retry may succeed.
func (q *quotas) admit(l *Listener, host string, protected, replaces bool, lim *Limits) (a admission, wait <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	full := q.mu.total >= lim.MaxConnections
	if most, ok := lim.ListenerMaxConnections[l.Name]; ok && q.mu.perListener[l] >= most {
		return listenerFull, q.mu.freed
	}
	if full && !protected && !replaces {
		return mustWait, q.mu.freed
	}
	if q.mu.perIP[host] >= lim.perIP(host) || full && protected && q.mu.brokersIP[host] >= brokersIPMax {
		return refused, nil
	}
	if protected {
		q.mu.brokersIP[host]++
	}
	q.mu.total++
	q.mu.perListener[l]++
	q.mu.perIP[host]++
	if full {
		return admittedByEvict, nil
	}
	return admitted, nil
}

// leave removes a connection from the counts.
func (q *quotas) leave(l *Listener, host string, protected bool) {
	q.mu.Lock()
	if protected {
		if q.mu.brokersIP[host]--; q.mu.brokersIP[host] == 0 {
			delete(q.mu.brokersIP, host)
		}
	}
	q.mu.total--
	q.mu.perListener[l]--
	if q.mu.perIP[host]--; q.mu.perIP[host] == 0 {
		delete(q.mu.perIP, host)
	}
	freed := q.mu.freed
	q.mu.freed = make(chan struct{})
	q.mu.Unlock()
	close(freed)
}
