package driver

import (
	"testing"
	"testing/synctest"

	"klamm/internal/protocol/cluster"
)

// A deletion is blocked only while it waits for an absent broker. A deletion that has ended, or never existed,
// does not block a creation.
func TestADeletionIsBlockedWhileItWaitsForABrokerThatIsGone(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		one := c.start(1)
		synctest.Wait()
		two := c.start(2)
		defer two.stop()
		three := c.addBroker(3, brokerOptions{}) // not registered as a klamm broker, so deletions wait for it
		synctest.Wait()
		c.createTopic("t", []cluster.BrokerID{1, 2, 3})
		synctest.Wait()
		want := func(b *testBroker, when string, blocked bool) {
			t.Helper()
			if got := b.DeletionBlocked(t.Context(), "t"); got != blocked {
				t.Errorf("%s: blocked is %v", when, got)
			}
		}
		want(one, "nothing is deleted", false)
		want(two, "it is not the controller", true)
		three.die()
		c.deleteTopic("t")
		synctest.Wait()
		want(one, "broker 3 is gone", true)
		back := c.start(3)
		defer back.stop()
		synctest.Wait()
		one.expectGone("t")
		want(one, "it has ended", false)
		one.stop()
		want(one, "it has stopped", true)
	})
}
