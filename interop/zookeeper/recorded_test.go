//go:build interop

package zookeeper

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/config"
	"klamm/internal/testkit/testcluster"
)

// TestKlammsToolsPrintWhatKafkasPrinted runs the steps in testdata/recorded with klamm's copies of Kafka's tools. Text
// and exit codes must be those that the originals had against Kafka's brokers.
func TestKlammsToolsPrintWhatKafkasPrinted(t *testing.T) {
	t.Run("Kafka's brokers", func(t *testing.T) {
		s := startShell(t, kafka)
		s.replay("3.9")
		s.replay("4.1")
	})
	t.Run("klamm's brokers", func(t *testing.T) {
		s := startShell(t, klamm)
		testcluster.Await(s.c, "transaction.version 2", func() (bool, string) {
			out, _, _ := s.run("3.9", "kafka-features.sh $B describe")
			return strings.Contains(out, "FinalizedVersionLevel: 2"), out
		})
		// These steps show the intended differences of the brokers.
		s.replay("3.9", "api-versions", "features describe", "client-metrics", "zk /brokers/ids/B")
		s.replay("4.1", "api-versions", "features describe", "client-metrics")
		s.compareWithOriginal("4.1", "4.1.0", "kafka-client-metrics.sh $B --list",
			"org.apache.kafka.tools.ClientMetricsCommand $B --list")
		s.compareWithOriginal("3.9", kafka, "kafka-broker-api-versions.sh $B", "kafka.admin.BrokerApiVersionsCommand $B")
		s.compareWithOriginal("4.1", "4.1.0", "kafka-broker-api-versions.sh $B", "org.apache.kafka.tools.BrokerApiVersionsCommand $B")
		s.compareWithOriginal("3.9", kafka, "kafka-features.sh $B describe", "org.apache.kafka.tools.FeatureCommand $B describe")
		s.compareWithOriginal("4.1", "4.1.0", "kafka-features.sh $B describe", "org.apache.kafka.tools.FeatureCommand $B describe")
	})
}

// shell runs commands with klamm's tools in its path, against the cluster of the recordings.
type shell struct {
	c       *cluster
	brokers []*broker
	direct  []*kgo.Broker // the same brokers, for requests
}

// startShell starts the brokers 1 to 3. The recordings have no broker 0.
func startShell(t *testing.T, k kind) *shell {
	c := newClusterOf(t, setup{brokers: []kind{k, k, k, k}, offsetsReplicas: 3, session: 18 * time.Second, properties: `
transaction.state.log.num.partitions=10
log.cleaner.dedupe.buffer.size=16777216
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
allow.everyone.if.no.acl.found=true
delegation.token.secret.key=secret`})
	s := &shell{c: c, brokers: c.brokers[1:]}
	for _, b := range s.brokers {
		b.Set(fmt.Sprintf("broker.rack=r%d\n", b.id))
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		s.direct = append(s.direct, client.SeedBrokers()[0])
	}
	c.start(1, 2, 3)
	script := c.write("bin/zookeeper-shell.sh", "#!/bin/bash\nexec "+javaCommand(t, kafka)+
		` org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka -server "$@"`)
	if err := os.Chmod(script, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(testcluster.Binary(), "links", filepath.Dir(script)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return s
}

func javaCommand(t *testing.T, release kind) string {
	return "java '" + strings.Join(java(t, release), "' '") + "'"
}

// prefix begins the names that the steps of a release create.
func prefix(release string) string { return "recorded" + strings.ReplaceAll(release, ".", "") }

// run runs a command with the texts of a release.
func (s *shell) run(release, command string) (stdout, stderr string, exit int) {
	ctx, cancel := context.WithTimeout(s.c.Context(), 90*time.Second)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, "bash", "-c", command)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = s.c.dir, &out, &errs, time.Second
	cmd.Env = append(testcluster.Env(), "PATH="+filepath.Join(s.c.dir, "bin")+":"+os.Getenv("PATH"), "KLAMM_KAFKA_TOOLS="+release,
		"T="+prefix(release), "ZK="+s.c.zk, "B=--bootstrap-server "+s.brokers[0].Addr+","+s.brokers[1].Addr+","+s.brokers[2].Addr)
	if err := cmd.Run(); cmd.ProcessState == nil || ctx.Err() != nil {
		s.c.Fatalf("%s: %v\n%s", command, err, &errs)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// withSaferDefaults replaces those of Kafka's defaults in a recording that klamm does not have.
func withSaferDefaults(text string) string {
	for _, d := range slices.Concat(config.TopicKeys(), config.BrokerKeys()) {
		if d.KafkaDefault != "" {
			text = strings.ReplaceAll(text, d.Name+"="+d.KafkaDefault, d.Name+"="+d.Default)
		}
	}
	return text
}

// replay runs the steps that the recording of a release has. Exactly those in different must have another output.
func (s *shell) replay(release string, different ...string) {
	recorded, equal := readRecording(s.c.T, release), 0
	for _, step := range readSteps(s.c.T) {
		s.awaitAgreement()
		want, isRecorded := recorded[step.name]
		if step.name != "" && !isRecorded {
			continue
		}
		stdout, stderr, exit := s.run(release, step.command)
		if step.name == "" {
			continue
		}
		lines := s.lasting(release, stdout)
		if !step.noStderr && strings.TrimSpace(stderr) != "" {
			lines = append(append(lines, "--stderr"), s.lasting(release, stderr)...)
		}
		lines = slices.DeleteFunc(lines, func(l string) bool { return step.keep != nil && !step.keep.MatchString(l) })
		if step.sort {
			slices.Sort(lines)
		}
		if step.name != "api-versions" {
			lines = slices.Insert(lines, 0, fmt.Sprint("rc=", exit))
		}
		got := strings.Join(lines, "\n")
		if s.brokers[0].Program == klamm {
			want = withSaferDefaults(want)
		}
		if got == want {
			equal++
		}
		if (got != want) != slices.Contains(different, step.name) {
			s.c.Errorf("%s of %s: %s\nprints\n%s\nthe recording has\n%s", step.name, release, step.command, got, want)
		}
	}
	if equal+len(different) != len(recorded) {
		s.c.Errorf("%d of the %d steps of %s are equal, and %d should differ", equal, len(recorded), release, len(different))
	}
	s.c.step("%d of the %d steps of %s are equal", equal, len(recorded), release)
}

// compareWithOriginal runs a tool of klamm, and the class of the original with its arguments.
func (s *shell) compareWithOriginal(release string, jars kind, tool, class string) {
	got, _, _ := s.run(release, tool+" | sort")
	want, stderr, _ := s.run(release, javaCommand(s.c.T, jars)+" "+class+" | sort")
	if got != want || want == "" {
		s.c.Errorf("%s of %s prints\n%s\nthe original prints\n%s%s", tool, release, got, want, stderr)
	}
}

// awaitAgreement waits until all brokers have the same topics and access rules. A Kafka broker answers a change before
// the others know it, and klamm's tools start fast enough to see that.
func (s *shell) awaitAgreement() {
	testcluster.Await(s.c, "the brokers agree", func() (bool, string) {
		views := map[string]bool{}
		for _, b := range s.direct {
			view, err := viewOf(s.c.Context(), b)
			if err != nil {
				return false, err.Error()
			}
			views[view] = true
		}
		return len(views) == 1, fmt.Sprint(views)
	})
}

// viewOf describes the partitions and the access rules that a broker knows.
func viewOf(ctx context.Context, b *kgo.Broker) (string, error) {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, b)
	if err != nil {
		return "", err
	}
	filter := kmsg.DescribeACLsRequest{
		ResourceType:        kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	}
	rules, err := filter.RequestWith(ctx, b)
	if err != nil {
		return "", err
	}
	var facts []string
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			facts = append(facts, fmt.Sprint(*t.Topic, p.Partition, p.Leader, p.Replicas, p.ISR))
		}
	}
	for _, r := range rules.Resources {
		facts = append(facts, fmt.Sprint(r.ResourceName, len(r.ACLs)))
	}
	slices.Sort(facts)
	return strings.Join(facts, "\n"), nil
}

// passing has the values that differ between runs, and the parts of Java's errors that klamm does not print.
var passing = []struct {
	pattern *regexp.Regexp
	instead string
}{
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "H:PORT"},
	{regexp.MustCompile(`TopicId: [\w-]{22}`), "TopicId: UUID"},
	{regexp.MustCompile(`Cluster ID: \S+`), "Cluster ID: CID"},
	{regexp.MustCompile(`\b1\d{12}\b`), "TSMS"},
	{regexp.MustCompile(`"(broker|brokerid)":\d+`), `"$1":N`},
	{regexp.MustCompile(`"id":"[\w-]{22}"`), `"id":"CID"`},
	{regexp.MustCompile(`"(block_start|block_end)":"\d+"`), `"$1":"N"`},
	{regexp.MustCompile(`"(endpoints|listener_security_protocol_map|host|port|rack)":(\[[^\]]*\]|\{[^}]*\}|"[^"]*"|\d+)`), `"$1":..`},
	{regexp.MustCompile(`\[20\d\d-[^\]]*\]`), "[TIME]"},
	{regexp.MustCompile(`20\d\d-\d\d-\d\d[ T]\d\d:\d\d:\d\d[.,]?\d*`), "TIME"},
	{regexp.MustCompile(`consumer-?[0-9a-zA-Z.-]*-[0-9a-f]{8}-[0-9a-f-]{27}`), "MEMBER"},
	{regexp.MustCompile(`\((kafka|org\.apache)\.[\w.$]+\)`), ""},
	{regexp.MustCompile(`(?m)^(\s+at |Caused by:).*$`), ""},
}

// lasting returns the lines of an output in the form of the recordings.
func (s *shell) lasting(release, out string) (lines []string) {
	out = strings.ReplaceAll(out, prefix(release), "T")
	for _, b := range s.brokers {
		out = strings.ReplaceAll(out, b.Addr, fmt.Sprintf("B%d:PORT", b.id))
	}
	for _, p := range passing {
		out = p.pattern.ReplaceAllString(out, p.instead)
	}
	for line := range strings.Lines(out) {
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	return lines
}

// recordedStep is a step of steps.txt. One without a name only prepares the next.
type recordedStep struct {
	name, command  string
	keep           *regexp.Regexp
	sort, noStderr bool
}

func readSteps(t *testing.T) (steps []recordedStep) {
	for line := range strings.SplitSeq(readRecorded(t, "steps"), "\n") {
		switch word, rest, _ := strings.Cut(line, " "); word {
		case "###":
			steps = append(steps, recordedStep{name: rest})
		case ">":
			steps = append(steps, recordedStep{command: rest})
		case "$":
			steps[len(steps)-1].command = rest
		case "keep":
			steps[len(steps)-1].keep = regexp.MustCompile(rest)
		case "sort":
			steps[len(steps)-1].sort = true
		case "no-stderr":
			steps[len(steps)-1].noStderr = true
		case "", "#":
		default:
			t.Fatalf("steps.txt has an unknown line: %s", line)
		}
	}
	return steps
}

// readRecording returns the output of each step.
func readRecording(t *testing.T, release string) map[string]string {
	outputs := map[string]string{}
	for _, step := range strings.Split("\n"+readRecorded(t, release), "\n### ")[1:] {
		name, output, _ := strings.Cut(step, "\n")
		outputs[name] = strings.TrimSpace(output)
	}
	return outputs
}

func readRecorded(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join("testdata", "recorded", name+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
