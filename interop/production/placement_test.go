//go:build interop

package production

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestNoReplicaStaysOnADecommissionedBroker(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "default.replication.factor=1", "min.insync.replicas=1", "audit.topic.enable=false")
	for _, m := range c.Machines {
		m.Set("etcd.cluster=1@kafka1."+c.Domain+":2380", fmt.Sprintf("etcd.tls.allowed.names=kafka2.%s,kafka3.%[1]s", c.Domain))
	}
	c.start()
	f := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	f.write(2)
	f.flush()

	c.run("user create machines")
	c.run("acl allow machines all cluster -y")
	limited := c.ClientConfig("machines")
	c.awaitOnAll("acl list", limited, "machines")
	for _, line := range []string{"broker remove 3 --wait", "cluster balance"} {
		out, err := c.try(line + " --yes --command-config " + limited)
		if err == nil || !strings.Contains(out, "1 replica of topics that you may not describe") {
			t.Errorf("%s without an ACL for the topic: %v\n%s", line, err, out)
		}
	}

	c.run("topic delete shop.orders -y")
	c.run("broker remove 3 --wait --yes")
	c.run("trash restore shop.orders")
	c.awaitPartitions(c.Machines[0], "shop.orders", "broker 3 is empty", func(p kadm.PartitionDetail) bool {
		return len(p.Replicas) == 1 && !slices.Contains(p.Replicas, 3)
	})
	c.Machines[2].Stop()
	f.verify()
}
