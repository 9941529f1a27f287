//go:build interop

package production

import (
	"strings"
	"testing"
	"time"
)

func TestAWrongRetentionIsUndoneUnderLoad(t *testing.T) {
	t.Parallel()
	c := startCluster(t, append([]string{"log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0"},
		fewPartitions...)...)
	f := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	f.write(20)
	f.flush()
	stop := f.keepWriting(1, 200*time.Millisecond)
	c.run("topic set shop.orders retention.bytes=0 --yes")
	c.await("undo list", " records")
	id := strings.TrimSpace(c.run("undo list -o name"))
	c.restartInPlace(c.Machines[0])
	c.refuses("undo apply "+id+" --yes -b "+c.Machines[1].Addr+" --command-config "+c.ClientConfig(app), "no undo entry")
	c.signIn(c.Machines[1]).Await("/undo/"+id+"/apply", "remove retention.bytes")
	c.run("undo apply " + id + " --yes")
	stop()
	f.verify()
}
