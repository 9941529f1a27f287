//go:build interop

// Package mirrormaker follows docs/guide/mirrormaker.md from Kafka to klamm and back, with the files and commands of
// that page.
package mirrormaker

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

func TestTheMirrorMakerGuide(t *testing.T) {
	o := newOperator(t)
	old, klamm := o.startKafka(), o.startKlamm()
	old.allowMirror(kadm.NewACLs().Topics("*").Operations(kadm.OpRead, kadm.OpDescribeConfigs))
	old.allowMirror(kadm.NewACLs().Groups("*").Operations(kadm.OpDescribe))
	settings := map[string]*string{"retention.ms": new("123456789"), "max.message.bytes": new("5000000")}
	_, err := old.admin.CreateTopic(t.Context(), partitions, 1, settings, topic)
	must(t, err)

	// The transactions make the offsets of the two clusters differ.
	old.writeTransaction(50, kgo.TryAbort)
	early := old.writeTransaction(1000, kgo.TryCommit)
	old.expect("billing", early)
	old.expect("lagging", early)

	o.Write("mm2.properties", block(t, "Start mirroring", "properties"))
	o.shell(strings.TrimSuffix(block(t, "Start mirroring", "sh"), "connect-mirror-maker.sh mm2.properties"))
	o.startMirrorMaker()
	klamm.awaitOffsets("lagging", math.MaxInt64)
	late := old.write(old.producer(), 5000)
	connectors := o.shell("klamm connect list")
	if !regexp.MustCompile(`(?s)MirrorSourceConnector +running .* of MirrorMaker, group old-mm2\. Workers:`).MatchString(connectors) {
		t.Errorf("MirrorMaker is shown as:\n%s", connectors)
	}

	t.Log("the cutover")
	old.expect("billing", late)
	o.awaitCaughtUp(strings.NewReplacer("old.example.net:9092", old.addr))
	klamm.awaitOffsets("billing", 0)
	o.Stop()
	klamm.expectSettings(settings)
	o.mirrorBack(old)
	fresh := klamm.write(klamm.producer(), 500)
	klamm.expect("billing", fresh)
	klamm.expect("new-on-klamm", concat(early, late, fresh))
	unread := concat(late, fresh)
	for p, got := range klamm.consume("lagging", unread) {
		again := len(got) - len(unread[p])
		if again < 0 || !slices.Equal(got[again:], unread[p]) {
			t.Errorf("the lagging group has missed records of partition %d", p)
		}
	}

	t.Log("the way back")
	o.awaitCaughtUp(strings.NewReplacer(
		"old.example.net:9092", klamm.addr, "old.properties", "mirror/java.properties --topic "+topic,
		"mm2-offsets.old.internal", "mm2-offsets.klamm.internal --command-config old.properties -b "+old.addr))
	old.awaitOffsets("billing", 0)
	o.Stop()
	last := old.write(old.producer(), 10)
	old.expect("billing", last)
	old.expect("new-on-kafka", concat(early, late, fresh, last))
}

// block returns the first code block in a language below a heading of the guide.
func block(t *testing.T, heading, language string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/guide/mirrormaker.md")
	must(t, err)
	match := regexp.MustCompile("(?s)\n## " + heading + "\n.*?```" + language + "\n(.*?)\n```").FindSubmatch(page)
	if match == nil {
		t.Fatalf("the guide has no %s below %q", language, heading)
	}
	return string(match[1])
}

// startMirrorMaker does what Kafka's script does, which is not among the jars.
func (o operator) startMirrorMaker() {
	logging := o.Write("logging.properties", "log4j.rootLogger=WARN,out",
		"log4j.appender.out=org.apache.log4j.ConsoleAppender", "log4j.appender.out.layout=org.apache.log4j.SimpleLayout",
		"log4j.logger.org.apache.kafka.clients.consumer.internals.SubscriptionState=INFO")
	o.ExecJava(testcluster.Installed(o.t, "MIRRORMAKER_JARS"), "-Dlog4j.configuration=file:"+logging,
		"org.apache.kafka.connect.mirror.MirrorMaker", "mm2.properties")
}

// awaitCaughtUp waits until the guide's two commands print the same offsets.
func (o operator) awaitCaughtUp(names *strings.Replacer) {
	o.t.Helper()
	ends, progress, _ := strings.Cut(names.Replace(block(o.t, "Check that it has caught up", "sh")), "\n")
	want := o.shell(ends + " | sort")
	if strings.Count(want, "\n") != partitions {
		o.t.Fatalf("the log end offsets are:\n%s", want)
	}
	o.Await("MirrorMaker has reached\n"+want, func() (bool, string) {
		got := o.shell(progress + " | sort")
		return got == want, got
	})
}

// mirrorBack starts the other direction, and waits until producers may start.
func (o operator) mirrorBack(old *cluster) {
	old.allowMirror(kadm.NewACLs().Topics("*").Operations(kadm.OpCreate, kadm.OpWrite, kadm.OpAlter, kadm.OpAlterConfigs))
	old.allowMirror(kadm.NewACLs().Groups("*").Operations(kadm.OpRead))
	lines := []string{o.read("mm2.properties"), block(o.t, "The way back", "properties")}
	for _, kind := range strings.Fields("config.storage offset.storage status.storage checkpoints.topic " +
		"heartbeats.topic offset-syncs.topic") {
		lines = append(lines, kind+".replication.factor=1") // Kafka has one broker here
	}
	o.Write("mm2.properties", lines...)
	o.startMirrorMaker()
	for p := range partitions {
		o.AwaitOutput(fmt.Sprintf("Resetting offset for partition %s-%d", topic, p))
	}
}

func (c *cluster) expectSettings(want map[string]*string) {
	c.t.Helper()
	described, err := c.admin.DescribeTopicConfigs(c.t.Context(), topic)
	must(c.t, err)
	for key, value := range want {
		matches := func(s kadm.Config) bool { return s.Key == key && s.MaybeValue() == *value }
		if !slices.ContainsFunc(described[0].Configs, matches) {
			c.t.Errorf("the topic lacks %s=%s", key, *value)
		}
	}
}
