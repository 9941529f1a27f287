//go:build interop

package interop

import (
	"slices"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

// processes are the brokers of a cluster, each in its own process.
type processes struct {
	t       *testing.T
	brokers []*broker // broker.id is the index plus one
	session time.Duration
}

// start starts brokers at the same time, because their order does not matter.
func (c *processes) start(indices ...int) {
	c.t.Helper()
	var brokers []*testcluster.Broker
	for _, i := range indices {
		brokers = append(brokers, c.brokers[i].Broker)
	}
	testcluster.StartAll(brokers...)
}

// others returns the indices that are not in than.
func (c *processes) others(than ...int) (out []int) {
	for i := range c.brokers {
		if !slices.Contains(than, i) {
			out = append(out, i)
		}
	}
	return out
}
