//go:build interop

package interop

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
)

// crashContainer kills the broker and removes its files in /dev/shm, as the end of its container would.
func (b *broker) crashContainer(t *testing.T) {
	t.Helper()
	mapped, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", b.Pid()))
	tables := regexp.MustCompile(`(?m)/dev/shm/klamm-\w+$`).FindAllString(string(mapped), -1)
	if err != nil || len(tables) == 0 {
		t.Fatalf("the broker has no file in /dev/shm: %v", err)
	}
	b.Kill()
	for _, name := range slices.Compact(tables) {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitLeaders waits until every partition of the topics is led by one of the first two brokers.
func (c *trio) awaitLeaders(topics ...string) {
	c.t.Helper()
	adm := kadm.NewClient(client(c.t, c.brokers[0]))
	testcluster.Await(c.t, "all partitions have leaders", func() (bool, string) {
		m, err := adm.Metadata(c.t.Context(), topics...)
		if err != nil {
			return false, err.Error()
		}
		for _, topic := range topics {
			ps := m.Topics[topic].Partitions.Sorted()
			if len(ps) != trioPartitions || slices.ContainsFunc(ps, func(p kadm.PartitionDetail) bool { return p.Leader != 1 && p.Leader != 2 }) {
				return false, fmt.Sprint(ps)
			}
		}
		return true, ""
	})
}

// Broker 3 never returns. The partitions waited for it without end in both cases.
func TestTwoReplicasDoNotWaitForABrokerThatCannotHaveMore(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*trio, *acked){
		"all brokers are killed": func(c *trio, _ *acked) {
			for _, b := range c.brokers {
				b.Freeze() // so that none notices the end of the others
			}
			for _, b := range c.brokers {
				b.Kill()
			}
			c.start(0, 1)
		},
		"a container crashes after the other replica has left": func(c *trio, a *acked) {
			c.brokers[2].Stop()
			c.writeNumbers("n", a)
			c.brokers[1].Stop()
			c.start(1)
			c.awaitLeaders("n", "idle")
			c.brokers[1].crashContainer(c.t)
			c.start(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := startTrio(t, "min.insync.replicas=1")
			for _, topic := range []string{"n", "idle"} {
				c.brokers[0].topics("--create", "--topic", topic, "--replica-assignment", "2:3,3:2,2:3,3:2").ok(t)
			}
			var a acked
			c.writeNumbers("n", &a)
			fault(c, &a)
			c.writeNumbers("n", &a)
			c.awaitLeaders("n", "idle")
			a.verify(t, c.brokers[0], "n")
		})
	}
}
