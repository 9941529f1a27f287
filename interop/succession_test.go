//go:build interop

package interop

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
	"klamm/internal/tools/ops"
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

// wantOfThird runs a command against broker 3, and checks its exit code and a text of its output.
func (c *trio) wantOfThird(exit int, text string, args ...string) {
	c.t.Helper()
	r := c.brokers[2].klamm(append(args, "-b", c.brokers[2].Addr, "--timeout", "2m")...)
	if r.exit != exit || !strings.Contains(r.stdout+r.stderr, text) {
		c.t.Fatalf("%q: exit code %d, want %d and %q:\n%s%s", args, r.exit, exit, text, r.stdout, r.stderr)
	}
}

// loseFirst kills broker 1, and waits until the others have noticed.
func (c *trio) loseFirst() {
	c.brokers[0].Kill()
	testcluster.Await(c.t, "broker 1 can be forgotten", func() (bool, string) {
		r := c.brokers[2].klamm("broker", "forget", "1", "--dry-run", "-b", c.brokers[2].Addr)
		return r.exit == 0, r.stdout + r.stderr
	})
}

func TestAForgottenBrokerHandsItsEtcdMemberOver(t *testing.T) {
	t.Parallel()
	c := newTrio(t, longSession)
	c.start(0, 1, 2)
	c.createTopic("n")
	var a acked
	c.writeNumbers("n", &a)
	c.addClient()
	c.loseFirst()
	c.wantOfThird(0, "Broker 1 is removed.", "broker", "forget", "1", "--yes", "--wait", "--successor", "4@"+testport.Address(t))
	c.wantOfThird(0, "2\n3\n4\n", "cluster", "members", "-o", "name")
	c.wantOfThird(0, "is healthy", "cluster", "health", "--wait")
	c.wantOfThird(0, "can stop now", "broker", "can-stop", "2", "--wait")
	c.brokers[1].Stop()
	c.writeNumbers("n", &a)
	a.verify(t, c.brokers[2], "n")
}

func TestAForgottenBrokerWithoutASuccessorLeavesTwoMembers(t *testing.T) {
	t.Parallel()
	c := newTrio(t, longSession, "audit.topic.enable=false")
	c.start(0, 1, 2)
	c.loseFirst()
	likeTheConsole, err := ops.Open(t.Context(), []string{c.brokers[2].Addr}, kgo.RequestTimeoutOverhead(2*time.Second))
	if err == nil {
		defer likeTheConsole.Close()
		_, err = likeTheConsole.PlanBrokerRemoval(t.Context(), 1, "")
	}
	if err != nil {
		t.Fatal(err)
	}
	c.wantOfThird(0, "etcd tolerates no failure", "broker", "forget", "1", "--yes")
	c.wantOfThird(0, "2\n3\n", "cluster", "members", "-o", "name")
	c.wantOfThird(0, "is healthy", "cluster", "health", "--wait")
	c.wantOfThird(0, "Created", "topic", "create", "t", "-r", "2")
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
