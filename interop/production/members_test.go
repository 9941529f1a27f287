//go:build interop

package production

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

func (c *cluster) awaitMembers(ids string) {
	c.Helper()
	testcluster.Await(c, "the voters are "+ids, func() (bool, string) {
		out, _ := c.try("cluster members")
		var voters []string
		for line := range strings.Lines(out) {
			if row := strings.Fields(line); len(row) > 3 && row[2] != "learner" && row[3] == "runs" {
				voters = append(voters, row[0])
			}
		}
		return strings.Join(voters, " ") == ids && strings.Count(out, "\n") == len(voters)+1, out
	})
}

// restartAll stops all brokers, and starts them with more settings.
func (c *cluster) restartAll(settings ...string) {
	c.Helper()
	for _, m := range c.Machines {
		m.Kill()
	}
	for _, m := range c.Machines {
		m.Set(settings...)
		m.Launch()
	}
	for _, m := range c.Machines {
		m.AwaitInSync()
	}
}

func (c *cluster) members(port int) string {
	var all []string
	for i, m := range c.Machines {
		all = append(all, fmt.Sprintf("%d@%s:%d", i+1, m.HostName, port))
	}
	return strings.Join(all, ",")
}

// No configuration is changed in this test.
func TestTheBrokerWithTheOnlyEtcdMemberIsDecommissioned(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "default.replication.factor=2", "min.insync.replicas=1", "audit.topic.enable=false")
	first, member := c.Machines[0], fmt.Sprintf("1@%s:2380", c.Machines[0].HostName)
	for _, m := range c.Machines {
		m.Set("etcd.cluster="+member, fmt.Sprintf("etcd.tls.allowed.names=kafka2.%s,kafka3.%[1]s", c.Domain))
	}
	c.start()
	f := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	f.write(2)
	c.run("broker remove 1 --wait --yes --timeout 3m")
	c.awaitMembers("2")
	first.Stop()
	c.restart(c.Machines[2], func() {})
	f.write(2)
	c.restartAll()

	// The running broker starts the member that etcd lists for it, although it has the data of its former one.
	c.run("broker remove 1 --cancel --yes")
	c.run("cluster members add " + member + " --config " + first.Config())
	c.awaitMembers("1 2")
	f.write(2)
	f.verify()
}

func TestTheVotersOfAKafka4ConfigurationAreRenamedAndCreatedAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "etcd.cluster=", "process.roles=broker,controller")
	for _, m := range c.Machines {
		m.Set("controller.quorum.voters=" + c.members(2380))
	}
	c.start()
	f := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	f.write(2)
	f.flush()
	c.restartAll("controller.quorum.voters=" + c.members(2390))
	last := c.Machines[2]
	c.restart(last, func() {
		c.must(os.RemoveAll(last.Volume.Path + "/log"))
		c.must(os.RemoveAll(last.Volume.Path + "/etcd"))
	})
	c.awaitMembers("1 2 3")
	f.write(2)
	f.verify()
}
