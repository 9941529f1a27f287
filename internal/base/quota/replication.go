package quota

import (
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// NoReplicationLimit is the rate without a throttle, which is Kafka's default.
const NoReplicationLimit = math.MaxInt64

// Replication throttles the traffic of some replicas in one direction: the records that this broker sends to followers,
// or those that it fetches as a follower (KIP-73; Kafka: ReplicationQuotaManager). It does not count the traffic of
// other replicas. NewReplication creates it.
type Replication struct {
	start   time.Time
	windows Windows
	limit   atomic.Int64 // bytes per second
	topics  sync.Map     // topic to Replicas
	chosen  atomic.Int64 // number of topics

	mu   sync.Mutex // guards used
	used rate
}

// NewReplication returns a Replication that throttles nothing until SetRate and SetTopic are called. windows are those
// of replication.quota.window.*.
func NewReplication(windows Windows, start time.Time) *Replication {
	r := &Replication{start: start, windows: windows}
	r.limit.Store(NoReplicationLimit)
	return r
}

// Replicas are the throttled replicas of a topic on this broker.
type Replicas struct {
	All bool
	Of  map[int32]bool
}

// ParseReplicas parses a list of partition:broker pairs, or "*", and returns the replicas of one broker. The list must
// be valid.
func ParseReplicas(list []string, broker int32) Replicas {
	r := Replicas{Of: map[int32]bool{}}
	for _, pair := range list {
		partition, id, _ := strings.Cut(pair, ":")
		p, errP := strconv.ParseInt(partition, 10, 32)
		b, errB := strconv.ParseInt(id, 10, 32)
		switch {
		case pair == "*":
			r.All = true
		case errP == nil && errB == nil && int32(b) == broker:
			r.Of[int32(p)] = true
		}
	}
	return r
}

// SetRate sets the limit in bytes per second.
func (r *Replication) SetRate(bytesPerSecond int64) { r.limit.Store(bytesPerSecond) }

// SetTopic sets the throttled replicas of a topic.
func (r *Replication) SetTopic(topic string, replicas Replicas) {
	if !replicas.All && len(replicas.Of) == 0 {
		if _, was := r.topics.LoadAndDelete(topic); was {
			r.chosen.Add(-1)
		}
		return
	}
	if _, was := r.topics.Swap(topic, replicas); !was {
		r.chosen.Add(1)
	}
}

// Throttled reports whether a replica is throttled. If there is no throttled replica, it costs one atomic read.
func (r *Replication) Throttled(topic string, partition int32) bool {
	if r.chosen.Load() == 0 {
		return false
	}
	v, ok := r.topics.Load(topic)
	return ok && (v.(Replicas).All || v.(Replicas).Of[partition])
}

// Active reports whether any replica is throttled.
func (r *Replication) Active() bool { return r.chosen.Load() > 0 }

// Limit returns the limit in bytes per second, or NoReplicationLimit if no replica is a chosen one.
func (r *Replication) Limit() int64 {
	if !r.Active() {
		return NoReplicationLimit
	}
	return r.limit.Load()
}

// Record counts bytes of throttled replicas.
func (r *Replication) Record(bytes int64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used.record(r.windows, float64(bytes), now.Sub(r.start))
}

// Exceeded reports whether throttled replicas have used more than the limit.
func (r *Replication) Exceeded(now time.Time) bool {
	limit := r.limit.Load()
	return limit != NoReplicationLimit && r.Rate(now) > float64(limit)
}

// Rate returns the present rate of throttled replicas in bytes per second.
func (r *Replication) Rate(now time.Time) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.used.perSecondSimple(r.windows, now.Sub(r.start))
}
