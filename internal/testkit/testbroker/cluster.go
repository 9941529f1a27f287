package testbroker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/klammapi/finding"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// Cluster is a cluster on a store in memory. Its brokers stop and start one by one. Its methods send their requests to
// broker 1, and fail the test at an error.
type Cluster struct {
	*testing.T
	Settings map[string]string  // of the brokers that start next
	Dir      string             // has the Home of each broker
	Engine   *memstore.Engine   // the store of the brokers that start next
	Brokers  map[int32]*Broker  // those that run, by id
	Stores   []*memstore.Client // the connection to the store of each start so far
}

// NewCluster lets the test run in parallel, and starts the brokers with the ids. A test that needs other settings names
// none, and calls Start later.
func NewCluster(t *testing.T, ids ...int32) *Cluster {
	t.Parallel()
	c := &Cluster{T: t, Dir: t.TempDir(), Engine: memstore.New(), Brokers: map[int32]*Broker{}}
	c.Start(ids...)
	return c
}

// NewQuickCluster is like NewCluster, with brokers that apply retention and compaction at once. Each internal topic of
// coordinators has one partition. The brokers keep ACLs, and their clients are super users.
func NewQuickCluster(t *testing.T, ids ...int32) *Cluster {
	c := NewCluster(t)
	c.Settings = map[string]string{
		"log.retention.check.interval.ms":              "50",
		"log.cleaner.backoff.ms":                       "20",
		"replica.fetch.wait.max.ms":                    "50",
		"offsets.topic.num.partitions":                 "1",
		"offsets.topic.replication.factor":             fmt.Sprint(len(ids)),
		"transaction.state.log.num.partitions":         "1",
		"transaction.state.log.replication.factor":     fmt.Sprint(len(ids)),
		"transaction.state.log.min.isr":                "1",
		"share.coordinator.state.topic.num.partitions": "1",
		"group.initial.rebalance.delay.ms":             "0",
		"authorizer.class.name":                        "kafka.security.authorizer.AclAuthorizer",
		"super.users":                                  "User:ANONYMOUS",
	}
	c.Start(ids...)
	return c
}

// Check fails the test at an error.
func (c *Cluster) Check(err error) {
	c.Helper()
	must(c.T, err)
}

// Await polls a condition. If it never holds, the test fails with the log of broker 1.
func (c *Cluster) Await(what string, holds func() bool) {
	c.Helper()
	if !testcluster.Poll(c.T, holds) {
		c.Fatalf("not in time: %s\n%s", what, c.First().Log)
	}
}

// Home returns the directory of a broker. Its log dir is "data" in there.
func (c *Cluster) Home(id int32) string { return filepath.Join(c.Dir, fmt.Sprint(id)) }

// Start starts brokers, and waits until all running ones know each other.
func (c *Cluster) Start(ids ...int32) {
	c.Helper()
	for _, id := range ids {
		settings := Settings(map[string]string{
			"broker.id":                   fmt.Sprint(id),
			"log.trash.disk.percent":      "100",
			"log.segment.delete.delay.ms": "0",
			"log.initial.task.delay.ms":   "1",
			"controlled.shutdown.enable":  "false",
			"replica.fetch.backoff.ms":    "20",
		}, c.Settings)
		store := c.Engine.Client()
		c.Stores = append(c.Stores, store)
		c.Brokers[id] = StartOn(c.T, Config(c.T, c.Home(id), settings), store)
	}
	c.awaitBrokers()
}

// Stop stops brokers, and waits until the others have noticed.
func (c *Cluster) Stop(ids ...int32) {
	c.Helper()
	for _, id := range ids {
		c.Check(c.Brokers[id].Stop())
		delete(c.Brokers, id)
	}
	c.awaitBrokers()
}

// awaitBrokers waits until all running brokers know each other and a running controller.
func (c *Cluster) awaitBrokers() {
	c.Helper()
	for _, b := range c.Brokers {
		seed := b.Client(c).SeedBrokers()[0]
		c.Await("the brokers know each other", func() bool {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(c.Context(), seed)
			return err == nil && len(m.Brokers) == len(c.Brokers) && c.Brokers[m.ControllerID] != nil
		})
	}
}

// First returns broker 1, which must run whenever the test sends requests.
func (c *Cluster) First() *Broker { return c.Brokers[1] }

// Admin returns a new Kafka admin client.
func (c *Cluster) Admin() *kadm.Client { return kadm.NewClient(c.First().Client(c)) }

// Ops returns a new client of the operations that the command line and the console share.
func (c *Cluster) Ops() *ops.Client {
	c.Helper()
	return c.First().Ops(c)
}

// Tool runs one of Kafka's tools, such as "topics --list", and returns all its output.
func (c *Cluster) Tool(line string) string {
	c.Helper()
	return c.First().Tool(c, line, "")
}

// ToolPrints runs one of Kafka's tools, and checks that its output has a text.
func (c *Cluster) ToolPrints(line, text string) {
	c.Helper()
	if out := c.Tool(line); !strings.Contains(out, text) {
		c.Fatalf("%s prints no %q:\n%s", line, text, out)
	}
}

// Create creates a topic with the replicas of each partition, and writes three records to each.
func (c *Cluster) Create(name string, replicas ...[]int32) {
	c.Helper()
	req, topic := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	for n, on := range replicas {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(n), Replicas: on}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	req.Topics, req.TimeoutMillis = append(req.Topics, topic), 30_000
	cl := c.producer()
	resp, err := req.RequestWith(c.Context(), cl)
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		c.Fatalf("create %s: %+v, %v", name, resp, err)
	}
	for n := range replicas {
		c.produce(cl, name, int32(n))
	}
}

// Produce lets a new producer write three records to a partition, each in a batch of its own.
func (c *Cluster) Produce(name string, partition int32) {
	c.Helper()
	c.produce(c.producer(), name, partition)
}

func (c *Cluster) producer() *kgo.Client {
	return c.First().Client(c, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(30*time.Second))
}

func (c *Cluster) produce(cl *kgo.Client, name string, partition int32) {
	c.Helper()
	for range 3 {
		c.Check(cl.ProduceSync(c.Context(), &kgo.Record{Topic: name, Partition: partition}).FirstErr())
	}
}

// Delete deletes a topic, and waits until the running brokers have reported their replicas of it in the trash.
func (c *Cluster) Delete(name string) {
	c.Helper()
	store := c.Engine.Client()
	topic, err := coord.ReadTopic(c.Context(), store, name)
	c.Check(err)
	DeleteTopic(c, c.Admin(), name)
	c.Await("the deletion of "+name, func() bool {
		var reads coord.Reads
		record, marker := reads.TrashedTopic(topic.ID), reads.DeletionMarker(name)
		if reads.Do(c.Context(), store) != nil || marker.Exists() {
			return false
		}
		owesReport := func(id cluster.BrokerID) bool {
			var reads coord.Reads
			report := reads.TrashReport(topic.ID, id)
			return c.Brokers[int32(id)] != nil &&
				(reads.Do(c.Context(), store) != nil || report.Value.Marker != record.Value.Marker)
		}
		return !slices.ContainsFunc(record.Value.Brokers(), owesReport)
	})
}

// Move reassigns partition 0 of a topic, and waits until that is done.
func (c *Cluster) Move(name string, to ...int32) {
	c.Helper()
	adm, req := c.Admin(), kadm.AlterPartitionAssignmentsReq{}
	req.Assign(name, 0, to)
	moved, err := adm.AlterPartitionAssignments(c.Context(), req)
	c.Check(errors.Join(err, moved.Error()))
	c.Await("the move of "+name, func() bool {
		left, err := adm.ListPartitionReassignments(c.Context(), kadm.TopicsSet{name: {0: {}}})
		return err == nil && len(left) == 0
	})
}

// WantEnds waits until all replicas of a topic are in sync, and its partitions have these end offsets.
func (c *Cluster) WantEnds(name string, want ...int64) {
	c.Helper()
	adm := c.Admin()
	lags := func(p kadm.PartitionDetail) bool { return len(p.ISR) < len(p.Replicas) }
	c.Await("all replicas of "+name+" are in sync", func() bool {
		ctx, cancel := context.WithTimeout(c.Context(), time.Second)
		defer cancel()
		topics, err := adm.ListTopics(ctx, name)
		if err != nil || slices.ContainsFunc(topics[name].Partitions.Sorted(), lags) {
			return false
		}
		ends, err := adm.ListEndOffsets(ctx, name)
		var got []int64
		for _, n := range slices.Sorted(maps.Keys(ends[name])) {
			got = append(got, ends[name][n].Offset)
		}
		return errors.Join(err, ends.Error()) == nil && slices.Equal(got, want)
	})
}

// AcknowledgeAll lets a member of the share group g give each record of a topic the same acknowledgement, until the
// test ends.
func (c *Cluster) AcknowledgeAll(topic string, how kgo.AckStatus) {
	cl := c.First().Client(c, kgo.ShareGroup("g"), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(50*time.Millisecond))
	var member sync.WaitGroup
	c.Cleanup(member.Wait)
	member.Go(func() {
		for c.Context().Err() == nil {
			cl.PollFetches(c.Context()).EachRecord(func(r *kgo.Record) { r.Ack(how) })
		}
	})
}

// AwaitFinding waits until the doctor has a finding with the code, or until it has none.
func (c *Cluster) AwaitFinding(code string, want bool) {
	c.Helper()
	client := c.Ops()
	hasCode := func(f finding.Finding) bool { return f.Code == code }
	c.Await("the doctor decides about "+code, func() bool {
		state, err := client.Examine(c.Context())
		return err == nil && slices.ContainsFunc(state.Findings(), hasCode) == want
	})
}

// WantFindings checks what the doctor's findings with the code say.
func (c *Cluster) WantFindings(code string, want ...string) {
	c.Helper()
	state, err := c.Ops().Examine(c.Context())
	c.Check(err)
	var got []string
	for _, f := range state.Findings() {
		if f.Code == code {
			got = append(got, f.What)
		}
	}
	if !slices.Equal(got, want) {
		c.Errorf("%s: got %q, want %q", code, got, want)
	}
}
