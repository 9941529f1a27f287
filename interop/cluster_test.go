//go:build interop

package interop

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// withoutHelp limits a stop without help from other brokers. The broker asks for new leaders until no follower has
// fetched for a second and a half. Then it tries for a second each to resign as the controller and to remove its
// registration.
const withoutHelp = 7 * time.Second

func TestAControlledShutdownHandsLeadershipsOver(t *testing.T) {
	t.Parallel()
	c := startTrio(t)
	c.createTopic("n")
	l := c.startLoad("n")
	victim := c.leader("n", 0)
	l.resetPauses()
	if code := c.brokers[victim].Stop(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if !c.brokers[victim].Log.Contains("leaderships moved to other brokers") {
		t.Errorf("the log does not tell of the hand-over:\n%s", c.brokers[victim].Log.Tail(20))
	}
	l.awaitProgress()
	held, which := l.paused()
	testcluster.Promise(t, "the pause of "+which, held, goodByePause)
	c.start(victim)
	l.finish()
}

func TestAllThreeStopTogether(t *testing.T) {
	t.Parallel()
	c := startTrio(t)
	c.createTopic("n")
	c.createTopic("m")
	l := c.startLoad("n")
	l.finish()
	began := time.Now()
	var all sync.WaitGroup
	codes := make([]int, 3)
	for i, b := range c.brokers {
		b.Signal(syscall.SIGTERM)
		all.Go(func() { <-b.Exited; codes[i] = b.Cmd.ProcessState.ExitCode() })
	}
	all.Wait()
	t.Logf("stopped after %v with codes %v", time.Since(began), codes)
	// The last broker may become the controller just before etcd loses its majority. It then waits for its own answer
	// until its session ends.
	testcluster.Promise(t, "the stop", time.Since(began), c.session+withoutHelp)
	c.start(2, 0, 1)
	c.awaitInSync("n")
	c.startLoad("m").finish()
}

// A new topic works through any broker of a cluster. A new client that knows only one broker produces to all
// partitions and reads their end offsets within a second.
func TestANewTopicWorksThroughAnyBroker(t *testing.T) {
	t.Parallel()
	c := startTrio(t)
	for round := range 5 {
		for i, b := range c.brokers {
			name := fmt.Sprint("fresh-", round, "-", i)
			b.topics("--create", "--topic", name, "--partitions", "4", "--replication-factor", "3").ok(t)
			for _, other := range c.brokers {
				cl := client(t, other, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(testcluster.Patience))
				began := time.Now()
				for p := range int32(4) {
					r := &kgo.Record{Topic: name, Partition: p, Value: []byte("v")}
					if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
						t.Fatalf("%s partition %d through %s: %v", name, p, other.Addr, err)
					}
				}
				ends, err := kadm.NewClient(cl).ListEndOffsets(t.Context(), name)
				if err != nil || ends.Error() != nil || len(ends[name]) != 4 {
					t.Fatalf("ends of %s through %s: %v, %v", name, other.Addr, err, ends.Error())
				}
				testcluster.Promise(t, name+" through "+other.Addr, time.Since(began), time.Second)
				cl.Close()
			}
		}
	}
}
