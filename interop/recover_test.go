//go:build interop

package interop

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"

	"github.com/twmb/franz-go/pkg/kgo"
)

// state runs `klamm cluster` with the configuration of one broker.
func (b *broker) state(args ...string) result {
	b.t.Helper()
	return b.klamm(append(append([]string{"cluster"}, args...), "--config", filepath.Join(b.Dir, "server.properties"))...)
}

// Two of three machines are lost permanently. The member of the third one becomes the only one, its broker serves all
// records, and a new machine joins.
func TestAClusterThatLostItsMajorityForGoodIsRecovered(t *testing.T) {
	t.Parallel()
	c := startTrio(t)
	c.createTopic("r")
	cl := c.client()
	defer cl.Close()
	for p := range int32(trioPartitions) {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "r", Partition: p, Value: []byte("kept")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for _, b := range c.brokers {
		b.Kill()
	}
	for _, b := range c.brokers[1:] {
		if err := os.RemoveAll(b.Dir); err != nil {
			t.Fatal(err)
		}
	}
	left := c.brokers[0]
	if out := left.state("recover", "--dry-run").ok(t); !strings.Contains(out, "Dry run") || strings.Count(out, "lost member") != 2 {
		t.Errorf("a dry run says\n%s", out)
	}
	left.state("recover").ok(t)
	left.Start()
	c.members[1] = testport.Address(t)
	left.members("add", "2@"+c.members[1]).ok(t)
	c.brokers[1] = newBroker(t, c.properties(1, testport.Address(t))...)
	c.start(1)
	testcluster.Await(t, "the new member votes", func() (bool, string) {
		out := left.members("list").ok(t)
		return strings.Count(out, "runs") == 2 && !strings.Contains(out, "learner"), out
	})
	// Until a second replica is in sync, the partitions have fewer than min.insync.replicas, and consumers cannot read
	// their latest records.
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	reader := client(t, left, kgo.ConsumeTopics("r"))
	for got := 0; got < trioPartitions; {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		got += fetches.NumRecords()
	}
}
