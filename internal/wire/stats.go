package wire

import (
	"sync/atomic"
)

// Stats holds the counters of a Server. All fields are safe for concurrent use.
type Stats struct {
	ConnectionsOpen      atomic.Int64 // open now
	ConnectionsAccepted  atomic.Int64 // total number of served connections
	ConnectionsRefused   atomic.Int64 // closed at once because of a limit
	ConnectionsThrottled atomic.Int64 // closed after a delay because their address has too many
	ConnectionsIdled     atomic.Int64 // closed by connections.max.idle.ms
	ConnectionsEvicted   atomic.Int64 // closed to make room for a broker's connection, or for one of another address
	ConnectionsDelayed   atomic.Int64 // started late because many connections of their address failed
	ConnectionsOverdue   atomic.Int64 // closed because the login, a request or a response took too long
	Authenticated        atomic.Int64 // successful authentications, including repeated ones
	AuthenticationFailed atomic.Int64 // connections closed because of a failed authentication
	InFlight             atomic.Int64 // requests without a response
	ProtocolErrors       atomic.Int64 // connections closed because of an invalid request
	HandlerPanics        atomic.Int64 // recovered panics
	BytesIn              atomic.Int64 // frame bytes read, lengths included
	BytesOut             atomic.Int64 // bytes written
	ThrottledTimeMs      atomic.Int64 // sum of the throttle times

	keys [KeyCount]KeyStats
}

// KeyStats counts the requests of one API key.
type KeyStats struct {
	Requests    atomic.Int64 // read and decoded
	Failed      atomic.Int64 // not decoded, or ended by closing the connection
	RequestSize atomic.Int64 // sum of frame bytes
	Answers     atomic.Int64 // passed to the connection, including acks=0
	TimeNanos   atomic.Int64 // sum over Answers, from the frame's arrival to Respond

	byPhase atomic.Pointer[RequestTimes] // nil before the first answer
}

// Key returns the counters of an API key from 0 to KeyOwn.
func (s *Stats) Key(key int16) *KeyStats { return &s.keys[key] }
