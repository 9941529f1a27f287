package ops

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/tools/recent"
)

// Cache has the answers that a client uses again. A page of the console needs the list of all topics and the sizes of
// all logs several times, and on a large cluster each answer costs brokers and client milliseconds. The zero value only
// keeps the brokers' histories, which change slowly. It is safe for concurrent use.
type Cache struct {
	// Life is how long lists and counts are used again.
	Life time.Duration
	// VersionsLife is the same for the requests that a broker supports. A request without an answer ends it.
	VersionsLife time.Duration

	cluster   recent.Answer[*Cluster]
	counts    recent.Answer[*klammapi.PartitionCounts]
	metadata  recent.Answer[*kmsg.MetadataResponse]
	logDirs   recent.Answer[[]brokerDirs]
	lags      recent.Answer[[]listedGroup]
	ages      recent.Answer[ages]
	histories recent.Answer[map[int32]klammapi.BrokerHistory]
	deletions recent.Answer[[]klammapi.Deletion]

	mu       sync.Mutex // guards versions
	versions map[int32]*recent.Answer[*kmsg.ApiVersionsResponse]
}

// keptAnswer is a recent.Answer of any type.
type keptAnswer interface {
	Forget()
	CountIn(func() recent.Hold)
}

// lists returns the answers that grow with the cluster.
func (c *Cache) lists() []keptAnswer {
	return []keptAnswer{&c.metadata, &c.logDirs, &c.lags, &c.ages, &c.histories, &c.deletions}
}

// Clear makes the client ask for lists and counts again, because something has changed.
func (c *Cache) Clear() {
	for _, a := range append(c.lists(), &c.cluster, &c.counts) {
		a.Forget()
	}
}

func (c *Cache) versionsOf(broker int32) *recent.Answer[*kmsg.ApiVersionsResponse] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.versions == nil {
		c.versions = map[int32]*recent.Answer[*kmsg.ApiVersionsResponse]{}
	}
	if c.versions[broker] == nil {
		c.versions[broker] = new(recent.Answer[*kmsg.ApiVersionsResponse])
	}
	return c.versions[broker]
}
