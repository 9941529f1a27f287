//go:build interop

package zookeeper

import (
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
)

// TestAnEnsembleLosesItsServers runs klamm's brokers with three ZooKeeper servers. The leader is lost, all servers
// restart one by one, the majority is lost, and the controller dies, while records are produced with acks=all. Sessions
// survive everything that the sessions of ZooKeeper's own clients survive: registrations and the controller stay.
func TestAnEnsembleLosesItsServers(t *testing.T) {
	c := newClusterOf(t, setup{zooKeepers: 3, session: 9 * time.Second, brokers: []kind{klamm, klamm, klamm}})
	c.awaitLeader()
	c.start(0, 1, 2)
	c.createTopic("load", 6, nil)
	c.awaitISR("load")
	l := c.startLoad("load")
	c.progress(l)
	registered, epoch := c.registrations(), c.controllerEpoch()
	c.step("three brokers serve on three servers")

	lost := c.awaitLeader()
	lost.Kill()
	c.awaitLeader()
	c.createTopicWithRetries("without-leader")
	c.awaitISR("without-leader")
	c.progress(l)
	c.step("leader killed, another one elected, topic created")
	lost.Launch()
	c.awaitLeader()

	for _, z := range c.zks {
		z.Stop()
		c.awaitLeader()
		z.Launch()
		c.awaitLeader()
		c.progress(l)
	}
	c.createTopicWithRetries("rolled")
	c.awaitISR("rolled")
	c.step("every server restarted")
	if now := c.registrations(); now != registered {
		t.Errorf("registrations were %v, are %v: sessions did not move to other servers", registered, now)
	}
	if now := c.controllerEpoch(); now != epoch {
		t.Errorf("the controller's epoch was %s and is %s: there was an election", epoch, now)
	}

	c.zks[0].Kill()
	c.zks[1].Kill()
	c.progress(l) // producing needs no ZooKeeper
	c.zks[0].Launch()
	c.zks[1].Launch()
	c.awaitLeader()
	c.createTopicWithRetries("majority")
	c.awaitISR("majority")
	c.progress(l)
	c.step("majority lost and back")

	dead := c.controller()
	before, killed := c.registration(dead), time.Now()
	c.kill(dead)
	c.start(dead)
	testcluster.Promise(t, "the restart of the killed broker", time.Since(killed), c.session)
	if c.registration(dead) <= before {
		t.Errorf("the killed broker has epoch %d after %d", c.registration(dead), before)
	}
	c.createTopicWithRetries("after-crash")
	for _, topic := range []string{"after-crash", "load"} {
		c.awaitISR(topic)
	}
	c.step("controller killed and back, without waiting for its session")
	c.finish(l)
	c.sameReplicas("load")
}

func (c *cluster) registrations() [3]int64 {
	c.Helper()
	return [3]int64{c.registration(0), c.registration(1), c.registration(2)}
}
