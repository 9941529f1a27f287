//go:build interop

// Package workloads runs ordinary applications against a broker with default limits and little memory. All of them are
// one client, with one principal and one address. They also run against Kafka, to show that they are ordinary.
package workloads

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"klamm/internal/protocol/record"
)

type workload struct {
	name     string
	run      func(*server)
	settings []string
	tls      bool
	// forKafka has settings that only Kafka needs for the workload.
	forKafka []string
}

var (
	largeRecords = []string{"message.max.bytes=104857600", "socket.request.max.bytes=110000000"}
	withRules    = []string{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"}
	// By default, Kafka queues 500 requests of any size. On a busy machine, these exceed its heap.
	boundedQueue = []string{"queued.max.request.bytes=104857600"}
)

var workloads = []workload{
	{name: "short-lived-producers", run: shortLivedProducers},
	{name: "a-transactional-id-for-each-checkpoint", run: checkpoints},
	{name: "throw-away-groups", run: throwAwayGroups},
	{name: "consumers-beside-loaded-offsets", run: loadedOffsets},
	{name: "groups-that-are-deleted", run: deletedGroups},
	{name: "producers-after-a-pause", run: producersAtOnce, forKafka: boundedQueue},
	{name: "large-records-at-once", run: largeRecordsAtOnce, settings: largeRecords},
	{name: "one-huge-record", run: hugeRecord, settings: largeRecords},
	{name: "large-fetches-with-tls", run: largeFetches, tls: true},
	{name: "mirror-maker", run: mirrorMaker},
	{name: "a-large-assignment", run: largeAssignment, settings: largeRecords},
	{name: "a-large-streams-group", run: largeGroup, settings: append([]string{"group.initial.rebalance.delay.ms=3000"}, largeRecords...)},
	{name: "a-fleet-that-reconnects", run: reconnectingFleet},
	{name: "terraform", run: terraform, settings: withRules},
}

func TestWorkloads(t *testing.T) {
	for _, w := range workloads {
		for _, memory := range []int{512, 1024} {
			for _, kind := range []string{"klamm", "kafka"} {
				t.Run(fmt.Sprintf("%s/%s/%dMiB", kind, w.name, memory), func(t *testing.T) {
					s := startServer(t, kind == "kafka", memory, w)
					w.run(s)
					newApplication(s)
					s.checkMemory()
				})
			}
		}
	}
}

// scaled returns the size of a workload for the broker's memory, from its size for 512 MiB.
func (s *server) scaled(n int) int { return n * s.memory / 512 }

// newApplication checks that whatever came before has left room for a new producer and a new group.
func newApplication(s *server) {
	s.createTopic("new", 1)
	s.each(1, 1, func(c client, _ int) error { return c.produceOnce(nil, "new", 1) })
	s.read("new", 1, kgo.ConsumerGroup("new"))
}

// shortLivedProducers are functions or cron jobs: each writes once, and its state stays for a day.
func shortLivedProducers(s *server) {
	s.createTopic("events", 12)
	s.each(8, s.scaled(12_000), func(c client, _ int) error { return c.produceOnce(nil, "events", 12) })
}

// checkpoints is a Flink job, which takes a new transactional id for each subtask and checkpoint.
func checkpoints(s *server) {
	s.createTopic("sink", 16)
	s.each(32, s.scaled(4500), func(c client, i int) error {
		return c.produceOnce(kmsg.StringPtr(fmt.Sprintf("flink-sink-%d-%d", i%32, i/32)), "sink", 16)
	})
}

func throwAwayGroups(s *server) {
	s.createTopic("events", 1)
	s.each(8, s.scaled(25_000), func(c client, i int) error { return c.commit("console-consumer-"+strconv.Itoa(i), "events", 1) })
}

// loadedOffsets is a broker that starts with the offsets of a week. Consumers must join, and join again, while a lag
// exporter reads all offsets.
func loadedOffsets(s *server) {
	groups := s.scaled(2000)
	s.createTopic("wide", 100)
	s.each(8, groups, func(c client, i int) error { return c.commit("old-"+strconv.Itoa(i), "wide", 100) })
	s.restart()
	s.each(8, 200, func(c client, i int) error {
		m := &member{group: "live-" + strconv.Itoa(i), subscription: make([]byte, 100), assignment: make([]byte, 500)}
		_, first := c.rebalance(m)
		_, again := c.rebalance(m)
		return errors.Join(first, again)
	})
	s.each(16, groups, func(c client, i int) error {
		offsets, err := c.admin.FetchOffsets(c.ctx, "old-"+strconv.Itoa(i))
		if err == nil && len(offsets["wide"]) != 100 {
			err = fmt.Errorf("%d offsets", len(offsets["wide"]))
		}
		return err
	})
}

func deletedGroups(s *server) {
	s.createTopic("wide", 100)
	s.each(4, s.scaled(2500), func(c client, i int) error {
		group := "test-run-" + strconv.Itoa(i)
		if err := c.commit(group, "wide", 100); err != nil {
			return err
		}
		_, err := ask(c, &kmsg.DeleteGroupsRequest{Groups: []string{group}}, func(r *kmsg.DeleteGroupsResponse) []int16 { return []int16{r.Groups[0].ErrorCode} })
		return err
	})
}

// writeAtOnce lets producers connect, and then send a record each at the same moment.
func (s *server) writeAtOnce(producers, size int) {
	s.createTopic("large", 1)
	value := make([]byte, size)
	_, _ = rand.Read(value) // never fails
	small, large := batch(record.BuilderOptions{}, nil), batch(record.BuilderOptions{}, value)
	var connected sync.WaitGroup
	connected.Add(producers)
	s.each(producers, producers, func(c client, _ int) error {
		err := c.produce(nil, "large", 1, small)
		connected.Done()
		connected.Wait()
		return errors.Join(err, c.produce(nil, "large", 1, large))
	})
}

func producersAtOnce(s *server)    { s.writeAtOnce(400, 1_000_000) }
func largeRecordsAtOnce(s *server) { s.writeAtOnce(s.scaled(8), 20_000_000) }

func hugeRecord(s *server) {
	s.writeAtOnce(1, s.scaled(30_000_000))
	s.read("large", 2)
}

// largeFetches is a consumer that catches up. With TLS the records pass through the broker's memory.
func largeFetches(s *server) {
	s.createTopic("backlog", 1)
	records := batch(record.BuilderOptions{}, make([]byte, 100_000))
	s.each(4, 1200, func(c client, _ int) error { return c.produce(nil, "backlog", 1, records) })
	s.read("backlog", 1200, kgo.FetchMaxBytes(50<<20), kgo.FetchMaxPartitionBytes(50<<20))
}

// mirrorMaker asks for the settings and the ends of all topics at once.
func mirrorMaker(s *server) {
	topics := make([]string, 3000)
	for i := range topics {
		topics[i] = "source-" + strconv.Itoa(i)
	}
	s.each(1, len(topics)/100, func(c client, i int) error {
		c.admin.SetTimeoutMillis(60000)
		created, err := c.admin.CreateTopics(c.ctx, 1, 1, nil, topics[100*i:100*i+100]...)
		return errors.Join(err, created.Error())
	})
	s.each(2, 4, func(c client, _ int) error {
		described, err := c.admin.DescribeTopicConfigs(c.ctx, topics...)
		if err != nil || len(described) != len(topics) {
			return fmt.Errorf("%d topics are described: %w", len(described), err)
		}
		for _, d := range described {
			if d.Err != nil || len(d.Configs) == 0 {
				return fmt.Errorf("%s has %d settings: %w", d.Name, len(d.Configs), d.Err)
			}
		}
		ends, err := c.admin.ListEndOffsets(c.ctx, topics...)
		return errors.Join(err, ends.Error())
	})
}

func largeAssignment(s *server) {
	s.createTopic("tasks", 1)
	s.each(1, 1, func(c client, _ int) error {
		_, err := c.rebalance(&member{group: "connect", subscription: make([]byte, 1000), assignment: make([]byte, 9_000_000)})
		return err
	})
}

// largeGroup is a Streams application whose threads start together, each with the offsets of many tasks.
func largeGroup(s *server) {
	s.createTopic("tasks", 1)
	members := s.scaled(300)
	s.each(members, members, func(c client, _ int) error {
		m := &member{group: "streams", subscription: make([]byte, 20_000), assignment: make([]byte, 20_000)}
		led, err := c.rebalance(m)
		if err == nil && led > 0 && led < members {
			err = fmt.Errorf("the first generation has %d members", led)
		}
		return err
	})
}

// apiVersionsRequest is the frame of a request of version 0 without a client id.
var apiVersionsRequest = []byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff}

// reconnectingFleet opens the connections of a few hundred applications, and again after all of them were cut.
func reconnectingFleet(s *server) {
	for range 2 {
		conns := make([]net.Conn, 5000)
		var dials errgroup.Group
		dials.SetLimit(40) // below the 50 connections that wait for Kafka by default
		for i := range conns {
			dials.Go(func() (err error) {
				if conns[i], err = net.Dial("tcp", s.broker.Addr); err != nil {
					return err
				}
				_ = conns[i].SetDeadline(time.Now().Add(25 * time.Second)) // an error shows in the next call
				if _, err = conns[i].Write(apiVersionsRequest); err == nil {
					_, err = io.ReadFull(conns[i], make([]byte, 10))
				}
				return err
			})
		}
		err := dials.Wait()
		for _, c := range conns {
			if c != nil {
				_ = c.Close()
			}
		}
		s.must(err)
	}
}

// terraform creates topics and rules, one in each request, ten at a time.
func terraform(s *server) {
	s.each(10, 2000, func(c client, i int) error {
		name := "team-" + strconv.Itoa(i)
		if _, err := c.admin.CreateTopic(c.ctx, 2, 1, map[string]*string{"retention.ms": kmsg.StringPtr("86400000")}, name); err != nil {
			return err
		}
		rule := kadm.NewACLs().Allow("User:" + name).Topics(name).Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
		created, err := c.admin.CreateACLs(c.ctx, rule)
		if err != nil {
			return err
		}
		return created[0].Err
	})
}
