//go:build interop

package zookeeper

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

func (c *cluster) startEnsemble(s setup) {
	c.Helper()
	c.zks = testcluster.NewEnsemble(c.T, max(1, s.zooKeepers))
	var addrs []string
	for _, z := range c.zks {
		z.Jars, z.JVM = testcluster.Jars(c.T, cmp.Or(s.zooKeeper, kafka)), s.zooKeeperJVM
		z.Settings = append(z.Settings, s.zooKeeperConfig)
		z.Launch()
		addrs = append(addrs, z.Addr)
	}
	c.zk = strings.Join(addrs, ",")
}

// awaitLeader waits until the ensemble has a leader that all running servers follow.
func (c *cluster) awaitLeader() *testcluster.ZooKeeper {
	c.Helper()
	var leader *testcluster.ZooKeeper
	testcluster.Await(c, "the ensemble has a leader", func() (bool, string) {
		var modes []string
		leader = nil
		for _, z := range c.zks {
			if !z.Running() {
				continue
			}
			m := z.Mode()
			if modes = append(modes, m); m == "leader" {
				leader = z
			}
		}
		return leader != nil && !slices.Contains(modes, ""), fmt.Sprint(modes)
	})
	return leader
}

// java returns the arguments of a JVM with the jars of a Kafka release, which contain a ZooKeeper.
func java(t *testing.T, release kind, args ...string) []string {
	t.Helper()
	return append(testcluster.JavaOptions(testcluster.Jars(t, release)), args...)
}
