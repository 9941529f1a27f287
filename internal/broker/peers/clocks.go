package peers

import (
	"maps"
	"slices"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

const (
	// askEvery is the time between two requests for a clock that agrees, and askSoon for one that differs.
	askEvery = time.Minute
	askSoon  = 5 * time.Second
	// retryFirst is the pause after a failed request. It doubles up to askEvery.
	retryFirst = 250 * time.Millisecond

	// After its start, a broker waits awaitAll for the clocks of all peers. If its clock was never compared, it waits
	// awaitAny for the first. So a broker that never returns does not stop retention for good.
	awaitAll = time.Hour
	awaitAny = 24 * time.Hour
	// awaitQuietly is the part of these times without a finding.
	awaitQuietly = time.Minute
)

// clocks decides whom to ask for the time, and how far to trust this broker's own. It has no IO and reads no clock: the
// present time is an argument, as a reading of this broker's clock.
type clocks struct {
	peers map[cluster.BrokerID]*peer
	began int64         // by clock.Millis
	doubt time.Duration // see clock.Local; it ends for good when the peers have been heard
}

type peer struct {
	coord.Peer
	reading  *clock.Reading // the last one, which also counts while the peer is down; nil for none
	askedAt  int64          // by clock.Millis; 0 if it was not asked since it registered
	isAsked  bool           // a request is under way
	failures int            // in a row
}

func since(now clock.Reading, at int64) time.Duration {
	return time.Duration(now.At-at) * time.Millisecond
}

func (c *clocks) setPeers(all map[cluster.BrokerID]coord.Peer) {
	next := map[cluster.BrokerID]*peer{}
	for id, now := range all {
		p := c.peers[id]
		if p == nil {
			p = &peer{}
		}
		if p.Registration != now.Registration {
			p.askedAt, p.failures = 0, 0
		}
		p.Peer, next[id] = now, p
	}
	c.peers = next
}

// takeDue returns the peers to ask now, and the time until the next call. Each of them needs a call of answered.
func (c *clocks) takeDue(now clock.Reading) (due map[cluster.BrokerID]coord.Peer, next time.Duration) {
	due, next = map[cluster.BrokerID]coord.Peer{}, askSoon
	for id, p := range c.peers {
		switch left := p.pause(now) - since(now, p.askedAt); {
		case p.Registration == 0 || p.isAsked:
		case p.askedAt == 0 || left <= 0:
			due[id], p.askedAt, p.isAsked = p.Peer, now.At, true
		default:
			next = min(next, left)
		}
	}
	return due, next
}

func (p *peer) pause(now clock.Reading) time.Duration {
	switch {
	case p.failures > 0:
		return min(retryFirst<<min(p.failures-1, 10), askEvery)
	case p.reading != nil && p.reading.Ahead(now).Abs() > clock.Tolerance:
		return askSoon
	}
	return askEvery
}

// answered takes the result of a request, which is nil after a failure.
func (c *clocks) answered(id cluster.BrokerID, r *clock.Reading) {
	switch p := c.peers[id]; {
	case p == nil:
	case r == nil:
		p.isAsked, p.failures = false, p.failures+1
	default:
		p.isAsked, p.failures, p.reading = false, 0, r
	}
}

// judge returns the arguments of clock.Compared.Compare.
func (c *clocks) judge(now clock.Reading) (heard []clock.Reading, doubt time.Duration) {
	for _, p := range c.peers {
		if p.reading != nil {
			heard = append(heard, *p.reading)
		}
	}
	waited := since(now, c.began)
	if len(heard) == len(c.peers) || len(heard) > 0 && waited >= awaitAll || c.doubt == clock.Unknown && waited >= awaitAny {
		c.doubt = 0
	}
	return heard, c.doubt
}

// ahead returns the doubt for the next start. It has whole minutes, so that it seldom changes.
func (c *clocks) ahead(now clock.Reading) time.Duration {
	most := c.doubt
	for _, p := range c.peers {
		if p.reading != nil {
			most = max(most, now.Ahead(*p.reading).Round(time.Minute))
		}
	}
	return most
}

// differences returns klammapi.Differences.AheadMs.
func (c *clocks) differences(self cluster.BrokerID, now clock.Reading) map[int32]int64 {
	ahead := map[int32]int64{int32(self): 0}
	for id, p := range c.peers {
		if p.reading != nil {
			ahead[int32(id)] = p.reading.Ahead(now).Milliseconds()
		}
	}
	if all := slices.Collect(maps.Values(ahead)); slices.Max(all)-slices.Min(all) <= clock.Tolerance.Milliseconds() {
		return nil
	}
	return ahead
}

// awaited returns klammapi.Comparison.Awaited.
func (c *clocks) awaited(now clock.Reading) klammapi.Brokers {
	if c.doubt == 0 || since(now, c.began) < awaitQuietly {
		return nil
	}
	return c.those(func(p *peer) bool { return p.reading == nil })
}

func (c *clocks) those(matches func(*peer) bool) (ids klammapi.Brokers) {
	for _, id := range slices.Sorted(maps.Keys(c.peers)) {
		if matches(c.peers[id]) {
			ids = append(ids, int32(id))
		}
	}
	return ids
}
