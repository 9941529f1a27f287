//go:build interop

package interop

import (
	"fmt"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

// The sessions last ten minutes, so only an eviction lets the writes continue.
func TestAKilledBrokerIsReplacedWhileItsSessionLasts(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"etcd", "ZooKeeper"} {
		t.Run(store, func(t *testing.T) {
			c := newTrio(t, "broker.session.timeout.ms=600000")
			victims := []func() int{c.etcdLeader}
			if store == "ZooKeeper" {
				c, victims = newTrioOn(t, testcluster.StartZooKeeper(t).Addr, "zookeeper.session.timeout.ms=600000"), nil
			}
			c.start(0, 1, 2)
			c.createTopic("n")
			var a acked
			c.writeNumbers("n", &a)

			frozen, began := c.others(c.controller())[0], time.Now()
			c.brokers[frozen].Freeze()
			<-time.After(time.Second) // the length of the fault
			c.brokers[frozen].Thaw()
			c.writeNumbers("n", &a)
			c.wantNoFailover(began, "SIGSTOP")

			for _, choose := range append(victims, c.controller, func() int { return c.others(c.controller())[0] }) {
				victim, began := choose(), time.Now()
				c.brokers[victim].Kill()
				testcluster.Await(t, "the others notice", func() (bool, string) {
					return !c.noticed(victim, began).IsZero(), fmt.Sprint("broker ", victim+1, " is still taken for alive")
				})
				c.writeNumbers("n", &a)
				t.Logf("broker %d: noticed after %v, written after %v", victim+1, c.noticed(victim, began).Sub(began), time.Since(began))
				c.start(victim)
				c.awaitInSync("n")
				c.wantSessions(c.others(victim), began, "kill -9")
			}
			c.verifyEach("n", &a)
		})
	}
}
