package clients

import (
	"cmp"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/connlimit"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// A watch follows one connection. It implements wire.Observer.
type watch struct {
	g    *Registry
	conn *wire.Conn
	id   uint64 // from 1

	mu       sync.Mutex // guards the fields below
	clientID string     // of the last request
	row      *row       // nil until the first request after the login
	closed   bool
	ofBroker bool // it has sent a request of brokers
	// left is the group that a member has left on this connection, and reason its own reason.
	left, reason string
	memberOf     string // the group in which a member has got an assignment on this connection, and has not left since
}

// Observe returns the observer for a new connection.
func (g *Registry) Observe(conn *wire.Conn) wire.Observer {
	return &watch{g: g, conn: conn, id: g.watches.Add(1)}
}

// watchOf returns nil if the server has no Registry.
func watchOf(r *wire.Request) *watch {
	w, _ := r.Conn.Observer().(*watch)
	return w
}

// isLeftOut reports whether the connection is one of a broker, the console or klamm's tools. Those show their errors to
// a person, or in the log.
func (w *watch) isLeftOut() bool {
	software, _ := w.conn.ClientSoftware()
	return w.ofBroker || software == wire.OwnSoftware || w.conn.ClaimsBroker() && !w.conn.IsForwarded()
}

// with calls note with the locked row of a request's client, unless that is left out.
func (w *watch) with(r *wire.Request, note func(s *seen, now moment)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isLeftOut() {
		return
	}
	now := w.g.momentOf(r.Received)
	row := w.lockRow(r.ClientID, now)
	defer row.mu.Unlock()
	if int64(now) > row.lastSeen.Load() {
		row.lastSeen.Store(int64(now))
	}
	if isOfBroker(r) {
		w.ofBroker, row.ofBroker = true, true
	}
	note(&row.seen, now)
}

// isOfBroker reports whether only brokers send such a request. That shows Kafka's brokers, which have no proof.
func isOfBroker(r *wire.Request) bool {
	switch kmsg.Key(r.Key) {
	case kmsg.LeaderAndISR, kmsg.StopReplica, kmsg.UpdateMetadata, kmsg.ControlledShutdown, kmsg.AlterPartition,
		kmsg.AllocateProducerIDs, kmsg.WriteTxnMarkers:
		return true
	case kmsg.AddPartitionsToTxn:
		return r.Version >= 4
	}
	return r.OfFollower()
}

// lockRow returns the locked row for a client id. A request normally has the same one as the last, and then does not
// need the table.
func (w *watch) lockRow(clientID string, now moment) *row {
	if w.row != nil && clientID == w.clientID {
		w.row.mu.Lock()
		if !w.row.evicted {
			return w.row
		}
		w.row.mu.Unlock()
	}
	w.detach()
	row := lockedRow(w.g.admitted, KeyOf(w.conn, clientID), now)
	w.introduce(&row.seen, now)
	row.connected = max(row.connected, now)
	if !w.closed && !w.conn.IsForwarded() { // the client's own connection counts at the broker that forwards
		w.row, w.clientID = row, clientID
		row.connections++
	}
	return row
}

// KeyOf returns the application that uses a client id on a connection.
func KeyOf(conn *wire.Conn, clientID string) klammapi.ClientKey {
	return keyOf(conn.Principal(), conn.RemoteHost(), patternOf(clientID))
}

func keyOf(principal, host, id string) klammapi.ClientKey {
	key := klammapi.ClientKey{Principal: clip(principal, principalMax), ID: id}
	if key.Principal == cluster.AnonymousPrincipal {
		key.Address = connlimit.Network(host)
	}
	return key
}

// principalMax is above the length of the subjects of ordinary certificates.
const principalMax = 400

// lockedRow returns a row that is in its table.
func lockedRow(t *table, key klammapi.ClientKey, now moment) *row {
	for {
		row := t.get(key, now)
		row.mu.Lock()
		if !row.evicted {
			return row
		}
		row.mu.Unlock()
	}
}

// introduce notes where the connection comes from.
func (w *watch) introduce(s *seen, now moment) {
	s.hosts.add(w.conn.RemoteHost(), now, hostsMax, 0)
	if !w.conn.IsForwarded() {
		s.listeners.add(w.conn.Listener(), now, listenersMax, 0)
	}
	if name, version := w.conn.ClientSoftware(); name != "unknown" {
		software := cmp.Or(softwareNames[name], name)
		if version != "unknown" {
			software += " " + version
		}
		s.software.add(clip(software, softwareBytesMax), now, softwareMax, 0)
	}
}

// softwareNames has the usual names of clients that report another one.
var softwareNames = map[string]string{"apache-kafka-java": "Java", "kgo": "franz-go"}

// detach takes the connection out of its row.
func (w *watch) detach() {
	if w.row == nil {
		return
	}
	w.row.mu.Lock()
	defer w.row.mu.Unlock()
	if !w.row.evicted {
		w.row.connections--
	}
	w.row = nil
}

// Closed implements wire.Observer.
func (w *watch) Closed() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.detach()
}

// fail notes an occurrence for the client of a request.
func (w *watch) fail(r *wire.Request, o occurrence) {
	o.host = w.conn.RemoteHost()
	w.with(r, func(s *seen, now moment) { s.noteFailure(o, now) })
}

// refuse notes an occurrence at TLS or SASL. user is one that exists, or "".
func (w *watch) refuse(user string, o occurrence) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isLeftOut() {
		return
	}
	o.Resource, o.Subject, o.host = "listener", w.conn.Listener(), w.conn.RemoteHost()
	key := klammapi.ClientKey{Address: connlimit.Network(o.host), ID: patternOf(w.clientID)}
	if user != "" {
		key.Principal = clip("User:"+user, principalMax)
	}
	now := w.g.momentOf(time.Now())
	row := lockedRow(w.g.refused, key, now)
	defer row.mu.Unlock()
	row.lastSeen.Store(int64(now))
	w.introduce(&row.seen, now)
	row.addSymptom(o, now)
}

// noteClientID remembers the client id of a request before the login, for the case that this fails.
func (w *watch) noteClientID(r *wire.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.row == nil {
		w.clientID = clip(r.ClientID, clientIDMax)
	}
}
