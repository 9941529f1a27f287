package config

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/klammapi"
)

func linesOf(r klammapi.SettingsReport) (lines []string) {
	for _, o := range r.Overridden {
		lines = append(lines, fmt.Sprint(o.PlacedSetting, " < ", o.By))
	}
	for _, u := range r.Unknown {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("unknown %q in %s %s", u.Key, u.Place, u.Meant)))
	}
	for _, key := range r.Pending {
		lines = append(lines, "pending "+key)
	}
	return append(lines, r.Faults...)
}

func TestTheReportHasTheSettingsThatDoNotCount(t *testing.T) {
	type values = map[string]string
	for name, c := range map[string]struct {
		file, edited string // the latter is "" if there is no edit
		env          []string
		all, mine    values
		want         []string
	}{
		"a retention for all brokers": {file: "log.retention.hours=720", all: values{"log.retention.ms": "5"},
			want: []string{"log.retention.hours=720 (server.properties:1) < log.retention.ms=5 (set for all brokers)"}},
		"an edit that would change nothing": {edited: "log.retention.hours=720", all: values{"log.retention.ms": "5"},
			want: []string{"log.retention.hours=720 (server.properties:1) < log.retention.ms=5 (set for all brokers)"}},
		"the same value in another unit": {file: "log.retention.hours=1", all: values{"log.retention.ms": "3600000"}},
		"one broker's own value": {all: values{"log.retention.ms": "5"}, mine: values{"log.retention.ms": "6"},
			want: []string{"log.retention.ms=5 (set for all brokers) < log.retention.ms=6 (set for the broker alone)"}},
		"a variable": {file: "log.retention.hours=720", env: []string{"KAFKA_LOG_RETENTION_HOURS=1"},
			want: []string{"log.retention.hours=720 (server.properties:1) < log.retention.hours=1 (environment KAFKA_LOG_RETENTION_HOURS)"}},
		"a finer key in the file beats a variable": {file: "log.retention.ms=5", env: []string{"KAFKA_LOG_RETENTION_HOURS=1"},
			want: []string{"log.retention.hours=1 (environment KAFKA_LOG_RETENTION_HOURS) < log.retention.ms=5 (server.properties:1)"}},
		"Kafka's example in a container": {
			file: "log.retention.hours=168\nlog.dirs=/tmp/a\nnum.network.threads=3\nlisteners=PLAINTEXT://localhost:1",
			env: []string{"KAFKA_LOG_RETENTION_MS=5", "KAFKA_LOG_DIRS=/b", "KAFKA_LISTENERS=PLAINTEXT://localhost:2", "KAFKA_HOME=/opt",
				"KAFKA_PORT=tcp://10.0.0.1:9092", "KAFKA_SERVICE_HOST=10.0.0.1", "KAFKA_PORT_9092_TCP_PORT=9092", "KAFKA_BROKERS=a:1"}},
		"a file of Kafka 4": {file: "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n" +
			"controller.quorum.voters=1@localhost:9093\nlisteners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"},

		"unknown keys": {file: "log.roll.hour=1\nacme.plugin.size=1\nsegment.bytes=1\nhunter2", env: []string{"KAFKA_NUM_PARTITONS=2"},
			want: []string{`unknown "num.partitons" in environment KAFKA_NUM_PARTITONS num.partitions`,
				`unknown "acme.plugin.size" in server.properties:2`, `unknown "" in server.properties:4`,
				`unknown "log.roll.hour" in server.properties:1 log.roll.hours`,
				`unknown "segment.bytes" in server.properties:3 log.segment.bytes`}},
		"a misspelling beside the right key": {file: "num.partitons=2\nnum.partitions=2",
			want: []string{`unknown "num.partitons" in server.properties:1`}},
		"a corrected misspelling": {file: "num.partitons=2", edited: "num.partitions=2",
			want: []string{"pending num.partitions", "pending num.partitons"}},

		"edits": {file: "num.partitions=2\nlog.retention.ms=5\nlog.retention.hours=168", edited: "log.retention.hours=168\nssl.key.password=a\nhunter2=b",
			want: []string{"pending a key in server.properties:3", "pending log.retention.ms", "pending num.partitions", "pending ssl.key.password"}},
		"edits without effect": {file: "num.partitions=2\nauto.create.topics.enable=false\nbroker.rack=a", env: []string{"KAFKA_BROKER_RACK=r"},
			edited: "\ufeff# note\r\nauto.create.topics.enable = FALSE\r\nnum.partitions=2 \r\nlog.retention.hours=168\r\nbroker.rack=b\r\netcd.member.replace=true"},
		"other members": {file: "broker.id=1\netcd.cluster=1@a:1,2@b:1,3@c:1", edited: "broker.id=1\netcd.cluster=1@a:1,2@b:1,3@d:1"},
		"an invalid edit": {edited: "num.partitions=six\nnum.io.threads=${env:LATER}",
			want: []string{"pending num.io.threads", "num.partitions (server.properties:1): Not a number of type INT"}},
	} {
		t.Run(name, func(t *testing.T) {
			path := write(t, c.file)
			b, _, err := Load(path, nil, c.env)
			if err != nil {
				t.Fatal(err)
			}
			d := NewDynamic(b)
			if warnings := append(d.ApplyClusterDefault(c.all), d.ApplyBroker(c.mine)...); len(warnings) > 0 {
				t.Fatal(warnings)
			}
			if c.edited != "" {
				if err := os.WriteFile(path, []byte(c.edited), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(c.want, linesOf(d.Report())); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestAFileThatHasOnlyServedTheStartIsNoProblem(t *testing.T) {
	path := write(t, "num.partitions=2")
	b, _, err := Load(path, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if lines := linesOf(NewDynamic(b).Report()); lines != nil {
		t.Error(lines)
	}
}

func TestAFileForAnotherMachineIsOnlyRefusedForCertainFaults(t *testing.T) {
	for text, want := range map[string]string{
		"num.partitions=six":                      `[] 1 fault in the configuration:` + "\n" + `  num.partitions = "six"`,
		"num.partitions=${file:/on/the/host:key}": "[] <nil>",
		"num.partitons=2":                         "[unknown key num.partitons is ignored; did you mean num.partitions?] <nil>",
		"etcd.user=klamm":                         "[the broker will not start, unless its variables correct this: etcd.user",
	} {
		warnings, err := CheckElsewhere(write(t, text))
		if got := fmt.Sprint(warnings, " ", err); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s", text, got)
		}
	}
}
