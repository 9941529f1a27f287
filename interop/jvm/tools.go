//go:build interop

// Package jvm runs many of Kafka's tools in one JVM, which saves the start of each.
package jvm

import (
	"bufio"
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// ToolClasses has the classes of Kafka 3.9.1 by the names of their scripts.
var ToolClasses = map[string]string{
	"kafka-acls":                "kafka.admin.AclCommand",
	"kafka-broker-api-versions": "kafka.admin.BrokerApiVersionsCommand",
	"kafka-client-metrics":      "org.apache.kafka.tools.ClientMetricsCommand",
	"kafka-cluster":             "org.apache.kafka.tools.ClusterTool",
	"kafka-configs":             "kafka.admin.ConfigCommand",
	"kafka-console-consumer":    "org.apache.kafka.tools.consumer.ConsoleConsumer",
	"kafka-console-producer":    "kafka.tools.ConsoleProducer",
	"kafka-consumer-groups":     "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	"kafka-consumer-perf-test":  "org.apache.kafka.tools.ConsumerPerformance",
	"kafka-delegation-tokens":   "org.apache.kafka.tools.DelegationTokenCommand",
	"kafka-delete-records":      "org.apache.kafka.tools.DeleteRecordsCommand",
	"kafka-dump-log":            "kafka.tools.DumpLogSegments",
	"kafka-features":            "org.apache.kafka.tools.FeatureCommand",
	"kafka-get-offsets":         "org.apache.kafka.tools.GetOffsetShell",
	"kafka-leader-election":     "org.apache.kafka.tools.LeaderElectionCommand",
	"kafka-log-dirs":            "org.apache.kafka.tools.LogDirsCommand",
	"kafka-metadata-quorum":     "org.apache.kafka.tools.MetadataQuorumCommand",
	"kafka-producer-perf-test":  "org.apache.kafka.tools.ProducerPerformance",
	"kafka-reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
	"kafka-topics":              "org.apache.kafka.tools.TopicCommand",
	"kafka-transactions":        "org.apache.kafka.tools.TransactionsCommand",
}

// Kafka4Class returns the class of a script in Kafka 4.4.
func Kafka4Class(script string) string {
	const tools = "org.apache.kafka.tools."
	added := map[string]string{
		"kafka-groups":                 tools + "GroupsCommand",
		"kafka-share-groups":           tools + "consumer.group.ShareGroupCommand",
		"kafka-streams-groups":         tools + "streams.StreamsGroupCommand",
		"kafka-console-share-consumer": tools + "consumer.ConsoleShareConsumer",
	}
	class := cmp.Or(added[script], ToolClasses[script])
	if strings.HasPrefix(class, "kafka.") { // rewritten in Java since
		return tools + class[strings.LastIndexByte(class, '.')+1:]
	}
	return class
}

// TimesClass prints what Java makes of dates and durations. See Tools.java.
const TimesClass = "Tools$Times"

//go:embed Tools.java
var toolsSource []byte

// Tools is one JVM that runs many of Kafka's tools, one after another.
type Tools struct {
	asks *json.Encoder
	says *json.Decoder
}

// Result is the outcome of a tool. Out has both of its streams.
type Result struct {
	Exit                int
	Stdout, Stderr, Out string
}

// StartTools starts a JVM with the jars of a folder and further options. It ends with the test.
func StartTools(t testing.TB, jars string, options ...string) *Tools {
	t.Helper()
	dir := t.TempDir()
	source, logging := filepath.Join(dir, "Tools.java"), filepath.Join(dir, "silent.properties")
	program := toolsSource
	if _, err := os.Stat(filepath.Join(jars, "kafka-clients-4.4.0.jar")); err == nil { // which has moved a class
		program = bytes.Replace(program, []byte("common.utils.Exit;"), []byte("common.utils.internals.Exit;"), 1)
	}
	for path, text := range map[string][]byte{source: program, logging: []byte("log4j.rootLogger=OFF\n")} {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("java", slices.Concat(testcluster.JavaOptions(jars), options,
		[]string{"-Xmx400M", "-Dfile.encoding=UTF-8", "-Dlog4j.configuration=file:" + logging, source})...)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = stdin.Close()
		_ = cmd.Wait()
		testcluster.KeepLog(t, "the JVM of the tools", log.String())
	})
	return &Tools{json.NewEncoder(stdin), json.NewDecoder(bufio.NewReader(stdout))}
}

// Run runs the main method of a class.
func (j *Tools) Run(t testing.TB, class string, args []string, stdin string) (r Result) {
	t.Helper()
	err := j.asks.Encode(map[string]any{"class": class, "args": append([]string{}, args...), "stdin": stdin})
	if err == nil {
		err = j.says.Decode(&r)
	}
	if err != nil {
		t.Fatalf("%s %q: the JVM has ended: %v", class, args, err)
	}
	return r
}
