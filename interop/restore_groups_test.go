//go:build interop

package interop

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testcluster"
)

// The accidents of these tests.
const (
	stepDeletion = "deletion"
	stepPowerCut = "power cut"
	stepStandIn  = "stand-in"
	stepBack     = "reset back"
	stepForward  = "reset forward"
)

// Errors that an application may get while its topic is deleted, or its broker is down.
var (
	isMissingTopic = regexp.MustCompile(`(?i)UNKNOWN_TOPIC|unknown topic|does not exist|does not host`)
	isBrokerDown   = regexp.MustCompile(`(?i)connection (refused|reset)|broken pipe|EOF|run out of available brokers|closed network connection`)
	// franz-go reports that a log has become shorter, and continues at its end.
	isPowerCut = regexp.MustCompile(isBrokerDown.String() + `|lost records; the client consumed to offset`)
)

// clientKind is a client with its limits. The table of clients in docs/reference/clients.md states the same.
type clientKind struct {
	name      string
	library   library
	protocols []string

	endsIn         []string // the steps in which its client gives up, so that the application is restarted
	ignoresStandIn bool     // it keeps the id or the positions of a deleted topic, and so may not read the next one
	// restartsAfterMerge is set if it ignores partitions whose topic id its cached metadata lacks.
	restartsAfterMerge bool
	// deliversBuffer is set if it prefetches without a limit, and delivers those records also after a revocation. So
	// only a reset backwards can show that it follows.
	deliversBuffer bool
	// isStreams is set if its members keep their partitions until they are removed. So it refuses a live reset, and after
	// a merge it reads from its positions in the stand-in for a moment.
	isStreams bool
}

func clientKinds(t *testing.T) []clientKind {
	all := []string{"eager", "cooperative", "consumer"}
	accidents := []string{stepDeletion, stepStandIn, stepPowerCut}
	streams := javaLibrary(t, "KAFKA_STREAMS_JARS", "StreamsApplication")
	inGo := buildGoClient(t, "./application")
	return []clientKind{
		{name: "java", library: javaLibrary(t, "KAFKA_JARS_4_4_0", "Application"), protocols: all},
		{name: "librdkafka", library: pythonLibrary(t, "confluent"), protocols: all},
		{name: "kafka-python", library: pythonLibrary(t, "kafkapython"), protocols: all[:2]},
		{name: "aiokafka", library: pythonLibrary(t, "aiokafka"), protocols: all[:1]},
		{name: "franz-go", library: program(inGo, "franz-go"), protocols: all, ignoresStandIn: true},
		{name: "sarama", library: program(inGo, "sarama"), protocols: all[:2]},
		{name: "kafka-go", library: program(inGo, "kafka-go"), protocols: all[:1], ignoresStandIn: true},
		{name: "kafkajs", library: nodeLibrary(t, "kafkajs"), protocols: all[:1]},
		{name: "platformatic", library: nodeLibrary(t, "@platformatic/kafka"), protocols: all[:1],
			endsIn: accidents, ignoresStandIn: true, deliversBuffer: true},
		{name: "platformatic", library: nodeLibrary(t, "@platformatic/kafka"), protocols: all[2:],
			endsIn: accidents, ignoresStandIn: true, restartsAfterMerge: true, deliversBuffer: true},
		{name: "streams", library: streams, protocols: all[1:2], endsIn: []string{stepDeletion, stepStandIn}, isStreams: true},
		{name: "streams", library: streams, protocols: []string{"streams"}, ignoresStandIn: true},
	}
}

// In these tests, a group of two members for each client and rebalance protocol reads one topic. No group may skip a
// record, get one again that it had committed, or see an error that its client is not known for.

func TestEveryClientLivesThroughADeletionAPowerCutAndLiveResets(t *testing.T) {
	// Partition 1 stays empty, so no group has committed an offset there when the topic is deleted.
	s := startShop(t, "auto.create.topics.enable=false", 0, 2)
	s.step(stepDeletion, s.deleteAndUndo)
	s.step(stepPowerCut, s.cutPower)
	s.step(stepBack, s.resetBack)
	s.step(stepForward, s.resetForward)
}

// The merge has its own clients. librdkafka does not read a stand-in if it has seen a higher leader epoch, and franz-go
// stops validating its positions once it has seen another topic id.
func TestEveryClientLivesThroughAMerge(t *testing.T) {
	s := startShop(t, "auto.create.topics.enable=true", 0, 1, 2)
	s.step(stepStandIn, s.mergeStandIn)
}

// startShop returns when all groups have committed the first records of some partitions.
func startShop(t *testing.T, setting string, partitions ...int32) *shop {
	b := newBroker(t, "broker.id=1", setting, "log.trash.disk.percent=100", "offsets.topic.num.partitions=1",
		"offsets.topic.replication.factor=1")
	b.Enter = testcluster.AfterABoot()
	b.Set("log.flush.interval.messages=9223372036854775807") // or no power cut could take records
	b.Start()
	s := &shop{t: t, broker: b}
	s.klamm("topic", "create", shopTopic, "--partitions", "3")
	for _, kind := range clientKinds(t) {
		for _, protocol := range kind.protocols {
			g := &runningGroup{clientKind: kind, id: kind.name + "-" + protocol, read: map[int]int{}}
			for range 2 {
				m := startApplication(t, kind.library, b, protocol, g.id, shopTopic)
				m.isBlameless, g.members = true, append(g.members, m)
			}
			s.groups = append(s.groups, g)
		}
	}
	s.connect()
	s.awaitMembers()
	s.catchUp(partitions...)
	s.write(100, partitions...)
	s.catchUp(partitions...)
	if t.Failed() {
		t.FailNow()
	}
	return s
}

// deleteAndUndo deletes the topic with unread records, while nobody can create it again.
func (s *shop) deleteAndUndo() expectation {
	first := s.next
	s.whileFrozen(func() {
		s.writeUnread(0, 2)
		s.klamm("topic", "delete", shopTopic, "--yes")
	})
	<-time.After(10 * time.Second) // the length of the accident, in which each member has had a heartbeat and a commit
	s.klamm("undo", shopTopic, "--yes")
	s.write(10, 0, 1, 2)
	return expectation{from: first, errors: isMissingTopic}
}

// cutPower takes records that all groups have committed. Before the members are back, partition 0 has more records
// than it had, and partition 1 has fewer.
func (s *shop) cutPower() expectation {
	sizes := map[string]int64{}
	for _, p := range []string{"-0", "-1"} {
		logs, err := filepath.Glob(filepath.Join(s.broker.logDir(), shopTopic+p, "*.log"))
		s.check(err)
		log := slices.Max(logs)
		info, err := os.Stat(log)
		s.check(err)
		sizes[log] = info.Size()
	}
	s.write(50, 0, 1)
	s.catchUp(0, 1, 2)
	s.forget()
	first := s.next
	s.whileFrozen(func() {
		s.broker.Kill()
		for log, size := range sizes {
			s.check(os.Truncate(log, size))
		}
		s.broker.Start()
		s.connect()
		s.write(300, 0)
		s.write(10, 1, 2)
	})
	s.isDraining = true
	return expectation{from: first, errors: isPowerCut}
}

// mergeStandIn deletes the topic with unread records. A producer auto-creates it, and the members read that topic.
func (s *shop) mergeStandIn() expectation {
	first := s.next
	s.whileFrozen(func() {
		s.writeUnread(0, 1, 2)
		s.klamm("topic", "delete", shopTopic, "--yes")
		s.connect()
		s.write(1, 0)
	})
	// The members' positions in partition 0 will be beyond their former ones, and in the others before them.
	s.write(s.next, 0)
	readers := slices.DeleteFunc(slices.Clone(s.groups), func(g *runningGroup) bool { return g.ignoresStandIn })
	s.awaitReading(readers, 0, 1, 2)
	s.klamm("undo", shopTopic, "--yes")
	for _, g := range s.groups {
		if g.restartsAfterMerge {
			g.kill()
		}
	}
	s.connect()
	s.write(10, 0, 1, 2)
	return expectation{from: first, errors: isMissingTopic}
}

// resetBack makes the groups read their last records again.
func (s *shop) resetBack() expectation {
	first, offsets := s.next, klammapi.Offsets{shopTopic: s.ends()}
	s.write(20, 0, 1, 2)
	s.catchUp(0, 1, 2)
	for _, g := range s.groups {
		if !g.isStreams {
			clear(g.read)
		}
	}
	s.reset(offsets.String())
	s.isDraining = true
	return expectation{from: first}
}

// resetForward skips a backlog that would take the members minutes.
func (s *shop) resetForward() expectation {
	s.groups = slices.DeleteFunc(s.groups, func(g *runningGroup) bool {
		if g.isStreams {
			g.kill()
		}
		return g.isStreams
	})
	backlog := s.next
	var last []int
	for p := range int32(3) {
		s.writeValues(10_000, " "+strings.Repeat("x", 1000), p)
		last = append(last, s.next-1)
	}
	first, offsets := s.next, klammapi.Offsets{shopTopic: s.ends()}
	s.write(10, 0, 1, 2)
	s.reset(offsets.String())
	return expectation{from: first, optionalFrom: backlog, unread: last}
}

// reset resets all groups at once.
func (s *shop) reset(to string) {
	var all sync.WaitGroup
	for _, g := range s.groups {
		all.Go(func() {
			began := time.Now()
			r := s.broker.klamm("group", "reset-offsets", g.id, "--live", "--to", to, "--yes", "--timeout", "2m",
				"--bootstrap-server", s.broker.Addr)
			s.t.Logf("%s: the reset took %v", g.id, time.Since(began).Round(time.Second))
			if isRefused := strings.Contains(r.stderr, "Kafka Streams"); isRefused != g.isStreams || !isRefused && r.exit != 0 {
				s.blame(g, fmt.Sprintf("is reset with exit code %d: %s", r.exit, r.stderr))
			}
		})
	}
	all.Wait()
}

const shopTopic = "orders"

// shop is a topic with numbered records, and the groups that read it.
type shop struct {
	t      *testing.T // of the present step
	broker *broker
	groups []*runningGroup
	client *kgo.Client
	next   int // the number of the next record
	// isDraining is set after a reset for which commits may be work in flight.
	isDraining bool
}

// runningGroup is a group with what its members have reported in the present step.
type runningGroup struct {
	clientKind
	id      string
	members []*application
	read    map[int]int // how often, by number
	errors  []string
	ended   int
	restart time.Time // of the last member that had ended
}

func (g *runningGroup) kill() {
	for _, m := range g.members {
		m.Kill()
	}
}

// expectation says what a group gets in a step.
type expectation struct {
	from         int            // it gets each record from this number on, and none before
	optionalFrom int            // if not 0, it may also get those from this number on
	unread       []int          // but not these
	errors       *regexp.Regexp // that the application may see; nil for none
}

// step runs an accident, waits for the groups, and checks what each has got.
func (s *shop) step(name string, accident func() expectation) {
	outer := s.t
	defer func() { s.t = outer }()
	outer.Run(name, func(t *testing.T) {
		s.t = t
		s.forget()
		want := accident()
		s.catchUp(0, 1, 2)
		for _, g := range s.groups {
			for _, fault := range g.faults(name, want, s.next) {
				s.blame(g, fault)
			}
		}
	})
}

func (g *runningGroup) faults(step string, want expectation, end int) (faults []string) {
	var skipped, repeated []int
	for n := range end {
		switch isOptional := want.optionalFrom > 0 && n >= want.optionalFrom; {
		case n >= want.from && g.read[n] == 0:
			skipped = append(skipped, n)
		case n < want.from && !isOptional && g.read[n] > 0:
			repeated = append(repeated, n)
		}
	}
	if len(skipped) > 0 {
		faults = append(faults, fmt.Sprintf("has skipped %d records, from number %d to %d", len(skipped), skipped[0], slices.Max(skipped)))
	}
	if len(repeated) > 0 && !(g.isStreams && step == stepStandIn) {
		faults = append(faults, fmt.Sprintf("has got %d old records again, from number %d to %d", len(repeated), repeated[0], slices.Max(repeated)))
	}
	if !g.deliversBuffer && slices.ContainsFunc(want.unread, func(n int) bool { return g.read[n] > 0 }) {
		faults = append(faults, "has read the backlog to its end")
	}
	if slices.Contains(g.endsIn, step) {
		return faults
	}
	if g.ended > 0 {
		faults = append(faults, fmt.Sprintf("has ended %d times", g.ended))
	}
	slices.Sort(g.errors)
	for _, text := range slices.Compact(g.errors) {
		if want.errors == nil || !want.errors.MatchString(text) {
			faults = append(faults, "has got the "+text)
		}
	}
	return faults
}

// blame fails the test, which then keeps the logs of the group's members.
func (s *shop) blame(g *runningGroup, fault string) {
	s.t.Helper()
	s.t.Errorf("%s %s", g.id, fault)
	for _, m := range g.members {
		m.isBlameless = false
	}
}

// supervise takes the members' reports, and restarts those that have ended.
func (s *shop) supervise() {
	for _, g := range s.groups {
		for _, m := range g.members {
			hasEnded := !m.Running()
			for _, line := range m.news() {
				if _, _, n, ok := parseProgress(line); ok {
					g.read[n]++
				} else if strings.HasPrefix(line, "error ") {
					g.errors = append(g.errors, line)
				}
			}
			if hasEnded && time.Since(g.restart) > time.Second {
				g.ended, g.restart = g.ended+1, time.Now()
				m.start()
			}
		}
	}
}

// forget drops the reports so far.
func (s *shop) forget() {
	s.supervise()
	for _, g := range s.groups {
		g.read, g.errors, g.ended = map[int]int{}, nil, 0
	}
}

// await waits until a condition holds for some groups. It reports those for which it never does.
func (s *shop) await(what string, groups []*runningGroup, holds func(*runningGroup) bool, meanwhile func()) {
	s.t.Helper()
	waiting := slices.Clone(groups)
	testcluster.Poll(s.t, func() bool {
		s.supervise()
		waiting = slices.DeleteFunc(waiting, holds)
		if len(waiting) > 0 && meanwhile != nil {
			meanwhile()
		}
		return len(waiting) == 0
	})
	for _, g := range waiting {
		s.blame(g, "never "+what)
	}
}

func (s *shop) awaitMembers() {
	s.t.Helper()
	s.await("is stable with two members", s.groups, func(g *runningGroup) bool {
		described, err := kadm.NewClient(s.client).DescribeGroups(s.t.Context(), g.id)
		if d := described[g.id]; err == nil && d.State == "Stable" && len(d.Members) == 2 {
			return true
		}
		if d := describeStreamsGroup(s.t, s.client, g.id); d.State == "Stable" && len(d.Members) == 2 {
			return true
		}
		newer, err := kadm.NewClient(s.client).DescribeConsumerGroups(s.t.Context(), g.id)
		return err == nil && newer[g.id].State == "Stable" && len(newer[g.id].Members) == 2
	}, nil)
}

// awaitReading writes a record to some partitions each second, until the groups have got one from each. A member that
// begins at the end of a partition misses the first ones.
func (s *shop) awaitReading(groups []*runningGroup, partitions ...int32) {
	s.t.Helper()
	first, written := s.next, time.Time{}
	s.await("reads new records", groups, func(g *runningGroup) bool {
		got := map[int]bool{}
		for n := first; n < s.next; n++ {
			if g.read[n] > 0 {
				got[(n-first)%len(partitions)] = true
			}
		}
		return len(got) == len(partitions)
	}, func() {
		if time.Since(written) >= time.Second {
			s.write(1, partitions...)
			written = time.Now()
		}
	})
}

// catchUp waits until the groups read some partitions, and have committed their ends.
func (s *shop) catchUp(partitions ...int32) {
	s.t.Helper()
	s.awaitReading(s.groups, partitions...)
	if s.isDraining { // most clients do not repeat a commit that the coordinator has discarded
		<-time.After(time.Minute)
		s.isDraining = false
		s.awaitReading(s.groups, partitions...)
	}
	ends := s.ends()
	s.await("commits all records", s.groups, func(g *runningGroup) bool {
		committed, err := kadm.NewClient(s.client).FetchOffsets(s.t.Context(), g.id)
		return err == nil && !slices.ContainsFunc(partitions, func(p int32) bool {
			o, _ := committed.Lookup(shopTopic, p)
			return o.At != ends[p] || g.read[s.next-len(partitions)+slices.Index(partitions, p)] == 0
		})
	}, nil)
	s.supervise()
}

// whileFrozen suspends all members for the time of a function, as a long pause of their runtimes would.
func (s *shop) whileFrozen(do func()) {
	for _, g := range s.groups {
		for _, m := range g.members {
			m.Freeze()
			defer m.Thaw()
		}
	}
	do()
}

// connect replaces the test's own client, which would keep the id of a topic.
func (s *shop) connect() {
	s.client = client(s.broker.t, s.broker, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(100<<10), testcluster.OffsetsByName())
}

// write writes n records to each of some partitions.
func (s *shop) write(n int, partitions ...int32) { s.writeValues(n, "", partitions...) }

// writeUnread writes twice, because the fetches that frozen members have sent get the first records.
func (s *shop) writeUnread(partitions ...int32) {
	s.write(1, partitions...)
	s.write(40, partitions...)
}

func (s *shop) writeValues(n int, suffix string, partitions ...int32) {
	var records []*kgo.Record
	for _, p := range partitions {
		for range n {
			records = append(records, &kgo.Record{Topic: shopTopic, Partition: p, Value: fmt.Append(nil, s.next, suffix)})
			s.next++
		}
	}
	s.check(s.client.ProduceSync(s.t.Context(), records...).FirstErr())
}

func (s *shop) ends() map[int32]int64 {
	listed, err := kadm.NewClient(s.client).ListEndOffsets(s.t.Context(), shopTopic)
	s.check(err)
	s.check(listed.Error())
	ends := map[int32]int64{}
	listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
	return ends
}

func (s *shop) klamm(args ...string) {
	s.t.Helper()
	command(s.t, testcluster.Binary(), append(args, "--bootstrap-server", s.broker.Addr)...).ok(s.t)
}

func (s *shop) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
