//go:build interop

package interop

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// longSession outlasts the changes of the members on a busy machine.
const longSession = "broker.session.timeout.ms=20000"

// addClient starts a further broker, which has no etcd member, and returns its index.
func (c *trio) addClient() int {
	i, addr := len(c.brokers), testport.Address(c.t)
	b := newBroker(c.t, c.properties(i, addr, longSession)...)
	b.Addr, c.brokers = addr, append(c.brokers, b)
	c.start(i)
	return i
}

// Broker 1 is removed while it runs, and broker 2 after its death. No configuration is changed.
func TestARemovedBrokerHandsItsEtcdMemberOver(t *testing.T) {
	t.Parallel()
	c := newTrio(t, longSession)
	c.start(0, 1, 2)
	c.createTopic("n")
	var a acked
	c.writeNumbers("n", &a)
	stays := c.brokers[2]
	klamm := func(args ...string) result { return stays.klamm(append(args, "-b", stays.Addr, "--timeout", "2m")...) }
	// remove repeats the command, as its messages advise, if the cluster has not settled yet.
	remove := func(id string, heir int) {
		t.Helper()
		successor := fmt.Sprint(heir+1, "@", testport.Address(t))
		testcluster.Await(t, "broker "+id+" is removed", func() (bool, string) {
			r := klamm("broker", "remove", id, "--yes", "--wait", "--successor", successor)
			t.Log(r.stdout, r.stderr)
			return r.exit == 0, r.stdout + r.stderr
		})
	}
	wantMembers := func(ids string) {
		t.Helper()
		testcluster.Await(t, "the members are "+ids, func() (bool, string) {
			out := klamm("cluster", "members").stdout
			var running []string
			for line := range strings.Lines(out) {
				if row := strings.Fields(line); len(row) > 3 && row[2] != "learner" && row[3] == "runs" {
					running = append(running, row[0])
				}
			}
			return strings.Join(running, " ") == ids && strings.Count(out, "\n") == 4, out
		})
	}

	fourth := c.addClient()
	testcluster.Await(t, "an address in use is refused", func() (bool, string) {
		r := klamm("broker", "remove", "1", "--yes", "--wait", "--successor", "4@"+stays.Addr)
		return r.exit == 1 && strings.Contains(r.stderr, "address already in use"), r.stdout + r.stderr
	})
	remove("1", fourth)
	wantMembers("2 3 4")
	c.brokers[0].Stop()
	c.writeNumbers("n", &a)

	fifth := c.addClient()
	c.brokers[1].Kill()
	remove("2", fifth)
	wantMembers("3 4 5")
	c.writeNumbers("n", &a)

	// The successors form a majority after a restart, although their files do not name them as members.
	testcluster.Await(t, "the new members are noted", func() (bool, string) {
		noted := func(i int) bool { return c.brokers[i].Log.Contains("etcd.cluster=3@") }
		return noted(fourth) && noted(fifth), ""
	})
	for _, i := range []int{fourth, fifth, 2} {
		c.brokers[i].Stop()
	}
	c.start(fourth, fifth)
	c.start(2)
	wantMembers("3 4 5")
	a.verify(t, stays, "n")
}
