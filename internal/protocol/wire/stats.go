package wire

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Stats holds the counters of a Server. All fields are safe for concurrent use.
type Stats struct {
	ConnectionsOpen      atomic.Int64 // open now
	ConnectionsAccepted  atomic.Int64 // total number of served connections
	ConnectionsRefused   atomic.Int64 // closed at once because of a limit
	ConnectionsThrottled atomic.Int64 // closed after a delay because their address has too many
	ConnectionsIdled     atomic.Int64 // closed by connections.max.idle.ms
	ConnectionsEvicted   atomic.Int64 // closed to make room for a broker's connection, or for one of another address
	ConnectionsOverdue   atomic.Int64 // closed because the login, a request or a response took too long
	Authenticated        atomic.Int64 // successful authentications, including repeated ones
	AuthenticationFailed atomic.Int64 // connections closed because of a failed authentication
	InFlight             atomic.Int64 // requests without a response
	ProtocolErrors       atomic.Int64 // connections closed because of an invalid request
	HandlerPanics        atomic.Int64 // recovered panics
	BytesIn              atomic.Int64 // frame bytes read, lengths included
	BytesOut             atomic.Int64 // bytes written
	ThrottledTimeMs      atomic.Int64 // sum of the throttle times

	keys            [KeyCount]KeyStats
	followerFetches KeyStats
}

// versionsCounted is above the highest version of every API.
const versionsCounted = 32

// KeyStats counts the requests of one API key.
type KeyStats struct {
	Failed      atomic.Int64 // not decoded, or ended by closing the connection
	RequestSize atomic.Int64 // sum of frame bytes
	Answers     atomic.Int64 // passed to the connection, including acks=0
	TimeNanos   atomic.Int64 // sum over Answers, from the frame's arrival to Respond

	versions [versionsCounted]atomic.Int64 // requests that were read and decoded
	byPhase  atomic.Pointer[RequestTimes]  // nil before the first answer
	errors   atomic.Pointer[errorCounts]   // nil before the first error
}

// Versions returns the number of decoded requests for each version that was used.
func (k *KeyStats) Versions() map[int16]int64 {
	out := map[int16]int64{}
	for v := range k.versions {
		if n := k.versions[v].Load(); n > 0 {
			out[int16(v)] = n
		}
	}
	return out
}

// countVersion counts a request. ApiVersions is answered in any version; an impossible one counts as 0, the version of
// the answer.
func (k *KeyStats) countVersion(v int16) {
	if v < 0 || v >= versionsCounted {
		v = 0
	}
	k.versions[v].Add(1)
}

// Key returns the counters of an API key from 0 to KeyOwn. Those of Fetch lack the FollowerFetches.
func (s *Stats) Key(key int16) *KeyStats { return &s.keys[key] }

// FollowerFetches returns the counters of Fetch requests with the id of a replica.
func (s *Stats) FollowerFetches() *KeyStats { return &s.followerFetches }

// stats returns the counters of the request.
func (r *Request) stats() *KeyStats {
	if r.ofFollower {
		return &r.Conn.srv.stats.followerFetches
	}
	return &r.Conn.srv.stats.keys[r.Key]
}

// isFollowerFetch reports whether a request is a fetch with the id of a replica (Kafka: FetchRequest.isFromFollower).
func isFollowerFetch(msg kmsg.Request) bool {
	req, ok := msg.(*kmsg.FetchRequest)
	if ok && req.Version >= 15 {
		return req.ReplicaState.ID >= 0
	}
	return ok && req.ReplicaID >= 0
}

// orNew returns the value of p. It creates one if there is none.
func orNew[T any](p *atomic.Pointer[T]) *T {
	if v := p.Load(); v != nil {
		return v
	}
	p.CompareAndSwap(nil, new(T))
	return p.Load()
}
