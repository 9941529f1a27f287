package ops

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"klamm/internal/klammapi"

	"github.com/twmb/franz-go/pkg/kgo"
)

// unanswered has the time of the first request that each broker has got since its last answer. It is a hook of kgo.
type unanswered struct {
	mu    sync.Mutex
	since map[int32]time.Time
	// givenUp has the time at which a broker refused a connection or a long wait ended, until it answers again.
	givenUp map[int32]time.Time
}

// silentAfter is the wait after which a broker counts as silent. Shorter waits also end when a caller is done.
const silentAfter = time.Second

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (u *unanswered) OnBrokerWrite(b kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, waits := u.since[b.NodeID]; !waits && err == nil && b.NodeID >= 0 { // seeds have negative ids
		u.since[b.NodeID] = time.Now()
	}
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (u *unanswered) OnBrokerConnect(b kgo.BrokerMetadata, waited time.Duration, _ net.Conn, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err != nil && b.NodeID >= 0 && (waited >= silentAfter || !errors.Is(err, context.Canceled)) {
		u.givenUp[b.NodeID] = time.Now()
	}
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (u *unanswered) OnBrokerRead(b kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	u.endWait(b.NodeID, err == nil)
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (u *unanswered) OnBrokerDisconnect(b kgo.BrokerMetadata, _ net.Conn) { u.endWait(b.NodeID, false) }

func (u *unanswered) endWait(broker int32, answered bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if began, waits := u.since[broker]; answered {
		delete(u.givenUp, broker)
	} else if waits && time.Since(began) >= silentAfter {
		u.givenUp[broker] = time.Now()
	}
	delete(u.since, broker)
}

// Awaited returns the brokers whose answer the client has awaited for at least some time, by id. It may miss a broker
// to which another request has just ended.
func (c *Conn) Awaited(least time.Duration) (ids klammapi.Brokers) {
	c.unanswered.mu.Lock()
	defer c.unanswered.mu.Unlock()
	for id, since := range c.unanswered.since {
		if time.Since(since) >= least {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Silent returns the brokers that have left a request unanswered since a time, by id. Results that combine the answers
// of all brokers lack their parts. That includes results that the client uses again.
func (c *Conn) Silent(since time.Time) klammapi.Brokers {
	ids := c.Awaited(silentAfter)
	c.unanswered.mu.Lock()
	defer c.unanswered.mu.Unlock()
	for id, at := range c.unanswered.givenUp {
		if !at.Before(since.Add(-c.cache.Life)) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
