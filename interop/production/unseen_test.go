//go:build interop

package production

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

func awaitMetric(m *testcluster.Machine, line string) {
	m.Await("the metrics have "+line, func() (bool, string) {
		_, page := m.Get("/metrics")
		return strings.Contains(page, "\n"+line+"\n"), "they do not"
	})
}

func TestRejectedBatchesAreCountedAndLogged(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	const topic = "shop.customers"
	c.createTopic(topic, "cleanup.policy=compact", "max.message.bytes=1000")
	c.awaitOnAll("topic list", c.adminConfig, topic)
	leader := c.Machines[c.metadata(c.Machines[0]).Topics[topic].Partitions[0].Leader-1]
	client := c.client(app, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite(),
		kgo.ClientID("till"), kgo.ProduceRequestTimeout(testcluster.Patience))
	defer client.Close()
	for reason, r := range map[*kerr.Error]kgo.Record{
		kerr.InvalidRecord:   {Topic: topic},
		kerr.MessageTooLarge: {Topic: topic, Key: make([]byte, 2000)},
	} {
		for range 5 {
			if err := client.ProduceSync(t.Context(), new(r)).FirstErr(); !errors.Is(err, reason) {
				t.Fatalf("%v, want %s", err, reason.Message)
			}
		}
		awaitMetric(leader, fmt.Sprintf("klamm_rejected_batches_total{reason=%q} 5", reason.Message))
		line := `"rejected a batch" topic=shop.customers partition=0 reason=` + reason.Message + " client=till principal=User:shop"
		if n := strings.Count(leader.Log.Latest(), line); n != 1 {
			t.Errorf("the log has %d lines with %s", n, line)
		}
	}
}

func TestAPartitionThatCannotBeCompactedIsAFinding(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "log.cleaner.backoff.ms=100")
	customers := c.newFeed("shop.customers", []*writer{c.franzWriter()}, "segment.bytes=1048576")
	customers.write(1010) // with their large records, these fill a segment
	customers.flush()
	m := c.Machines[1]
	segment, err := os.OpenFile(filepath.Join(m.Volume.Path, "log/shop.customers-0/00000000000000000000.log"), os.O_WRONLY, 0)
	c.must(err)
	_, err = segment.WriteAt([]byte("bit rot"), 70)
	c.must(errors.Join(err, segment.Close()))
	c.run("topic set shop.customers cleanup.policy=compact --purge -y")

	const finding = "On broker 2, the compaction has failed for shop.customers-0: "
	awaitMetric(m, "kafka_log_logcleanermanager_uncleanable_partitions_count 1")
	awaitMetric(m, `klamm_findings{code="task-failing",severity="warning"} 1`)
	c.signIn(c.Machines[0]).Await("/", finding)
	testcluster.Await(t, "the doctor names the partition and the error", func() (bool, string) {
		out, err := c.try("doctor")
		return err != nil && strings.Contains(out, finding) && strings.Contains(out, "corrupt"), out
	})
	if _, page := m.Get("/api/v1/findings"); strings.Contains(page, "shop.customers") {
		t.Errorf("a visitor without a login gets the topic's name: %s", page)
	}

	// The repair is that of docs/guide/monitoring.md.
	c.restart(m, func() { c.must(os.Rename(filepath.Dir(segment.Name()), filepath.Join(m.Volume.Path, "damaged"))) })
	m.AwaitOutput(`"compacted a log" partition=shop.customers-0`)
	awaitMetric(m, "kafka_log_logcleanermanager_uncleanable_partitions_count 0")
	c.await("doctor", "Nothing found")
}
