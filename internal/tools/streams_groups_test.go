package tools_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

type subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

// newStreamsRig has the settings of a quick streams group g with one standby.
func newStreamsRig(t *testing.T) *stuckRig {
	r := newStuckRigWith(t, map[string]string{"group.streams.initial.rebalance.delay.ms": "0",
		"group.streams.assignment.interval.ms": "0", "group.streams.heartbeat.interval.ms": "100",
		"group.streams.min.heartbeat.interval.ms": "100", "log.trash.disk.percent": "100"})
	r.Command(t, "", "config set group/g streams.num.standby.replicas=1", 0)
	return r
}

// runThread runs a member of g in a process of its own. It takes the tasks that it gets, and fetches the offsets then.
// The result makes it leave.
func (r *stuckRig) runThread(name string, topology ...subtopology) (leave func()) {
	cl := r.Client(r.T, kgo.ClientID(name))
	_, err := kadm.NewClient(cl).DescribeGroups(r.Context(), "g") // creates the offsets topic
	r.check(err)
	none := []kmsg.TaskIDs{}
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.ProcessID = "g", name, 60_000, new("process-"+name)
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = none, none, none
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: topology}
	coordinator, ctx := cl.SeedBrokers()[0], r.Context()
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for beats := time.Tick(20 * time.Millisecond); ; {
			select {
			case <-stop:
				req.MemberEpoch = -1
				_, _ = req.RequestWith(ctx, coordinator) // the test waits for the group
				return
			case <-beats:
			}
			resp, err := req.RequestWith(ctx, coordinator)
			if err != nil || resp.ErrorCode != 0 {
				continue
			}
			req.MemberEpoch, req.Topology = resp.MemberEpoch, nil
			if resp.ActiveTasks != nil {
				req.ActiveTasks, req.StandbyTasks = resp.ActiveTasks, resp.StandbyTasks
			}
			if len(req.ActiveTasks) > 0 {
				fetch := kmsg.NewPtrOffsetFetchRequest()
				fetch.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberID: &name, MemberEpoch: req.MemberEpoch}}
				_, _ = fetch.RequestWith(ctx, coordinator) // only a reset waits for it
			}
		}
	}()
	leave = sync.OnceFunc(func() { close(stop); <-done })
	r.Cleanup(leave)
	return leave
}

func (r *stuckRig) output(line string, code int) string {
	r.Helper()
	out, errs := r.Command(r.T, "", line, code)
	return out + errs
}

func (r *stuckRig) awaitFinding(parts ...string) {
	r.Helper()
	testcluster.Await(r.T, "the finding", func() (bool, string) {
		text := r.findings()
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) }), text
	})
}

var counting = subtopology{SubtopologyID: "0", SourceTopics: []string{"small", "t"},
	StateChangelogTopics: []kmsg.TopicInfo{{Topic: "g-store-changelog"}}}

func TestTheToolsShowAStreamsGroup(t *testing.T) {
	r := newStreamsRig(t)
	r.output("topic create small -p 1", 0)
	r.produce(1, "a", "b", "c")
	r.runThread("first", counting)
	r.AwaitOutput(t, "group describe g", `g, stable, 1 member.*\(streams group\)(?s:.*)first \(127.0.0.1\): active 0_0 to 0_1`)
	r.runThread("<second>", counting)
	r.AwaitOutput(t, "group describe g", `stable, 2 members(?s:.*)<second> \(127.0.0.1\): active 0_1; standby 0_0`)

	var g ops.GroupReport
	r.check(json.Unmarshal([]byte(r.output("group describe g -o json", 0)), &g))
	var owners []string
	for _, o := range g.Offsets {
		owners = append(owners, fmt.Sprint(o.Topic, o.Partition, " ", strings.Fields(o.Member)[0], " ", o.Behind))
	}
	if want := []string{"small0 first 0", "t0 first 0", "t1 <second> 3"}; !slices.Equal(owners, want) {
		t.Errorf("the partitions are %q, want %q", owners, want)
	}
	want := "[{<second> 127.0.0.1 process-<second> [0_1] [0_0]} {first 127.0.0.1 process-first [0_0] [0_1]}]"
	if got := fmt.Sprint(g.Threads); got != want || g.Type != "streams" {
		t.Errorf("a group of the type %s has %s", g.Type, got)
	}

	r.AwaitOutput(t, "group list -o wide", `g +stable +2 +small, ?t .* streams`)
	r.AwaitOutput(t, "kafka-streams-groups --describe --group g", `g small 0 0\s+g t 0 0\s+g t 1 3`)
	r.wants(r.Tool(t, "streams-groups.sh --delete --group g", ""), "--delete", "klamm group delete")
	r.wants(r.output("topic describe t", 0), "g, 2 members")
	r.wants(r.output("topic delete t --dry-run", 0), "1 with members; g has 3 records")
	r.wants(r.output("topic delete g-store-changelog --dry-run", 0), "1 group, 1 with members")
	r.wants(r.output("consume t --group g", 2), "g is a streams group")
	r.AwaitPage(t, "/groups/g", "streams group", "Standby tasks", "&lt;second&gt;", "streams.num.standby.replicas")
	r.AwaitPage(t, "/metrics", `streams_group_count{state="Stable"} 1`, `group_count{protocol="streams"} 1`)
	if got := r.findings(); got != "" {
		t.Error(got)
	}
}

func TestAStreamsGroupIsResetAndDeletedWithUndo(t *testing.T) {
	r := newStreamsRig(t)
	r.produce(0, "a", "b", "c")
	r.output("group reset-offsets g --topic t --to-latest --execute", 0)
	leave := r.runThread("first", subtopology{SubtopologyID: "0", SourceTopics: []string{"t"}})
	r.AwaitOutput(t, "group describe g", "active 0_0 to 0_1")

	r.wants(r.output("group reset-offsets g --to-earliest --execute", 6), "Add --live")
	r.output("group reset-offsets g --to-offset 1 --live --execute", 0)
	r.awaitOffset(0, 1)

	for range 25 { // the member commits nothing
		r.sample(t.Context())
	}
	r.wants(r.findings(), "group-stuck: Group g has been stuck", "--live")

	r.output("group delete g --yes", 1)
	leave()
	r.AwaitOutput(t, "group describe g", `g, empty, 0 members.*\(streams group\)`)
	r.AwaitOutput(t, "kafka-consumer-groups --reset-offsets --group g --topic t:0 --to-offset 1 --execute", "g t 0 1")
	undo := func(text string) {
		t.Helper()
		_, command, _ := strings.Cut(text[strings.Index(text, "Undo"):], ": klamm ")
		r.output(strings.ReplaceAll(strings.Split(command, "\n")[0], "'", "")+" --yes", 0)
	}
	text := r.output("group reset-offsets g --to-offset 2 --execute", 0)
	r.awaitOffset(0, 2)
	undo(text)
	r.awaitOffset(0, 1)
	text = r.output("group delete g --yes", 0)
	r.output("group describe g", 3)
	undo(text)
	r.awaitOffset(0, 1)
}

func TestAStreamsGroupThatStaysNotReadyIsAFinding(t *testing.T) {
	joined := counting
	joined.CopartitionGroups = []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: []int16{0, 1}}}
	joined.StateChangelogTopics = []kmsg.TopicInfo{{Topic: "g-store-changelog", ReplicationFactor: 3}}
	r := newStreamsRig(t)
	r.runThread("first", joined)
	r.awaitFinding("group-not-ready: Streams group g is not ready.", "Source topics small are missing.", "klamm undo")
	r.wants(r.output("group describe g", 0), "g, notready, 1 member", "Source topics small are missing.", "first (127.0.0.1): no tasks")
	r.AwaitPage(t, "/groups/g", "not ready", "Source topics small are missing.")
	r.AwaitPage(t, "/groups", "One is not ready.")
	r.sample(t.Context())
	r.AwaitPage(t, "/api/v1/findings", "group-not-ready")

	r.output("topic create small -p 1", 0)
	r.awaitFinding("The partition count of topic small is 1 and that of topic t is 2", "Give joined topics equal numbers")

	r.output("topic alter small --partitions 2 --yes", 0)
	r.awaitFinding("Creation failed: g-store-changelog", "The coordinator keeps trying.")

	r.output("topic create g-store-changelog -p 2", 0)
	r.AwaitOutput(t, "group describe g", "g, stable")
	r.sample(t.Context())
	if _, page := r.Get(t, "/api/v1/findings"); r.findings() != "" || strings.Contains(page, "group-not-ready") {
		t.Error(r.findings(), page)
	}
}

func TestTheFindingAboutATopicInTheTrashNamesItsUndo(t *testing.T) {
	r := newStreamsRig(t)
	r.output("topic create small -p 1", 0)
	r.produce(0, "a")
	r.runThread("first", counting)
	r.AwaitOutput(t, "group describe g", "active 0_0 to 0_1")
	r.output("topic delete t --yes", 0)
	r.awaitFinding("group-not-ready", "these topics were deleted: t.", "\nklamm undo t\n")
	r.output("undo t --yes", 0)
	r.AwaitOutput(t, "group describe g", "g, stable(?s:.*)active 0_0 to 0_1")
}
