//go:build interop

package kafkatools

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/testkit/testcluster"
	"klamm/interop/jvm"
)

// streamsSteps only read. The group live has tasks, unready lacks its source, and stopped has no members.
var streamsSteps = []string{
	"--list",
	"--list --state",
	"--list --state notready,empty",
	"--describe --all-groups",
	"--describe --all-groups --offsets --verbose",
	"--describe --all-groups --members",
	"--describe --all-groups --members --verbose",
	"--describe --all-groups --state",
	"--describe --group live --state --verbose",
}

func TestTheToolForStreamsGroupsPrintsWhatThatOfKafka4Prints(t *testing.T) {
	java := startJavaOf(t, "4.4.0")
	c := startCluster(t, script{brokers: "1", settings: []string{"log.retention.ms=-1", "group.streams.initial.rebalance.delay.ms=0",
		"group.streams.max.session.timeout.ms=600000", "group.streams.session.timeout.ms=600000"}})
	_, err := c.admin.CreateTopic(t.Context(), 2, 1, nil, "words")
	c.must(err)
	c.act([]string{"write", "words", "0", "1000", "2000", "3000"})
	c.act([]string{"write", "words", "1", "1000", "2000"})
	var offsets kadm.Offsets
	offsets.AddOffset("words", 0, 1, -1)
	for _, group := range []string{"live", "stopped"} {
		c.must(c.admin.CommitAllOffsets(t.Context(), group, offsets))
	}
	c.joinStreamsGroup("live", "words")
	c.joinStreamsGroup("unready", "missing")
	c.joinStreamsGroup("stopped", "words")()

	logLine := regexp.MustCompile(`(?m)^(SLF4J|\[|\d{4}-).*\n`)
	sorted := func(r jvm.Result) []string { // Kafka's tool prints in the order of hash tables
		lines := strings.Split(r.Stdout+"standard error:\n"+logLine.ReplaceAllString(r.Stderr, ""), "\n")
		return slices.Sorted(slices.Values(lines))
	}
	for _, line := range streamsSteps {
		args := strings.Fields("--bootstrap-server " + c.addr + " " + line)
		want, got := java.Run(t, jvm.Kafka4Class("kafka-streams-groups"), args, ""), runKlamm(t, "kafka-streams-groups", args, "")
		if want.Exit != 0 || got.Exit != 0 || got.Stdout == "" || got.Stderr != logLine.ReplaceAllString(want.Stderr, "") ||
			!slices.Equal(sorted(got), sorted(want)) {
			t.Errorf("%s\nKafka: %d %q %q\nklamm: %d %q %q", line, want.Exit, want.Stdout, want.Stderr, got.Exit, got.Stdout, got.Stderr)
		}
	}
}

// joinStreamsGroup adds a member that reads a topic, and returns the function that makes it leave.
func (c *twin) joinStreamsGroup(group, source string) (leave func()) {
	none, coordinator := []kmsg.TaskIDs{}, c.client().SeedBrokers()[0]
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.ProcessID = group, "thread", 600_000, new("process")
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = none, none, none
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{source}}}}
	send := func() {
		testcluster.Await(c.t, "a heartbeat of "+group, func() (bool, string) {
			resp, err := req.RequestWith(c.t.Context(), coordinator)
			c.must(err)
			return resp.ErrorCode == 0, "the error code is not 0"
		})
	}
	send()
	return func() {
		req.MemberEpoch, req.Topology = -1, nil
		send()
	}
}
