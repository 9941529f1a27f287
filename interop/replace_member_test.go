//go:build interop

package interop

import (
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// The machine of broker 3 is lost permanently. Its member is replaced by one with another address and empty
// directories, as in docs/reference/etcd.md, while producers continue. Afterwards the cluster tolerates the loss of
// another broker.
func TestADeadMemberIsReplaced(t *testing.T) {
	t.Parallel()
	c := startTrio(t)
	c.createTopic("n")
	l := c.startLoad("n")
	c.brokers[2].Kill()

	refused := newBroker(t, c.properties(2, testport.Address(t))...) // the member's address, but empty directories
	c.members[2] = testport.Address(t)
	c.brokers[2] = newBroker(t, c.properties(2, testport.Address(t))...)
	if err := refused.tryStart(); err == nil || !refused.Log.Contains("etcd.member.replace=true") {
		t.Errorf("a broker whose member's data is gone: %v\n%s", err, refused.Log.Tail(5))
	}
	c.brokers[0].members("remove", "3").ok(t)
	c.brokers[0].members("add", "3@"+c.members[2]).ok(t)
	c.start(2)
	c.awaitInSync("n")
	testcluster.Await(t, "the new member votes", func() (bool, string) {
		out := c.brokers[2].members("list").ok(t)
		return strings.Count(out, "runs") == 3 && !strings.Contains(out, "learner") && strings.Contains(out, c.members[2]), out
	})
	l.awaitProgress()
	c.brokers[0].Kill()
	l.awaitProgress()
	c.start(0)
	l.finish()
}
