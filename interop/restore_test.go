//go:build interop

package interop

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// digests reads a topic with this number of records in each partition. It returns a digest of offsets, keys, values and
// times for each.
func (c *trio) digests(topic string, each int64) map[int32]string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 60*time.Second)
	defer cancel()
	cl := c.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer cl.Close()
	sums, next := map[int32][]byte{}, map[int32]int64{}
	for done := 0; done < trioPartitions; {
		f := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			c.t.Fatalf("read %v of %d records from each partition of %s", next, each, topic)
		}
		f.EachRecord(func(r *kgo.Record) {
			h := sha256.New()
			h.Write(sums[r.Partition])
			h.Write(binary.BigEndian.AppendUint64(nil, uint64(r.Offset)))
			h.Write(binary.BigEndian.AppendUint64(nil, uint64(r.Timestamp.UnixMilli())))
			fmt.Fprintf(h, "%q %q", r.Key, r.Value)
			sums[r.Partition] = h.Sum(nil)
			if next[r.Partition] = r.Offset + 1; r.Offset+1 == each {
				done++
			}
		})
	}
	out := map[int32]string{}
	for p, sum := range sums {
		out[p] = fmt.Sprintf("%x", sum)
	}
	return out
}

func (c *trio) restoreTopic(name, value string) {
	c.t.Helper()
	cl := c.client()
	defer cl.Close()
	testcluster.Await(c.t, "the topic is restored", func() (bool, string) {
		_, err := kadm.NewClient(cl).CreateTopic(c.t.Context(), -1, -1, map[string]*string{"trash.restore": &value}, name)
		return err == nil, fmt.Sprint(err)
	})
}

// A topic is deleted, and all brokers stop or are killed. Then the topic is restored with every record, under its name.
func TestADeletedTopicComesBackAfterAllBrokersWereDown(t *testing.T) {
	t.Parallel()
	for how, down := range map[string]func(c *trio){
		"stopped": func(c *trio) {
			var done sync.WaitGroup
			for _, b := range c.brokers {
				done.Go(func() { b.Stop() })
			}
			done.Wait()
		},
		"killed": func(c *trio) {
			for _, b := range c.brokers {
				b.Kill()
			}
		},
	} {
		t.Run(how, func(t *testing.T) {
			c := startTrio(t, "log.trash.retention.ms=3600000", "log.trash.disk.percent=100", "log.segment.delete.delay.ms=0", "log.initial.task.delay.ms=1")
			c.createTopic("n")
			var a acked
			for range 2 {
				c.writeNumbers("n", &a)
				want := c.digests("n", a.next[0].Load())
				c.brokers[0].topics("--delete", "--topic", "n").ok(t)
				down(c)
				c.start(0, 1, 2)
				c.restoreTopic("n", "latest")
				c.awaitInSync("n")
				if got := c.digests("n", a.next[0].Load()); !maps.Equal(got, want) {
					t.Errorf("the digests are %v, were %v", got, want)
				}
			}
		})
	}
}

// A partition that never had a record used to wait for the absent broker, although that one had reported it as empty.
func TestATopicWithAnEmptyPartitionIsRestoredWhileABrokerIsDown(t *testing.T) {
	t.Parallel()
	c := startTrio(t, "log.trash.retention.ms=3600000", "log.trash.disk.percent=100")
	c.createTopic("n")
	if err := c.client().ProduceSync(t.Context(), &kgo.Record{Topic: "n", Partition: 1, Value: []byte("kept")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string {
		return c.brokers[0].klamm(append(args, "--bootstrap-server", c.brokers[0].Addr)...).ok(t)
	}
	run("topic", "delete", "n", "--yes")
	testcluster.Await(t, "all brokers have reported their copies", func() (bool, string) {
		var deleted []struct{ On map[string]int64 }
		list := run("trash", "list", "-o", "json")
		return json.Unmarshal([]byte(list), &deleted) == nil && len(deleted) == 1 && len(deleted[0].On) == 3, list
	})
	c.brokers[2].Stop()
	run("trash", "restore", "n")
	if got := run("consume", "n"); !strings.Contains(got, "kept") {
		t.Errorf("the restored topic has %q", got)
	}
	c.start(2)
	c.awaitInSync("n")
}

// Each client restores the topic once, right after its deletion and without retries of its own.
func TestAdminClientsRestoreATopicByCreateTopics(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "log.trash.retention.ms=3600000", "log.trash.disk.percent=100")
	c := &trio{processes: processes{t: t, brokers: []*broker{b}}, timeouts: []kgo.Opt{kgo.DialTimeout(10 * time.Second), kgo.RequestTimeoutOverhead(10 * time.Second)}}
	adm := kadm.NewClient(c.client())
	if _, err := adm.CreateTopic(t.Context(), trioPartitions, 1, nil, "n"); err != nil {
		t.Fatal(err)
	}
	var a acked
	c.writeNumbers("n", &a)
	want := c.digests("n", a.next[0].Load())
	latest := "latest"
	for name, restore := range map[string]func(){
		"Java": func() {
			kafkaTools{t: t, jars: testcluster.Installed(t, "KAFKA_JARS_3_9_1")}.run("", filepath.Join("testdata", "Restore.java"), b.Addr, "n", latest).ok(t)
		},
		"librdkafka": func() {
			command(t, testcluster.Installed(t, "INTEROP_PYTHON"), filepath.Join("testdata", "restore_confluent.py"), b.Addr, "n", latest).ok(t)
		},
		"franz-go": func() {
			if _, err := adm.CreateTopic(t.Context(), -1, -1, map[string]*string{"trash.restore": &latest}, "n"); err != nil {
				t.Fatal(err)
			}
		},
	} {
		if _, err := adm.DeleteTopic(t.Context(), "n"); err != nil {
			t.Fatal(err)
		}
		restore()
		if got := c.digests("n", a.next[0].Load()); !maps.Equal(got, want) {
			t.Errorf("%s: the digests are %v, were %v", name, got, want)
		}
	}
}
