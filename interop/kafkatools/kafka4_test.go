//go:build interop

package kafkatools

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"klamm/interop/jvm"
)

// kafka4Steps have what Kafka 4.4 has added to the tools. Its tool and then klamm's run each against one cluster. They
// must have the same exit code and the same words on the standard output; after "figures", apart from numbers.
var kafka4Steps = []string{
	"cluster list-endpoints $B --command-config $FILES/empty --include-fenced-brokers",
	"cluster unregister $B --id 7",
	"features $B describe --node-id 1",
	"features $B upgrade --feature share.version=1 --feature group.version=1",
	"features $B upgrade --feature share.version=3 --dry-run",
	"features $B upgrade --metadata 4.1 --dry-run",
	"features $B disable --feature share.version --unsafe",
	"metadata-quorum $B --command-config $FILES/empty describe --status",
	"figures metadata-quorum $B describe --replication --human-readable",
	"console-producer $B --topic t --command-config $FILES/empty --command-property acks=1 --reader-property parse.key=true",
	"console-consumer $B --topic t --max-messages 2 --command-config $FILES/empty --formatter-property print.key=true " +
		"--command-property auto.offset.reset=by_duration:PT1H",
	"figures producer-perf-test $B --topic perf --num-records 4 --throughput -1 --payload-monotonic --warmup-records 1 " +
		"--key-distribution range --record-key-range 2 --random-seed 5 --reporting-interval 600000 --transactional-id perf " +
		"--command-config $FILES/empty --command-property linger.ms=1 batch.size=100",
	"figures consumer-perf-test $B --include pe.f --num-records 4 --command-property client.id=x --timeout 120000",
	"transactions $B forceTerminateTransaction --transactionalId other",
	"transactions $B list --transactional-id-pattern oth.*",
	"reassign-partitions $B --execute --reassignment-json-file $FILES/plan --disallow-replication-factor-change",
	"leader-election $B --command-config $FILES/empty --election-type preferred --topic t --partition 0",
	"client-metrics $B --alter --name tills --metrics a.,b. --metrics c. --interval 2000 --match client_id=till-.*",
	"client-metrics $B --describe",
	"client-metrics $B --list",
	"configs $B --describe --entity-type client-metrics",
	"configs $B --alter --client-metrics tills --delete-config match --add-config interval.ms=3000",
	"configs $B --describe --client-metrics tills --all",
	"client-metrics $B --alter --name tills --interval 5",
	"client-metrics $B --alter --name tills --generate-name",
	"client-metrics $B --delete --name tills",
	"client-metrics $B --describe --name tills",
	"configs $B --describe --client-metrics tills",
	"acls $B --list --group g",
	"acls $B --list --transactional-id x",
}

func TestTheOptionsOfKafka4DoWhatTheyDoThere(t *testing.T) {
	t.Setenv("KLAMM_KAFKA_TOOLS", "4.1")
	java := startJavaOf(t, "4.4.0")
	c := startCluster(t, script{brokers: "1",
		settings: []string{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"},
		files: []txtar.File{{Name: "empty"},
			{Name: "plan", Data: []byte(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}`)}}})
	_, err := c.admin.CreateTopics(t.Context(), 1, 1, nil, "t", "perf")
	c.must(err)
	split := func(line string) (tool string, args []string) {
		words := strings.Fields(c.expand(strings.ReplaceAll(line, "$B", "--bootstrap-server $ADDR")))
		return "kafka-" + words[0], words[1:]
	}
	klamm := func(line, want string) {
		t.Helper()
		tool, args := split(line)
		if r := runKlamm(t, tool, args, ""); r.Exit != 0 || !strings.Contains(r.Stdout, want) {
			t.Errorf("%s: exit code %d, and no %q in:\n%s", line, r.Exit, want, r.Out)
		}
	}
	klamm("acls $B --add --allow-principal User:a --operation AlterConfigs --group g", "ALTER_CONFIGS")
	klamm("acls $B --add --allow-principal User:a --operation TwoPhaseCommit --transactional-id x", "TWO_PHASE_COMMIT")
	notices, figures := regexp.MustCompile(`(?m)^.*(deprecated|KIP-848).*$|"log_dirs":\[.*?\]`), regexp.MustCompile(`-?[\d.]+`)
	for _, line := range kafka4Steps {
		line, hasFigures := strings.CutPrefix(line, "figures ")
		words := func(r jvm.Result) string {
			out := notices.ReplaceAllString(r.Stdout, "")
			if hasFigures {
				out = figures.ReplaceAllString(out, "N")
			}
			return fmt.Sprint(r.Exit, strings.Fields(out))
		}
		tool, args := split(line)
		want, got := java.Run(t, jvm.Kafka4Class(tool), args, "k\tv\n"), runKlamm(t, tool, args, "k\tv\n")
		if words(got) != words(want) {
			t.Errorf("%s\nKafka: %d %s\nklamm: %d %s", line, want.Exit, want.Out, got.Exit, got.Out)
		}
	}
	const keyed = "--from-beginning --formatter-property print.key=true --max-messages "
	klamm("console-consumer $B --topic t "+keyed+"2 --formatter-property print.epoch=true", strings.Repeat("Epoch:0\tk\tv\n", 2))
	klamm("console-consumer $B --topic perf "+keyed+"8", strings.Repeat("0\t0\n1\t1\n0\t2\n1\t3\n", 2))
}
