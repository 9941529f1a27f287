package replica

import (
	"cmp"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Consumers may read from a replica in their own rack (KIP-392). The leader names that replica in its response, and the
// consumer continues there.
//
// Kafka leaves the return to the client, which asks the leader again after metadata.max.age.ms. Until then it may read
// from a replica that lags behind (KAFKA-14372). In klamm such a replica names the leader in its own response. All
// clients that support reading from followers understand that, while their handling of error codes differs.

// readElsewhereLocked returns the broker that a consumer should read from instead of this one, or NoBroker. It returns
// an error if no response can redirect the consumer. The caller holds mu at least for reading.
func (p *Partition) readElsewhereLocked(req *FetchRequest, offset int64, log *commitlog.Log, now time.Time) (cluster.BrokerID, cluster.ErrorCode) {
	switch {
	case req.fromFollower() || !req.FollowersToo:
		return cluster.NoBroker, cluster.None
	case p.isLeaderLocked():
		if !p.env.rackAware || req.Rack == "" {
			return cluster.NoBroker, cluster.None
		}
		return p.closestReplicaLocked(req, offset, log, now), cluster.None
	case !p.lagging() && followerServes(log, offset):
		return cluster.NoBroker, cluster.None
	case req.Rack == "" || p.mu.leader == cluster.NoBroker:
		// No leader sent this consumer here: its metadata is old.
		return cluster.NoBroker, cluster.NotLeaderOrFollower
	default:
		return p.mu.leader, cluster.None
	}
}

// followerServes reports whether a follower's log can answer a consumer's fetch. Without its leader's start it returns
// no records, because they may be deleted ones.
func followerServes(log *commitlog.Log, offset int64) bool {
	first := log.HighWatermark()
	if log.HasLeadersStart() {
		first = log.LogStartOffset()
	}
	return first <= offset && offset <= log.LogEndOffset()
}

// closestReplicaLocked returns the follower in the consumer's rack that the consumer should read from, or NoBroker if
// it should read from this leader. The choice is that of Kafka's RackAwareReplicaSelector: among the in-sync replicas
// that have the offset, the one with the most records, then the one that last caught up.
func (p *Partition) closestReplicaLocked(req *FetchRequest, offset int64, log *commitlog.Log, now time.Time) cluster.BrokerID {
	image := p.env.metadata.Image()
	if self, ok := image.Broker(p.env.self); ok && self.Rack == req.Rack {
		return cluster.NoBroker
	}
	p.followers.Lock()
	defer p.followers.Unlock()
	var best *followerState
	for i := range p.followers.list {
		f := &p.followers.list[i]
		if f.startOffset < 0 || offset < f.startOffset || offset > f.endOffset || !contains(p.mu.isr.committed, f.id) {
			continue
		}
		b, alive := image.Broker(f.id)
		if _, reachable := image.Endpoint(f.id, req.Listener); !alive || !reachable || b.Rack != req.Rack {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(f.endOffset, best.endOffset), f.caughtUpTime.Compare(best.caughtUpTime), cmp.Compare(f.id, best.id)) > 0 {
			best = f
		}
	}
	if best == nil {
		return cluster.NoBroker
	}
	return best.id
}

// longBehind is a value of the monotonic clock from before the process started.
const longBehind = 1

// noteProgress records whether a follower has all records that its leader has committed.
func (p *Partition) noteProgress(hasAll bool) {
	switch {
	case !hasAll:
		p.behindSince.CompareAndSwap(0, clock.Nanos())
	case p.behindSince.Load() != 0:
		p.behindSince.Store(0)
	}
}

// lagging reports whether a follower lacks records and either is out of the ISR, or has lacked them for so long that it
// will soon be removed. The metadata alone is not enough: it may be older than the follower's return to the ISR.
func (p *Partition) lagging() bool {
	since := p.behindSince.Load()
	if since == 0 {
		return false
	}
	if time.Duration(clock.Nanos()-since) > p.env.lagMax {
		return true
	}
	state, known := p.env.metadata.Image().Partition(p.tp)
	return known && !contains(state.ISR, p.env.self)
}

// owesHighWatermark reports whether the leader should respond to a follower's fetch without records, because the high
// watermark has moved. Consumers that read from the follower would otherwise see the new high watermark only with the
// next record or at the end of the poll (KIP-392).
func (p *Partition) owesHighWatermark(req *FetchRequest, part *FetchPartition, highWatermark int64) bool {
	return p.env.rackAware && req.fromFollower() && part.InSession && highWatermark > part.KnownHighWatermark
}
