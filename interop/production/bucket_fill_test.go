//go:build interop

package production

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/backup"
)

func TestAClusterLosesAllLogDirsAndIsFilledFromItsBackup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, fewPartitions...)
	c.backUpToS3()
	c.start()
	f := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	f.write(20)
	f.flush()
	f.consumeAs("shop.billing")
	committed := c.committedOffsets("shop.billing")
	c.createTopic(transfersTopic)

	ledger, writers := &transfers{all: map[string]transfer{}}, sync.WaitGroup{}
	ctx, stop := context.WithCancel(t.Context())
	defer writers.Wait()
	defer stop()
	writers.Go(func() { ledger.write(ctx, c, "shop.0") })
	ledger.awaitMore(c, 50)
	stop() // most likely within a transaction
	writers.Wait()
	written := time.Now()
	c.awaitPoint()
	for _, m := range c.Machines {
		m.Kill()
	}
	for _, m := range c.Machines {
		c.must(os.RemoveAll(filepath.Join(m.Volume.Path, "log")))
		m.Launch()
	}
	testcluster.Await(c, "all brokers have refused to lead", func() (bool, string) {
		var plan []backup.Fillable
		out, _ := c.try("backup fill --dry-run -o json")
		lacksBroker := func(p backup.Fillable) bool { return len(p.Away) > 0 }
		return json.Unmarshal([]byte(out), &plan) == nil && len(plan) > 0 && !slices.ContainsFunc(plan, lacksBroker), out
	})
	c.refuses("backup fill --yes -b "+c.Addrs()[0]+" --command-config "+c.ClientConfig(app), "cluster")
	c.run("backup fill --yes")
	for _, m := range c.Machines {
		m.AwaitInSync()
	}
	ledger.check(c, written, c.readTransfers())
	f.verify()
	if got := c.committedOffsets("shop.billing"); got != committed {
		t.Errorf("the group has %s, and had %s", got, committed)
	}
}
