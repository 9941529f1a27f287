//go:build interop

package interop

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/classic"
	"klamm/internal/broker/group/consumer"
	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testcluster"
)

// quickConsumerGroups are settings with which members of the consumer protocol soon learn of changes.
var quickConsumerGroups = []string{"group.consumer.heartbeat.interval.ms=200", "group.consumer.min.heartbeat.interval.ms=200",
	"group.consumer.assignment.interval.ms=100"}

// mixedGroup is a group of foreign members whose topic gets records after each change.
type mixedGroup struct {
	*foreignMembers
	name string // of the topic, too
	cl   *kgo.Client
	adm  *kadm.Client
	ends []int
}

func newMixedGroup(f *foreignMembers, b *broker, name string) *mixedGroup {
	cl := client(f.t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	g := &mixedGroup{foreignMembers: f, name: name, cl: cl, adm: kadm.NewClient(cl), ends: make([]int, 7)}
	if _, err := g.adm.CreateTopic(f.t.Context(), int32(len(g.ends)), 1, nil, name); err != nil {
		f.t.Fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.reads)
	return g
}

func (g *mixedGroup) add(protocol string, names ...string) {
	for _, name := range names {
		g.join(name, g.name, g.name, protocol)
	}
}

// check waits until the group is stable with a type. It then must read and commit new records, and no old one again.
func (g *mixedGroup) check(what, groupType string) {
	g.t.Helper()
	ctx := g.t.Context()
	what = g.name + ": " + what
	g.awaitShares(what, len(g.ends))
	testcluster.Await(g.t, "the group is stable and "+groupType+" after "+what, func() (bool, string) {
		listed, err := g.adm.ListGroupsByType(ctx, []string{groupType}, "Stable")
		return slices.Contains(listed.Groups(), g.name), fmt.Sprint(listed, err)
	})
	g.awaitShares(what, len(g.ends))
	var records []*kgo.Record
	for p := range g.ends {
		records = append(records, &kgo.Record{Topic: g.name, Partition: int32(p), Value: []byte("x")})
		g.ends[p]++
	}
	if err := g.cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		g.t.Fatal(err)
	}
	if again := g.awaitReads(what, g.ends); again > 0 {
		g.t.Fatalf("%d records were read again after %s", again, what)
	}
	testcluster.Await(g.t, "all is committed after "+what, func() (bool, string) {
		offsets, err := g.adm.FetchOffsets(ctx, g.name)
		for p, end := range g.ends {
			if o, _ := offsets.Lookup(g.name, int32(p)); o.At != int64(end) {
				return false, fmt.Sprint(offsets, err)
			}
		}
		return true, ""
	})
}

func (g *mixedGroup) epoch() int32 {
	described, err := g.adm.DescribeConsumerGroups(g.t.Context(), g.name)
	if err != nil || described.Error() != nil {
		g.t.Fatal(err, described.Error())
	}
	return described[g.name].Epoch
}

// Members of three clients share one group. It goes from the classic protocol to the consumer protocol and back while
// they run, and outlasts a restart of its broker and the deletion of its topic.
func TestClientsOfBothProtocolsShareAGroup(t *testing.T) {
	t.Parallel()
	b := startGroupBroker(t, append([]string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "auto.create.topics.enable=false"}, quickConsumerGroups...)...)
	f := startForeignMembers(t, b.Addr)
	for _, assignor := range []string{"range", "cooperative-sticky"} {
		g := newMixedGroup(f, b, assignor)
		old := []string{"rdkafka-old", "java-old", "franz-old"}
		g.add(assignor, old[0]) // it leads
		g.check("its start", "classic")
		g.add(assignor, old[1:]...)
		g.check("more classic members", "classic")
		modern := []string{"java-txn", "rdkafka-new", "franz-new"}
		g.add("consumer", modern...)
		g.check("the upgrade", "consumer")
		for _, name := range modern {
			g.leave(name)
		}
		g.check("the downgrade", "classic")
		for _, name := range old {
			g.leave(name)
		}
	}

	g := newMixedGroup(f, b, "modern")
	static := []string{"java-static-pattern", "rdkafka-static-pattern", "franz-static-pattern"}
	g.add("consumer", static...)
	g.check("its start", "consumer")
	epoch := g.epoch()
	for _, name := range static {
		g.leave(name)
		g.add("consumer", name)
	}
	g.check("restarts of static members", "consumer")
	b.Kill()
	b.Start()
	g.check("a restart of the broker", "consumer")
	if now := g.epoch(); now != epoch {
		t.Errorf("restarts have moved the group from epoch %d to %d", epoch, now)
	}
	g.checkDeletion(b)
	checkGroupRecords(t, b)
}

// checkDeletion checks that a deleted topic leaves no assignment, and comes back with its offsets.
func (g *mixedGroup) checkDeletion(b *broker) {
	b.klamm("topic", "delete", g.name, "--yes", "--bootstrap-server", b.Addr).ok(g.t)
	g.await("the members give up a deleted topic", func() (bool, string) {
		for _, share := range g.has {
			if len(share) > 0 {
				return false, fmt.Sprint(g.has)
			}
		}
		return true, ""
	})
	for _, name := range []string{"java-static-pattern", "rdkafka-static-pattern", "franz-static-pattern"} {
		g.leave(name) // the offsets return a moment after the topic
	}
	testcluster.Await(g.t, "the topic is restored", func() (bool, string) {
		r := b.klamm("trash", "restore", g.name, "--bootstrap-server", b.Addr)
		return r.exit == 0, r.stderr
	})
	testcluster.Await(g.t, "the offsets are back", func() (bool, string) {
		offsets, err := g.adm.FetchOffsets(g.t.Context(), g.name)
		return len(offsets[g.name]) == len(g.ends), fmt.Sprint(offsets, err)
	})
	g.add("consumer", "java-static-pattern", "rdkafka-static-pattern", "franz-static-pattern")
	g.check("the restoration of its topic", "consumer")
}

// checkGroupRecords checks that Kafka's classes read the broker's records and write the same bytes, and that a core
// understands the records of Kafka's coordinator.
func checkGroupRecords(t *testing.T, b *broker) {
	checkKafkasRecords(t, compareGroupRecords(t, b, "consumer", 1, 2, 3, 5, 6, 7, 8, 16))
}

// compareGroupRecords passes the broker's records, which must have values of the given types, through Kafka's classes.
// It returns the records that Kafka's coordinator makes for a group of a type.
func compareGroupRecords(t *testing.T, b *broker, groupType string, want ...byte) []string {
	cl := client(t, b, kgo.ConsumeTopics(cluster.GroupOffsetsTopic), kgo.KeepControlRecords())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var ours []string
	types := map[byte]bool{}
	for done := false; !done; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			for _, r := range p.Records {
				if done = r.Offset+1 >= p.HighWatermark; r.Attrs.IsControl() {
					continue
				}
				value := "-"
				if r.Value != nil {
					value, types[r.Key[1]] = hex.EncodeToString(r.Value), true
				}
				ours = append(ours, hex.EncodeToString(r.Key)+" "+value)
			}
		})
	}
	if got := slices.Sorted(maps.Keys(types)); !slices.Equal(got, want) {
		t.Errorf("the log has values of the types %v, want %v", got, want)
	}
	args := append(testcluster.JavaOptions(testcluster.Installed(t, "KAFKA_JARS_4_4_0")), filepath.Join("testdata", "GroupRecords.java"), groupType)
	theirs := strings.Split(strings.TrimSpace(commandInput(t, strings.Join(ours, "\n"), "java", args...).ok(t)), "\n")
	for i, line := range ours {
		if line != theirs[i] {
			t.Fatalf("klamm writes %s, and Kafka %s", line, theirs[i])
		}
	}
	return theirs[len(ours):]
}

func loadLines(t *testing.T, core *group.Core, lines []string) {
	for _, line := range lines {
		var r group.LoadRecord
		if _, err := fmt.Sscanf(line, "%x %x", &r.Key, &r.Value); err != nil {
			t.Fatal(line, err)
		}
		core.Step(0, r)
	}
}

// topicNine is a cluster with the topic of GroupRecords.java.
type topicNine struct{ group.Topics }

var nine = group.Topic{Name: "t", ID: cluster.TopicID{15: 9}, Partitions: 3}

func (topicNine) Version() uint64                             { return 1 }
func (topicNine) ByName(name string) (group.Topic, bool)      { return nine, name == nine.Name }
func (topicNine) ByID(id cluster.TopicID) (group.Topic, bool) { return nine, id == nine.ID }

func checkKafkasRecords(t *testing.T, lines []string) {
	core := group.New(group.Config{}, consumer.New(consumer.Config{Assignors: []string{"uniform", "range"},
		Settings: func(string) consumer.Settings { return consumer.Settings{SessionTimeoutMs: 45_000} }}), classic.New(classic.Config{}))
	core.SetTopics(topicNine{})
	loadLines(t, core, lines)
	got := fmt.Sprint(core.Step(0, group.Loaded{}), "\n")
	d := core.Step(0, consumer.Describe{Group: "g"})[0].(group.Reply).Value.(consumer.Description)
	got += fmt.Sprintln(d.State, d.Epoch, d.AssignmentEpoch, d.Assignor)
	for _, m := range d.Members {
		got += strings.ReplaceAll(fmt.Sprintln(m), nine.ID.String()+" ", "")
	}
	for p := range nine.Partitions { // the epochs of the partitions decide
		fetch := group.FetchOffsets{Group: "g", MemberID: "new", MemberEpoch: 4, Partitions: []cluster.TopicPartition{{Topic: "t", Partition: p}}}
		got += fmt.Sprintln(core.Step(0, fetch)[0].(group.Reply).Value.(group.FetchOffsetsResult).Err)
	}
	const want = `[{{1 g new} 45000} {{4 g new} 1000} {{1 g old} 9000}]
Assigning 8 7 range
{new i r c /h 6 false [t u] p.* [{t [0 1]}] [{t [0 1]}]}
{old   d /h 7 true [t]  [] [{t [2]}]}
NONE
STALE_MEMBER_EPOCH
NONE
`
	if got != want {
		t.Errorf("timers, group, members and fetches after a load of Kafka's records:\n%swant\n%s", got, want)
	}
}

// startMixedGroup lets members of Java and librdkafka with both protocols read the load, in clusters without Kafka's
// brokers. The result checks that they have read all that another group has, and share the partitions again.
func (x *chaos) startMixedGroup(other *watchedGroup) (finish func()) {
	if x.state == nil {
		return func() {}
	}
	f := startForeignMembers(x.t, strings.Join(x.addresses(), ","))
	for _, m := range [][2]string{{"java-new", "consumer"}, {"rdkafka-new", "consumer"}, {"java-old", "range"}} {
		f.join(m[0], "mixed", x.load.topic, m[1])
	}
	f.awaitShares("its start", trioPartitions)
	return func() {
		var ends []int
		other.mu.Lock()
		for _, end := range other.through {
			ends = append(ends, int(end))
		}
		other.mu.Unlock()
		x.t.Logf("the mixed group has read %d records again", f.awaitReads("the faults", ends))
		f.awaitShares("the faults", trioPartitions)
	}
}
