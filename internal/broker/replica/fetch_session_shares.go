package replica

import "time"

// Kafka keeps a session until another one needs its slot, and one client can have all slots. Here sessions expire, and
// clients share the cache. A client whose session has ended starts a new one with its next request.
const (
	// unusedSessionLife is the life of a consumer's session that has had no second request.
	unusedSessionLife = 20 * time.Second
	idleSessionLife   = 10 * time.Minute
)

// sessionShare is the part of the cache that the consumers of one client have.
type sessionShare struct{ sessions, partitions int }

// countLocked adds a session to the share of its client, or removes it if sign is -1.
func (c *FetchSessionCache) countLocked(s *fetchSession, sign int) {
	c.resizeLocked(sign * s.size)
	if s.follower {
		return
	}
	share := c.mu.shares[s.client]
	share.sessions += sign
	share.partitions += sign * s.size
	if c.mu.shares[s.client] = share; share.sessions == 0 {
		delete(c.mu.shares, s.client)
	}
}

// expire removes a consumer's session if its time is over, and otherwise sets its timer again.
func (c *FetchSessionCache) expire(s *fetchSession) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch left := idleSessionLife - time.Since(s.usedAt); {
	case c.mu.sessions[s.id] != s:
	case s.used && left > 0:
		s.expiry.Reset(left)
	default:
		c.removeLocked(s)
	}
}

// ofGreediestLocked returns the idlest session of the client with the largest share, if that share is more than twice
// the one that a client would have with a new session. Otherwise it returns nil.
func (c *FetchSessionCache) ofGreediestLocked(client string, size int) (idlest *fetchSession) {
	part := func(sessions, partitions int) float64 {
		return max(float64(sessions)/float64(c.slots), float64(partitions)/float64(c.maxPartitions))
	}
	own := c.mu.shares[client]
	greediest, most := client, 2*part(own.sessions+1, own.partitions+size)
	for name, share := range c.mu.shares {
		if p := part(share.sessions, share.partitions); p > most {
			greediest, most = name, p
		}
	}
	if greediest == client {
		return nil
	}
	for _, s := range c.mu.sessions {
		if s.client == greediest && !s.follower && (idlest == nil || s.usedAt.Before(idlest.usedAt)) {
			idlest = s
		}
	}
	return idlest
}
