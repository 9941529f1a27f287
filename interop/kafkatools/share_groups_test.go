//go:build interop

package kafkatools

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
	"klamm/interop/jvm"
)

// shareSteps run with Kafka's tool for the group named kafka, and with klamm's for the group named klamm. $G is that
// name. The topic one has one partition, so that its records have one order.
var shareSteps = []string{
	"configs --describe --group $G",
	"configs --alter --entity-type groups --entity-name $G --add-config share.auto.offset.reset=earliest,share.delivery.count.limit=4",
	"configs --describe --group $G",
	"configs --alter --group $G --delete-config share.delivery.count.limit,share.isolation.level",
	"configs --describe --group live --all",
	"configs --describe --entity-type groups --entity-name $G",
	"console-share-consumer --topic one --group $G --max-messages 3 --formatter-property print.offset=true --formatter-property print.delivery=true --release",
	"console-share-consumer --topic one --group $G --max-messages 3 --property print.offset=true --property print.key=true",
	"share-groups --describe --group $G",
	"share-groups --describe --group $G --offsets --verbose",
	"share-groups --describe --group $G --members",
	"share-groups --describe --group $G --state",
	"share-groups --describe --group live --members",
	"share-groups --describe --group live --members --verbose",
	"share-groups --describe --group live --state --verbose",
	"share-groups --describe --all-groups --state",
	"share-groups --list --state stable",
	"share-groups --reset-offsets --group live --all-topics --to-latest --execute",
	"share-groups --reset-offsets --group $G --all-topics --to-earliest --dry-run",
	"share-groups --reset-offsets --group $G --topic one --to-offset 1 --execute",
	"share-groups --reset-offsets --group $G --topic one --to-current --dry-run --export",
	"share-groups --reset-offsets --group $G --topic two:1 --to-datetime 1970-01-01T00:00:02.000 --execute",
	"share-groups --reset-offsets --group $G --from-file $FILES/offsets.csv --execute",
	"share-groups --describe --group $G",
	"share-groups --delete-offsets --group live --topic two",
	"share-groups --delete-offsets --group $G --topic one --topic two --topic unknown",
	"share-groups --describe --group $G",
	"share-groups --delete --group live",
	"share-groups --delete --group $G --group unknown",
	"share-groups --list",
}

func TestToolsForShareGroupsPrintWhatThoseOfKafka4Print(t *testing.T) {
	java := startJavaOf(t, "4.4.0")
	c := startCluster(t, script{brokers: "1", settings: []string{"share.coordinator.state.topic.num.partitions=1", "log.retention.ms=-1"},
		files: []txtar.File{{Name: "offsets.csv", Data: []byte("one,0,2\n")}}})
	for name, partitions := range map[string]int32{"one": 1, "two": 2} {
		_, err := c.admin.CreateTopic(t.Context(), partitions, 1, nil, name)
		c.must(err)
	}
	c.act([]string{"write", "one", "0", "1000", "2000", "3000"})
	c.act([]string{"write", "two", "1", "1000", "2000", "3000"})
	live := c.client(kgo.ShareGroup("live"), kgo.ConsumeTopics("two"))
	go live.PollFetches(t.Context())
	awaitTool := func(args []string, text string) {
		t.Helper()
		var r jvm.Result
		if !testcluster.Poll(t, func() bool {
			r = runKlamm(t, "kafka-share-groups", append([]string{"--bootstrap-server", c.addr, "--describe"}, args...), "")
			return strings.Contains(r.Out, text)
		}) {
			t.Fatalf("%v does not print %q:\n%s", args, text, r.Out)
		}
	}
	awaitTool([]string{"--group", "live", "--members"}, "two:0,1")
	logLine := regexp.MustCompile(`(?m)^(SLF4J|\[|\d{4}-).*\n`)
	for _, line := range shareSteps {
		words := strings.Fields(line)
		result := func(group string, run func(args []string) jvm.Result) jvm.Result {
			args := strings.Fields(c.expand("--bootstrap-server $ADDR " + strings.ReplaceAll(strings.Join(words[1:], " "), "$G", group)))
			r := run(args)
			if words[0] == "console-share-consumer" {
				awaitTool([]string{"--group", group, "--state"}, "Empty")
			}
			plain := strings.NewReplacer()
			if strings.Contains(line, "$G") {
				plain = strings.NewReplacer("org.apache.kafka", "org.apache.kafka", group, "GROUP")
			}
			return jvm.Result{Exit: r.Exit, Stdout: plain.Replace(r.Stdout), Stderr: plain.Replace(logLine.ReplaceAllString(r.Stderr, ""))}
		}
		want := result("kafka", func(args []string) jvm.Result { return java.Run(t, jvm.Kafka4Class("kafka-"+words[0]), args, "") })
		got := result("klamm", func(args []string) jvm.Result { return runKlamm(t, "kafka-"+words[0], args, "") })
		if got != want {
			t.Errorf("%s\nKafka: %d %q %q\nklamm: %d %q %q", line, want.Exit, want.Stdout, want.Stderr, got.Exit, got.Stdout, got.Stderr)
		}
	}
	c.compareDumpOfNewGroups(java)
}

// compareDumpOfNewGroups adds a consumer group with a pattern and a classic member, and dumps the offsets topic.
func (c *twin) compareDumpOfNewGroups(java *jvm.Tools) {
	modern := c.client(kgo.ConsumerGroup("mixed"), kgo.ServerSideBalancer(), kgo.ConsumeRegex(), kgo.ConsumeTopics("t.o"))
	c.must(modern.PollFetches(c.t.Context()).Err())
	c.must(c.client(kgo.ConsumerGroup("mixed"), kgo.ConsumeTopics("one")).PollFetches(c.t.Context()).Err())
	segment, err := os.ReadFile(c.expand("$DIR(__consumer_offsets-0)/00000000000000000000.log"))
	still := filepath.Join(c.files, "00000000000000000000.log")
	c.must(errors.Join(err, os.WriteFile(still, segment, 0o600)))
	args, records := []string{"--files", still, "--offsets-decoder"}, regexp.MustCompile(`key: \{"type":"([3-9]|1\d)".*`)
	want := records.FindAllString(java.Run(c.t, "org.apache.kafka.tools.DumpLogSegments", args, "").Out, -1)
	got := records.FindAllString(runKlamm(c.t, "kafka-dump-log", args, "").Out, -1)
	if d := cmp.Diff(want, got); d != "" || !strings.Contains(fmt.Sprint(want), "supportedProtocols") {
		c.t.Errorf("of %d records, Kafka (-) and klamm (+) print:\n%s", len(want), d)
	}
}
