//go:build interop

package interop

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// These tests remove records from a broker's disk while it is down, like a new disk or a power failure. The cluster
// must still have every record that it acknowledged.

// damage changes the log dir of a stopped broker.
type damage struct {
	name string
	do   func(t *testing.T, b *broker)
}

var damages = []damage{
	{"its log dir is empty", emptyLogDir},
	{"its logs are cut to half", halveLogs},
}

func (b *broker) logDir() string { return filepath.Join(b.Dir, "data") }

func emptyLogDir(t *testing.T, b *broker) {
	t.Helper()
	if err := os.RemoveAll(b.logDir()); err != nil {
		t.Fatal(err)
	}
}

func halveLogs(t *testing.T, b *broker) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(b.logDir(), "*", "*.log"))
	if err != nil || len(logs) == 0 {
		t.Fatalf("logs %v, %v", logs, err)
	}
	for _, log := range logs {
		fi, err := os.Stat(log)
		if err == nil {
			err = os.Truncate(log, fi.Size()/2)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// writeNumbers writes 100 more numbers to each partition, in separate batches, and waits for the acknowledgements.
func (c *trio) writeNumbers(topic string, a *acked) {
	c.t.Helper()
	cl := c.client()
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), 60*time.Second)
	defer cancel()
	for range 100 {
		var batch []*kgo.Record
		for p := range a.next {
			batch = append(batch, &kgo.Record{Topic: topic, Partition: int32(p), Value: binary.BigEndian.AppendUint64(nil, uint64(a.next[p].Load()))})
		}
		if err := cl.ProduceSync(ctx, batch...).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
		for p := range a.next {
			a.next[p].Add(1)
		}
	}
}

// verifyEach reads and checks all numbers.
func (c *trio) verifyEach(topic string, a *acked) {
	c.t.Helper()
	c.awaitInSync(topic)
	a.verify(c.t, c.brokers[0], topic)
}

func TestAControllerThatIsBackAtOnceWithFewerRecordsLosesNothing(t *testing.T) {
	t.Parallel()
	for _, d := range damages {
		t.Run(d.name, func(t *testing.T) {
			c := startTrio(t)
			c.createTopic("n")
			var a acked
			for round := range 4 {
				c.writeNumbers("n", &a)
				victim := c.controller()
				t.Logf("round %d: the controller, broker %d, is killed", round, victim+1)
				c.brokers[victim].Kill()
				d.do(t, c.brokers[victim])
				c.start(victim)
				c.verifyEach("n", &a)
			}
		})
	}
}

// The registration of the absent broker outlived the kill. The controller removed the two others from the ISRs in its
// favour, and no partition had a leader afterwards.
func TestTwoOfThreeKilledBrokersContinueWithoutTheThird(t *testing.T) {
	t.Parallel()
	c := startTrio(t)
	c.createTopic("n")
	var a acked
	for absent := range c.brokers {
		c.writeNumbers("n", &a)
		for _, b := range c.brokers {
			b.Kill()
		}
		c.start((absent+1)%3, (absent+2)%3)
		c.writeNumbers("n", &a)
		c.start(absent)
		c.verifyEach("n", &a)
	}
}

// The added replica has to report its empty log, or the cancellation is refused.
func TestAMoveAwayFromAStoppedBrokerCanBeCancelled(t *testing.T) {
	t.Parallel()
	c := startTrio(t)
	c.brokers[0].topics("--create", "--topic", "n", "--replica-assignment", "1").ok(t)
	c.brokers[0].Stop()
	admin := kadm.NewClient(client(t, c.brokers[1]))
	for _, target := range [][]int32{{2}, nil} {
		testcluster.Await(t, "the controller accepts the request", func() (bool, string) {
			got, err := admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"n": {0: target}})
			err = errors.Join(err, got.Error())
			return err == nil, errText(err)
		})
	}
}
