package node

import (
	"math"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/quota"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// quotas holds the limits of this broker and their current use.
type quotas struct {
	clients     *quota.Clients
	connections *quota.Connections
	accepts     *quota.Connections // by listener, and "" for all
	// leader and follower limit the rate at which this broker sends and fetches the data of throttled replicas.
	leader, follower *quota.Replication
}

func newQuotas(c *config.Broker) quotas {
	now := time.Now()
	windows := quota.Windows{Samples: c.QuotaWindowNum, Length: c.QuotaWindowSize}
	replication := quota.Windows{Samples: c.ReplicationQuotaWindowNum, Length: c.ReplicationQuotaWindowSize}
	return quotas{
		clients:     quota.NewClients(windows, quota.Windows{Samples: c.ControllerQuotaWindowNum, Length: c.ControllerQuotaWindowSize}, now),
		connections: quota.NewConnections(windows, now),
		accepts:     quota.NewConnections(windows, now),
		leader:      quota.NewReplication(replication, now),
		follower:    quota.NewReplication(replication, now),
	}
}

// follow applies the configs of this broker and of topics to the replication throttles. Call it before any config is
// applied.
func (q quotas) follow(d *config.Dynamic, self cluster.BrokerID) {
	d.OnBroker(func(_ []string, now *config.Broker) {
		q.leader.SetRate(now.LeaderReplicationThrottledRate)
		q.follower.SetRate(now.FollowerReplicationThrottledRate)
		q.setAcceptRates(now)
	})
	d.OnTopic(func(topic string, now *config.LogConfig) {
		q.leader.SetTopic(topic, quota.ParseReplicas(now.LeaderReplicationThrottledReplicas, int32(self)))
		q.follower.SetTopic(topic, quota.ParseReplicas(now.FollowerReplicationThrottledReplicas, int32(self)))
	})
}

// replicas returns the lower limit for throttled replicas in bytes a second, or 0 if no replica is throttled.
func (q quotas) replicas() int64 {
	limit := min(q.leader.Limit(), q.follower.Limit())
	if limit == quota.NoReplicationLimit {
		return 0
	}
	return limit
}

const acceptRateKey = "max.connection.creation.rate"

// setAcceptRates sets the number of connections that are accepted per second, in total and for each listener (KIP-612).
func (q quotas) setAcceptRates(c *config.Broker) {
	q.accepts.SetIP(quota.NamedPart(""), float64(c.MaxConnectionCreationRate), c.MaxConnectionCreationRate < math.MaxInt32)
	for _, l := range c.Listeners {
		n, ok := listenerNumber(c, l.Name, acceptRateKey)
		q.accepts.SetIP(quota.NamedPart(l.Name), float64(n), ok)
	}
}

// pace returns the time that a listener must wait before it accepts a connection. The total rate does not limit
// protected listeners, which only brokers use.
func (q quotas) pace(listener string, protected bool) time.Duration {
	now := time.Now()
	if !protected {
		if wait := q.accepts.Admit("", now); wait > 0 {
			return wait
		}
	}
	wait := q.accepts.Admit(listener, now)
	if wait > 0 && !protected {
		q.accepts.TakeBack("", now)
	}
	return wait
}

// listenerNumber returns a numeric setting of one listener.
func listenerNumber(c *config.Broker, listener, key string) (int, bool) {
	text, ok := c.Explicit()["listener.name."+strings.ToLower(listener)+"."+key]
	if !ok {
		return 0, false
	}
	n, err := strconv.Atoi(strings.TrimSpace(text))
	return n, err == nil
}
