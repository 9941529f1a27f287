package ops

import (
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// unanswered has the time of the first request that each broker has got since its last answer. It is a hook of kgo.
type unanswered struct {
	mu    sync.Mutex
	since map[int32]time.Time
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (u *unanswered) OnBrokerWrite(b kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, waits := u.since[b.NodeID]; !waits && err == nil && b.NodeID >= 0 { // seeds have negative ids
		u.since[b.NodeID] = time.Now()
	}
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (u *unanswered) OnBrokerRead(b kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, _ error) {
	u.forget(b.NodeID)
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (u *unanswered) OnBrokerDisconnect(b kgo.BrokerMetadata, _ net.Conn) { u.forget(b.NodeID) }

func (u *unanswered) forget(broker int32) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.since, broker)
}

// Awaited returns the brokers whose answer the client has awaited for at least some time, by id. It may miss a broker
// to which another request has just ended.
func (c *Client) Awaited(least time.Duration) (ids Brokers) {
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
