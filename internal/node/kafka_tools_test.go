package node

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/kafkatool"
)

// tool runs one of Kafka's tools and returns its output. The word FILE names a file with the text, and EMPTY is "".
func (r *running) tool(t *testing.T, command, text string) string {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(command + " --bootstrap-server " + r.addr)
	for i := range words {
		words[i] = strings.NewReplacer("FILE", file, "EMPTY", "").Replace(words[i])
	}
	var out strings.Builder
	kafkatool.Main(t.Context(), "kafka-"+words[0], words[1:], strings.NewReader(""), &out, &out)
	return out.String()
}

func (r *running) toolPrints(t *testing.T, command, text, want string) {
	t.Helper()
	if out := r.tool(t, command, text); !strings.Contains(out, want) {
		t.Errorf("%s does not print %q:\n%s", command, want, out)
	}
}

// awaitTool repeats a command until it prints the wanted text.
func (r *running) awaitTool(t *testing.T, command, text, want string) {
	t.Helper()
	var out string
	if !testcluster.Poll(t, func() bool { out = r.tool(t, command, text); return strings.Contains(out, want) }) {
		t.Fatalf("%s does not print %q:\n%s", command, want, out)
	}
}

func TestAResetNeverGuessesAnOffset(t *testing.T) {
	t.Parallel()
	r := startWithRecords(t, nil)
	const reset = "consumer-groups --reset-offsets --execute --export --topic t --group "
	r.toolPrints(t, reset+"g --to-offset EMPTY", "", "Cannot parse argument ''")
	r.toolPrints(t, reset+"g --by-duration P", "", "cannot be parsed")
	r.toolPrints(t, reset+"g --from-file FILE", "t,0,-1", "Invalid negative offset")
	r.toolPrints(t, reset+"g --group new --shift-by -1", "", "no current committed offset")
	r.toolPrints(t, reset+"g --to-current", "", "t,0,1\n")
	r.toolPrints(t, reset+"g --shift-by 9223372036854775807", "", "t,0,1\n")
	r.toolPrints(t, reset+"g --from-file FILE", "t,0,1\nt,0,0", "t,0,0\n")
	r.toolPrints(t, reset+"g --from-file FILE", "t,0,99", "t,0,1\n")
}

func TestAShortenedOptionStillNamesItsBroker(t *testing.T) {
	t.Parallel()
	r := startOn(t, configure(t, t.TempDir(), nil), memstore.New().Client())
	r.toolPrints(t, "configs --alter --add-config log.retention.ms=1000 --entity-type brokers --entity-n 1", "", "config for broker 1.")
}

func TestAPasswordKeepsItsCommas(t *testing.T) {
	t.Parallel()
	r := startOn(t, configure(t, t.TempDir(), map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
		"sasl.enabled.mechanisms": "SCRAM-SHA-256"}), memstore.New().Client())
	r.toolPrints(t, "configs --alter --user a --add-config SCRAM-SHA-256=[iterations=4096,password=b,c]", "", "Completed")
	addr := regexp.MustCompile(`SASL_PLAINTEXT://([0-9.:]+)`).FindStringSubmatch(r.listeners)[1]
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.SASL(scram.Auth{User: "a", Pass: "b,c"}.AsSha256Mechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if !testcluster.Poll(t, func() bool { err = cl.Ping(t.Context()); return err == nil }) {
		t.Error(err)
	}
}

const reassignFile = "reassign-partitions --reassignment-json-file FILE "

func TestAPlanMovesAReplicaToAnotherLogDir(t *testing.T) {
	t.Parallel()
	from, to := t.TempDir(), t.TempDir()
	r := startWithRecords(t, map[string]string{"log.dirs": from + "," + to})
	if _, err := os.Stat(filepath.Join(to, "t-0")); err == nil {
		from, to = to, from
	}
	cl := r.client(t)
	for range 8 { // the first step of a move is not throttled
		value := make([]byte, 500_000)
		_, _ = rand.Read(value)
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	plan := fmt.Sprintf(`{"partitions":[{"topic":"t","partition":0,"replicas":[1],"log_dirs":[%q]}]}`, to)
	r.toolPrints(t, reassignFile+"--execute --replica-alter-log-dirs-throttle 1000", strings.Replace(plan, to, from, 1), "1000 B/s")
	// The broker applies a setting after its answer, and could copy so small a log before that.
	r.awaitTool(t, "configs --describe --broker 1", "", "bytes.per.second=1000")
	r.toolPrints(t, reassignFile+"--execute", plan, "moving log directory to "+to)
	if out := r.tool(t, reassignFile+"--verify", plan); !strings.HasSuffix(out, "t-0-1 is still in progress.\n") {
		t.Errorf("the move must continue with its throttle:\n%s", out)
	}
	r.toolPrints(t, reassignFile+"--cancel", plan, "moving log directory to "+from)
	r.awaitTool(t, reassignFile+"--verify", plan, "is not being moved")
	r.toolPrints(t, reassignFile+"--execute", plan, "moving log directory to "+to)
	r.awaitTool(t, reassignFile+"--verify", plan, "t-0-1 completed successfully")
	if _, err := os.Stat(filepath.Join(to, "t-0")); err != nil {
		t.Error(err)
	}
	r.toolPrints(t, reassignFile+"--execute", strings.Replace(plan, to, "/nowhere", 1), "LogDirNotFound")
}

// startInRacks starts a broker in each rack, with ids from 1.
func startInRacks(t *testing.T, racks ...string) []*running {
	engine := memstore.New()
	var all []*running
	for i, rack := range racks {
		all = append(all, startOn(t, configure(t, t.TempDir(), map[string]string{"broker.id": strconv.Itoa(i + 1), "broker.rack": rack,
			"controlled.shutdown.enable": "false"}), engine.Client()))
	}
	for _, r := range all {
		r.awaitTool(t, "broker-api-versions", "", fmt.Sprintf("(id: %d ", len(racks)))
	}
	return all
}

func TestAGeneratedPlanKeepsReplicasInDifferentRacks(t *testing.T) {
	t.Parallel()
	r := startInRacks(t, "a", "a", "b")[0]
	r.toolPrints(t, "topics --create --topic t --partitions 6 --replication-factor 2", "", "Created")
	const generate, topics = "reassign-partitions --generate --topics-to-move-json-file FILE --broker-list 1,2,3", `{"topics":[{"topic":"t"}]}`
	inOneRack := regexp.MustCompile(`(?s)Proposed.*\[(1,2|2,1)]`)
	for option, want := range map[string]bool{"": false, " --disable-rack-aware": true} {
		if out := r.tool(t, generate+option, topics); !strings.Contains(out, "Proposed") || inOneRack.MatchString(out) != want {
			t.Errorf("with %q:\n%s", option, out)
		}
	}
	r.toolPrints(t, generate, `{"topics":[]}`, "names no topics")
}

func TestAThrottledPlanMovesAReplicaAwayFromAStoppedBroker(t *testing.T) {
	t.Parallel()
	all := startInRacks(t, "a", "b", "c")
	r := all[0]
	r.toolPrints(t, "topics --create --topic t --replica-assignment 1:3", "", "Created")
	if err := all[2].stop(); err != nil {
		t.Fatal(err)
	}
	for _, live := range all[:2] {
		cl := live.client(t)
		if !testcluster.Poll(t, func() bool {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl.SeedBrokers()[0])
			return err == nil && len(resp.Brokers) == 2
		}) {
			t.Fatal("the stopped broker is still listed")
		}
	}
	r.toolPrints(t, reassignFile+"--execute --throttle 5000", `{"partitions":[{"topic":"t","partition":0,"replicas":[1,2]}]}`, "Successfully started")
	r.awaitTool(t, "configs --describe --broker 2", "", "follower.replication.throttled.rate=5000")
}

func TestAPlanDoesNotStartWithoutItsThrottle(t *testing.T) {
	t.Parallel()
	r := startWithRecords(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true"})
	r.toolPrints(t, "acls --add --allow-principal User:* --cluster --operation Alter --operation ClusterAction", "", "Adding")
	r.awaitTool(t, "acls --list", "", "ALTER")
	out := r.tool(t, reassignFile+"--execute --throttle 5000", `{"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}`)
	if !strings.Contains(out, "ClusterAuthorization") || strings.Contains(out, "Successfully") {
		t.Error(out)
	}
}
