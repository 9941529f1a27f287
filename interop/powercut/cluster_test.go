//go:build interop

// Package powercut cuts the power of real brokers on ext4 and XFS. It needs root and loop devices.
package powercut

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

func TestMain(m *testing.M) {
	testcluster.Budget(6)
	testcluster.MainIsolated(m, func() error { return nil })
}

// baseSettings have few partitions and short timers, and change nothing about flushes.
const baseSettings = `auto.create.topics.enable=false
	offsets.topic.num.partitions=2 transaction.state.log.num.partitions=2 share.coordinator.state.topic.num.partitions=2
	group.initial.rebalance.delay.ms=0 group.share.delivery.count.limit=10 group.share.record.lock.duration.ms=15000
	group.consumer.min.session.timeout.ms=10000 group.consumer.session.timeout.ms=10000
	group.share.min.session.timeout.ms=10000 group.share.session.timeout.ms=10000`

type cluster struct {
	*testing.T
	machines []machine
	admin    *kadm.Client
}

// machine is a broker with the disk of its logs and its etcd member.
type machine struct {
	*testcluster.Broker
	disk *testcluster.Disk
}

// onEachFileSystem runs a test with a new cluster on each.
func onEachFileSystem(t *testing.T, brokers int, settings string, test func(*cluster)) {
	onBareClusters(t, brokers, append(settingsOf(brokers), strings.Fields(settings)...), test)
}

// onBareClusters is onEachFileSystem for brokers that otherwise only know their disk and each other.
func onBareClusters(t *testing.T, brokers int, settings []string, test func(*cluster)) {
	t.Parallel()
	kinds := map[string]func(testing.TB, string, int64) *testcluster.Disk{"ext4": testcluster.NewExt4, "xfs": testcluster.NewXFS}
	for name, mount := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, shared := &cluster{T: t}, placesOf(t, brokers)
			for i := range brokers {
				b := testcluster.NewBroker(t, slices.Concat(shared, settings)...)
				b.Set(fmt.Sprint("broker.id=", i+1))
				b.Enter = testcluster.AfterABoot()
				c.machines = append(c.machines, machine{b, mount(t, filepath.Join(b.Dir, "volume"), 1<<30)})
			}
			c.boot(c.machines...)
			c.admin = kadm.NewClient(c.client())
			test(c)
		})
	}
}

// settingsOf returns the settings of a cluster with replicas on all its brokers.
func settingsOf(brokers int) []string {
	all := strings.Fields(baseSettings)
	for _, of := range []string{"default", "offsets.topic", "transaction.state.log"} {
		all = append(all, fmt.Sprint(of, ".replication.factor=", brokers))
	}
	if brokers == 1 {
		return append(all, "transaction.state.log.min.isr=1")
	}
	return append(all, "min.insync.replicas=2")
}

// placesOf returns the settings that say where a cluster is.
func placesOf(t *testing.T, brokers int) []string {
	all := []string{"log.dirs=volume/log", "etcd.data.dir=volume/etcd"}
	if brokers == 1 {
		return all
	}
	var members []string
	for i := range brokers {
		members = append(members, fmt.Sprint(i+1, "@", testport.Address(t)))
	}
	return append(all, "etcd.cluster="+strings.Join(members, ","))
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// boot starts machines, and waits until all replicas are in sync.
func (c *cluster) boot(machines ...machine) {
	c.Helper()
	for _, m := range machines {
		m.Launch()
	}
	for _, m := range c.machines {
		c.must(m.Ready())
		m.Await(m.Name+" is in sync", func() (bool, string) {
			status, reason := m.Get("/insyncz")
			return status == http.StatusOK, reason
		})
	}
}

// syncDisks makes everything so far durable.
func (c *cluster) syncDisks() {
	for _, m := range c.machines {
		m.disk.Sync()
	}
}

// cut takes the power of machines at the same moment. The kernel has just written the segments of the topics that match
// a pattern, which may be empty.
func (c *cluster) cut(written string, machines ...machine) {
	c.Helper()
	for _, m := range machines {
		m.Freeze()
	}
	for _, m := range machines {
		m.Await("it is frozen", m.isFrozen)
		segments, err := filepath.Glob(filepath.Join(m.disk.Path, "log", written+"-*", "*.log"))
		c.must(err)
		for _, name := range segments {
			f, err := os.Open(name)
			c.must(err)
			c.must(errors.Join(f.Sync(), f.Close()))
		}
		m.disk.CutPower(m.Kill)
	}
}

// isFrozen looks at each thread, because one that is in a sync stops later.
func (m machine) isFrozen() (bool, string) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", m.Pid()))
	for _, name := range threads {
		if stat, _ := os.ReadFile(name); !strings.Contains(string(stat), ") T ") {
			return false, string(stat)
		}
	}
	return true, ""
}

// blackOut cuts the power of all machines, and boots them.
func (c *cluster) blackOut(written string) {
	c.Helper()
	c.cut(written, c.machines...)
	c.boot(c.machines...)
}

// wantReplay checks that a power cut has met records that only a journal had.
func (c *cluster) wantReplay() {
	c.Helper()
	hasReplayed := func(m machine) bool { return m.Log.Contains("wrote records from the journal") }
	if !slices.ContainsFunc(c.machines, hasReplayed) {
		c.Error("no start has needed its journal. Has another program run sync?")
	}
}

func (c *cluster) try(line string) (string, error) {
	cmd := exec.Command(testcluster.Binary(), append([]string{"-b", c.machines[0].Addr}, strings.Fields(line)...)...)
	cmd.Env = testcluster.Env()
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c *cluster) run(line string) {
	c.Helper()
	if out, err := c.try(line); err != nil {
		c.Fatalf("klamm %s: %v\n%s", line, err, out)
	}
}

// reportsLoss asks the doctor.
func (c *cluster) reportsLoss() (bool, string) {
	out, _ := c.try("doctor") // it exits with 1 after a finding
	return strings.Contains(out, "records-lost"), out
}

func (c *cluster) options(more ...kgo.Opt) []kgo.Opt {
	var addrs []string
	for _, m := range c.machines {
		addrs = append(addrs, m.Addr)
	}
	return append([]kgo.Opt{kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.TransactionTimeout(5 * time.Second)}, more...)
}

func (c *cluster) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(c.options(options...)...)
	c.must(err)
	c.Cleanup(client.Close)
	return client
}

// write sends values with a new producer, to each partition in turn.
func (c *cluster) write(topic string, values ...string) {
	c.Helper()
	c.send(c.client(), topic, values...)
}

func (c *cluster) send(client *kgo.Client, topic string, values ...string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), testcluster.Patience)
	defer cancel()
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(v)})
	}
	c.must(client.ProduceSync(ctx, records...).FirstErr())
}

// read returns the values up to the present end of a topic, with read_committed. It fails if a transaction hangs.
func (c *cluster) read(topic string, options ...kgo.Opt) (values []string) {
	c.Helper()
	c.readEach(topic, func(r *kgo.Record) { values = append(values, string(r.Value)) }, options...)
	return values
}

func (c *cluster) readEach(topic string, take func(*kgo.Record), options ...kgo.Opt) {
	c.Helper()
	ends := map[int32]int64{}
	testcluster.AwaitNil(c, "the ends of "+topic+" are known", func() error {
		listed, err := c.admin.ListEndOffsets(c.Context(), topic)
		listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
		return cmp.Or(err, listed.Error())
	})
	maps.DeleteFunc(ends, func(_ int32, end int64) bool { return end <= 0 })
	client := c.client(append(options, kgo.ConsumeTopics(topic), kgo.KeepControlRecords())...)
	defer client.Close()
	testcluster.Await(c, "read_committed reaches the ends of "+topic, func() (bool, string) {
		ctx, cancel := context.WithTimeout(c.Context(), time.Second)
		defer cancel()
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				take(r)
			}
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		})
		return len(ends) == 0, fmt.Sprint("by partition, it lacks these: ", ends)
	})
}
