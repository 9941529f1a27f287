//go:build interop

package interop

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/streams"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
)

// These tests run testdata/StreamsCounter.java with group.protocol=streams and exactly-once. Its committed output must
// have each count of each word once, in order.

const (
	counterGroup     = "counter"
	counterChangelog = "counter-store-changelog"
	counterWords     = 8
)

var quickStreamsGroups = []string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	"group.streams.min.session.timeout.ms=1000", "group.streams.session.timeout.ms=15000",
	"group.streams.min.heartbeat.interval.ms=100", "group.streams.heartbeat.interval.ms=1000",
	"group.streams.initial.rebalance.delay.ms=0", "log.trash.disk.percent=100"}

func TestAStreamsApplicationCountsExactlyThroughKills(t *testing.T) {
	three := startTrio(t, quickStreamsGroups...)
	c := newCounter(t, three.brokers...)
	c.klamm("config", "set", "group/"+counterGroup, "streams.num.standby.replicas=1")
	a := c.start("a", "group.instance.id=a", "num.stream.threads=2")
	b := c.start("b", "group.instance.id=b")
	c.check("the start", a, b)

	epoch := c.describe().Epoch
	b.Stop()
	b.start()
	c.check("a restart of a static member", a, b)
	if now := c.describe().Epoch; now != epoch || now == 0 {
		t.Errorf("the restart has moved the group from epoch %d to %d", epoch, now)
	}

	c.whileWriting(a.Kill)
	c.check("a kill of an instance", b)
	a.start()
	c.check("its return", a, b)

	coordinator := three.leader("__consumer_offsets", 0)
	c.whileWriting(three.brokers[coordinator].Kill)
	c.check("a kill of the coordinator", a, b)
	three.start(coordinator)

	a.Stop()
	b.Stop()
	checkStreamsRecords(t, three.brokers[three.others(coordinator)[0]])
}

func TestAStreamsApplicationOutlivesTheDeletionOfItsTopics(t *testing.T) {
	for _, autoCreates := range []bool{false, true} {
		t.Run(fmt.Sprint("auto.create.topics.enable=", autoCreates), func(t *testing.T) {
			b := startBroker(t, append(slices.Clone(quickStreamsGroups), fmt.Sprint("auto.create.topics.enable=", autoCreates),
				"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1",
				"transaction.state.log.min.isr=1")...)
			c := newCounter(t, b)
			a := c.start("a")
			c.check("the start", a)
			for _, topic := range []string{"words", counterChangelog} {
				c.write(20_000) // so that a transaction is open
				c.klamm("topic", "delete", topic, "--yes")
				if autoCreates || topic != "words" {
					c.connect()
					c.write(200)
				}
				c.await("the group waits", func() (bool, string) {
					d := c.describe()
					return d.State == "NotReady", d.State
				})
				<-time.After(5 * time.Second) // the length of the accident: with Kafka, the application ends after 2 s
				began := time.Now()
				c.klamm("undo", topic, "--yes")
				if took := time.Since(began); took > 50*time.Second {
					t.Errorf("the undo has waited %v for a thread that repeats its commit until max.block.ms", took)
				}
				c.connect()
				c.check("the undo of "+topic, a)
			}
			// Only the changelog has the state now.
			a.Stop()
			c.check("a start without state", c.start("b"))
		})
	}
}

// counter is the application, its input and its output.
type counter struct {
	t         *testing.T
	brokers   []*broker
	library   library
	instances []*application
	client    *kgo.Client
	output    *kgo.Client
	written   map[string]int
	counted   map[string]int
}

func newCounter(t *testing.T, brokers ...*broker) *counter {
	c := &counter{t: t, brokers: brokers, library: javaLibrary(t, "KAFKA_STREAMS_JARS", "StreamsCounter"),
		written: map[string]int{}, counted: map[string]int{}}
	c.connect()
	if made, err := kadm.NewClient(c.client).CreateTopics(t.Context(), 4, -1, nil, "words", "counts"); err != nil || made.Error() != nil {
		t.Fatal(err, made.Error())
	}
	c.output = client(t, brokers[0], kgo.SeedBrokers(c.addresses()...), kgo.ConsumeTopics("counts"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100*time.Millisecond))
	return c
}

func (c *counter) addresses() (all []string) {
	for _, b := range c.brokers {
		all = append(all, b.Addr)
	}
	return all
}

// connect replaces the test's own client, which would keep the id of a topic.
func (c *counter) connect() {
	c.client = client(c.t, c.brokers[0], kgo.SeedBrokers(c.addresses()...), kgo.AllowAutoTopicCreation(),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
}

func (c *counter) klamm(args ...string) {
	c.t.Helper()
	command(c.t, testcluster.Binary(), append(args, "--bootstrap-server", strings.Join(c.addresses(), ","))...).ok(c.t)
}

// start starts an instance, whose name is also the host of its endpoint.
func (c *counter) start(name string, settings ...string) *application {
	a := &application{Node: testcluster.NewNode(c.t, name)}
	settings = append(settings, "bootstrap.servers="+strings.Join(c.addresses(), ","), "application.server="+name+":1")
	a.start = func() { c.library(a.Node, settings...) }
	a.start()
	c.instances = append(c.instances, a)
	return a
}

func (c *counter) write(n int) {
	var records []*kgo.Record
	for i := range n {
		word := fmt.Sprint("w", i/3%counterWords)
		records = append(records, &kgo.Record{Topic: "words", Value: []byte(word)})
		c.written[word]++
	}
	if err := c.client.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Error(err)
	}
}

// whileWriting calls a function while the application has work.
func (c *counter) whileWriting(do func()) {
	var writer sync.WaitGroup
	begun := make(chan struct{})
	writer.Go(func() {
		for i := range 100 {
			c.write(50)
			if i == 50 {
				close(begun)
			}
		}
	})
	<-begun
	do()
	writer.Wait()
}

func (c *counter) describe() kmsg.StreamsGroupDescribeResponseGroup {
	return describeStreamsGroup(c.t, c.client, counterGroup)
}

// describeStreamsGroup asks each broker, because franz-go does not find the coordinator for this request.
func describeStreamsGroup(t *testing.T, cl *kgo.Client, id string) (d kmsg.StreamsGroupDescribeResponseGroup) {
	req := kmsg.NewPtrStreamsGroupDescribeRequest()
	req.Groups = []string{id}
	for _, b := range cl.SeedBrokers() {
		resp, err := req.RequestWith(t.Context(), b)
		if err == nil && resp.Groups[0].ErrorCode == 0 {
			return resp.Groups[0]
		}
	}
	return d
}

// await also fails if an instance reports an error.
func (c *counter) await(what string, holds func() (bool, string)) {
	c.t.Helper()
	testcluster.Await(c.t, what, func() (bool, string) {
		for _, a := range c.instances {
			if i := slices.IndexFunc(a.Log.Lines(), func(l string) bool { return strings.HasPrefix(l, "error ") }); i >= 0 {
				c.t.Fatalf("before %s, instance %s has the %s", what, a.Name, a.Log.Lines()[i])
			}
		}
		return holds()
	})
}

// check writes some words, and waits until the output and the queries of the running instances have all counts.
func (c *counter) check(after string, running ...*application) {
	c.t.Helper()
	began := time.Now()
	c.write(100)
	c.await("the counts are complete after "+after, func() (bool, string) {
		c.readOutput(after)
		return maps.Equal(c.counted, c.written), fmt.Sprint(c.counted, " of ", c.written)
	})
	known := map[string]string{}
	for _, a := range running {
		a.news()
	}
	c.await("queries find each count and its standby after "+after, func() (bool, string) {
		hosts := map[string]bool{}
		for i, a := range running {
			standbys := "[]"
			if len(running) == 2 {
				standbys = "[" + running[1-i].Name + "]"
			}
			for _, line := range a.news() {
				if f := strings.Fields(line); len(f) == 4 && f[0] == "knows" && f[2] == strconv.Itoa(c.written[f[1]]) && f[3] == standbys {
					known[f[1]] = a.Name
				}
			}
		}
		for _, host := range known {
			hosts[host] = true
		}
		d := c.describe()
		return len(known) == counterWords && len(hosts) == len(running) && d.State == "Stable", fmt.Sprint(known, d.State)
	})
	c.t.Logf("%s: %v", after, time.Since(began).Round(time.Second))
}

func (c *counter) readOutput(after string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 100*time.Millisecond)
	defer cancel()
	for _, r := range c.output.PollFetches(ctx).Records() {
		word := string(r.Key)
		c.counted[word]++
		if string(r.Value) != strconv.Itoa(c.counted[word]) || c.counted[word] > c.written[word] {
			c.t.Fatalf("after %s, count number %d of %s is %s, and %d were written", after, c.counted[word], word, r.Value,
				c.written[word])
		}
	}
}

// checkStreamsRecords checks that Kafka's classes read the broker's records and write the same bytes, and that a core
// understands the records of Kafka's coordinator.
func checkStreamsRecords(t *testing.T, b *broker) {
	lines := compareGroupRecords(t, b, "streams", 1, 17, 19, 20, 21, 22, 23)
	core := group.New(group.Config{}, streams.New(streams.Config{
		Settings: func(string) streams.Settings { return streams.Settings{SessionTimeoutMs: 45_000} }}))
	core.SetTopics(topicNine{})
	loadLines(t, core, lines)
	got := fmt.Sprintln(core.Step(0, group.Loaded{}))
	d := core.Step(0, streams.Describe{Group: "g"})[0].(group.Reply).Value.(streams.Description)
	m := d.Members[0]
	endpoint := *m.Endpoint
	m.Endpoint = nil
	got += fmt.Sprintln(d.State, d.Epoch, d.AssignmentEpoch, d.Topology) + fmt.Sprintln(m, endpoint)
	for p := range nine.Partitions { // the epochs of the tasks decide
		fetch := group.FetchOffsets{Group: "g", MemberID: "m", MemberEpoch: 4, Partitions: []cluster.TopicPartition{{Topic: "t", Partition: p}}}
		got += fmt.Sprintln(core.Step(0, fetch)[0].(group.Reply).Value.(group.FetchOffsetsResult).Err)
	}
	const want = `[{{1 g m} 45000} {{4 g m} 1000}]
Assigning 8 7 {3 [{0 [t] [] [{log 0 2 [{cleanup.policy compact}]}] [r] [{r 3 0 []}] [{[0] [] [0]}]}]}
{m i r c /h 6 3 p <nil> [{zone z}] [] [] [[{0 [0 1]}] [{0 [3]}] [{0 [4]}]] [[{0 [0 1]}] [{0 [2]}] []]} {host 40000}
NONE
STALE_MEMBER_EPOCH
NONE
`
	if got != want {
		t.Errorf("Kafka's records yield\n%swant\n%s", got, want)
	}
}
