//go:build interop

package interop

import (
	"slices"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestStopsInThreeProcesses stops brokers that cannot transfer their leaderships, or that find no controller.
func TestStopsInThreeProcesses(t *testing.T) {
	t.Parallel()
	c := startPlane(t, "controlled.shutdown.retry.backoff.ms=500")
	c.play(t,
		scenario{"with nothing to hand over", stopWithNothingToHandOver},
		scenario{"with the controller dead", stopWithoutController},
		scenario{"without the coordination service", stopWithoutCoordination},
	)
}

// stopWithin asks a broker to stop and waits until it exits.
func (c *plane) stopWithin(i int, limit time.Duration) (code int) {
	c.t.Helper()
	began := time.Now()
	code = c.brokers[i].Stop()
	testcluster.Promise(c.t, "the stop", time.Since(began), limit)
	return code
}

// The retries of a controlled shutdown end, and the last replica in sync stays in the ISR. After its restart, the
// broker is not treated as shutting down.
func stopWithNothingToHandOver(c *plane) {
	controller, other, victim := c.cast()
	c.createAt("alone", id(victim))
	if code := c.stopWithin(victim, 30*time.Second); code != 0 {
		c.t.Errorf("exit code %d", code)
	}
	for _, i := range []int{controller, other} {
		c.awaitPartition(i, "alone", "no leader, and the broker in its ISR", func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader == -1 && slices.Equal(p.ISR, []int32{id(victim)})
		})
	}
	c.start(victim)
	c.awaitPartition(controller, "alone", "its leader back", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == id(victim) })
	if got := command(c.t, "kcat", "-b", c.brokers[victim].Addr, "-C", "-t", "alone", "-e", "-q", "-o", "beginning").ok(c.t); got != "row\n" {
		c.t.Errorf("the partition holds %q", got)
	}
	c.createAt("next", id(victim), id(other))
	c.awaitPartition(controller, "next", "the broker as leader", hasReplicas(id(victim), id(other)))
}

// A broker that stops just after the controller's death does not wait for a new one.
func stopWithoutController(c *plane) {
	controller, _, victim := c.cast()
	c.brokers[controller].Kill()
	if code := c.stopWithin(victim, 60*time.Second); code != 0 {
		c.t.Errorf("exit code %d", code)
	}
	c.start(controller, victim)
}

// Every broker stops without the coordination service.
func stopWithoutCoordination(c *plane) {
	c.stopEtcd()
	for i := range c.brokers {
		c.stopWithin(i, 60*time.Second)
	}
}
