package kafkatool

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// runOffline runs a tool whose requests all fail. The word FILE names a file with the partitions, and EMPTY is "".
func runOffline(t *testing.T, command, partitions string) (code int, output string) {
	file := filepath.Join(t.TempDir(), "plan.json")
	if err := os.WriteFile(file, []byte(`{"version":1,"partitions":[`+partitions+`]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(command + " --bootstrap-server 127.0.0.1:1")
	for i := range words {
		words[i] = strings.NewReplacer("FILE", file, "EMPTY", "").Replace(words[i])
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out strings.Builder
	code = Main(ctx, "kafka-"+words[0], words[1:], strings.NewReader(""), &out, &out)
	return code, out.String()
}

func TestContradictingOptionsAreRefusedBeforeAnyRequest(t *testing.T) {
	const (
		alter  = "configs --alter --add-config a=1 "
		remove = "acls --remove --force --topic t "
		reset  = "consumer-groups --reset-offsets --execute --group g --topic t "
		elect  = "leader-election --election-type unclean "
	)
	for command, want := range map[string]string{
		alter + "--entity-type brokers":                "an entity-name or default entity must be specified",
		alter + "--user a --entity-type clients":       "an entity-name or default entity must be specified",
		alter + "--broker-defaults --broker 1":         "Duplicate entity type(s) specified: brokers",
		alter + "--topic t --topic u":                  "multiple arguments for option topic",
		remove + "--principal User:a":                  "only available if --list",
		remove + "--idempotent":                        "only available if --producer",
		remove + "--consumer":                          "only available if --group",
		remove + "--consumer --group g --cluster":      `with option "[cluster]"`,
		remove + "--producer --operation Read":         `with option "[operation]"`,
		remove + "--resource-pattern-type EMPTY":       "Cannot parse argument ''",
		reset + "--to-latest --all-groups":             `with option "[all-groups]"`,
		reset + "--to-latest --dry-run":                `with option "[execute]"`,
		reset + "--to-offset 1 --to-offset 2":          "multiple arguments for option to-offset",
		elect + "--all-topic-partitions --partition 0": "only available if --topic",
		elect + "--topic t --partition 4294967296":     "Cannot parse argument",

		"consumer-groups --delete --group g --topic t":                   `with option "[topic]"`,
		"consumer-groups --delete --group g --dry-run":                   `with option "[delete]"`,
		"consumer-groups --delete-offsets --group g --group h --topic t": "multiple arguments for option group",
		"delegation-tokens --expire --hmac YQ== --renew-time-period 5":   "only available if --renew",
		"reassign-partitions --execute --timeout 5s":                     "Cannot parse argument '5s'",
		"acls --add --deny-principal User:a --group g --operation Write": "GROUP only supports operations Read, Delete, Describe, All",
		"reassign-partitions --verify --throttle 5":                      "only available if --execute",
	} {
		if code, out := runOffline(t, command, ""); code != 1 || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d, want 1 and %q in:\n%s", command, code, want, out)
		}
	}
}

const electFromFile = "leader-election --election-type unclean --path-to-json-file FILE"

func TestFaultyFilesAreRefusedBeforeAnyRequest(t *testing.T) {
	const truncate, move = "delete-records --offset-json-file FILE", "reassign-partitions --execute --reassignment-json-file FILE"
	for _, tt := range []struct{ command, partitions, want string }{
		{truncate, `{"topic":"t","offset":-1}`, "`partition`"},
		{truncate, `{"topic":"t","partition":null,"offset":-1}`, "`partition`"},
		{truncate, `{"topic":"t","partition":0}`, "`offset`"},
		{truncate, `{"topic":"t","partition":0,"offset":1},{"topic":"t","partition":0,"offset":9}`, "duplicate"},
		{electFromFile, `{"topic":"t"}`, "`partition`"},
		{move, `{"topic":"t","partition":0}`, "`replicas`"},
		{move, `{"topic":"t","partition":0,"replicas":[1],"log_dirs":["/a","/b"]}`, "size of log dirs"},
		{move, `{"topic":"t","partition":0,"replicas":[1,1]},{"topic":"t","partition":1,"replicas":[2,3]}`, "t-0 contains multiple entries for 1"},
		{move, `{"topic":"t","partition":0,"replicas":[1,null]}`, "null where the id of a broker belongs"},
		{move, `{"topic":"t","partition":"0","replicas":[1]}`, `line 1: "partition" has text in quotes`},
	} {
		if code, out := runOffline(t, tt.command, tt.partitions); code != 1 || !strings.Contains(out, tt.want) {
			t.Errorf("%s with %s: exit code %d, want 1 and %q in:\n%s", tt.command, tt.partitions, code, tt.want, out)
		}
	}
}

// A request without partitions would cause unclean elections in the whole cluster.
func TestAnElectionOfNoPartitionsSendsNoRequest(t *testing.T) {
	if code, out := runOffline(t, electFromFile, ""); code != 0 || out != "" {
		t.Errorf("exit code %d: %s", code, out)
	}
}

func TestAProducerGetsNoRightsOnGroups(t *testing.T) {
	if _, out := runOffline(t, "acls --add --producer --topic t --group g --allow-principal User:a", ""); !strings.Contains(out, "TOPIC") || strings.Contains(out, "GROUP") {
		t.Error(out)
	}
}
