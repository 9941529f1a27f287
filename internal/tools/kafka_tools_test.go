package tools_test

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
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func toolPrints(t *testing.T, r *testbroker.Broker, command, text, want string) {
	t.Helper()
	if out := r.Tool(t, command, text); !strings.Contains(out, want) {
		t.Errorf("%s does not print %q:\n%s", command, want, out)
	}
}

// awaitTool repeats a command until it prints the wanted text.
func awaitTool(t *testing.T, r *testbroker.Broker, command, text, want string) {
	t.Helper()
	var out string
	if !testcluster.Poll(t, func() bool { out = r.Tool(t, command, text); return strings.Contains(out, want) }) {
		t.Fatalf("%s does not print %q:\n%s", command, want, out)
	}
}

func TestAResetNeverGuessesAnOffset(t *testing.T) {
	t.Parallel()
	r := startWithRecords(t, nil)
	const reset = "consumer-groups --reset-offsets --execute --export --topic t --group "
	toolPrints(t, r, reset+"g --to-offset EMPTY", "", "Cannot parse argument ''")
	toolPrints(t, r, reset+"g --by-duration P", "", "cannot be parsed")
	toolPrints(t, r, reset+"g --from-file FILE", "t,0,-1", "Invalid negative offset")
	toolPrints(t, r, reset+"g --group new --shift-by -1", "", "no current committed offset")
	toolPrints(t, r, reset+"g --to-current", "", "t,0,1\n")
	toolPrints(t, r, reset+"g --shift-by 9223372036854775807", "", "t,0,1\n")
	toolPrints(t, r, reset+"g --from-file FILE", "t,0,1\nt,0,0", "t,0,0\n")
	toolPrints(t, r, reset+"g --from-file FILE", "t,0,99", "t,0,1\n")
}

func TestAShortenedOptionStillNamesItsBroker(t *testing.T) {
	t.Parallel()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), memstore.New().Client())
	toolPrints(t, r, "configs --alter --add-config log.retention.ms=1000 --entity-type brokers --entity-n 1", "", "config for broker 1.")
}

func TestAPasswordKeepsItsCommas(t *testing.T) {
	t.Parallel()
	r := testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
		"sasl.enabled.mechanisms": "SCRAM-SHA-256"}), memstore.New().Client())
	toolPrints(t, r, "configs --alter --user a --add-config SCRAM-SHA-256=[iterations=4096,password=b,c]", "", "Completed")
	addr := regexp.MustCompile(`SASL_PLAINTEXT://([0-9.:]+)`).FindStringSubmatch(r.Listeners)[1]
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
	cl := r.Client(t)
	for range 8 { // the first step of a move is not throttled
		value := make([]byte, 500_000)
		_, _ = rand.Read(value)
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	plan := fmt.Sprintf(`{"partitions":[{"topic":"t","partition":0,"replicas":[1],"log_dirs":[%q]}]}`, to)
	toolPrints(t, r, reassignFile+"--execute --replica-alter-log-dirs-throttle 1000", strings.Replace(plan, to, from, 1), "1000 B/s")
	// The broker applies a setting after its answer, and could copy so small a log before that.
	awaitTool(t, r, "configs --describe --broker 1", "", "bytes.per.second=1000")
	toolPrints(t, r, reassignFile+"--execute", plan, "moving log directory to "+to)
	if out := r.Tool(t, reassignFile+"--verify", plan); !strings.HasSuffix(out, "t-0-1 is still in progress.\n") {
		t.Errorf("the move must continue with its throttle:\n%s", out)
	}
	toolPrints(t, r, reassignFile+"--cancel", plan, "moving log directory to "+from)
	awaitTool(t, r, reassignFile+"--verify", plan, "is not being moved")
	toolPrints(t, r, reassignFile+"--execute", plan, "moving log directory to "+to)
	awaitTool(t, r, reassignFile+"--verify", plan, "t-0-1 completed successfully")
	if _, err := os.Stat(filepath.Join(to, "t-0")); err != nil {
		t.Error(err)
	}
	toolPrints(t, r, reassignFile+"--execute", strings.Replace(plan, to, "/nowhere", 1), "LogDirNotFound")
}

// startInRacks starts a broker in each rack, with ids from 1.
func startInRacks(t *testing.T, racks ...string) []*testbroker.Broker {
	engine := memstore.New()
	var all []*testbroker.Broker
	for i, rack := range racks {
		all = append(all, testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), map[string]string{"broker.id": strconv.Itoa(i + 1), "broker.rack": rack,
			"controlled.shutdown.enable": "false"}), engine.Client()))
	}
	for _, r := range all {
		awaitTool(t, r, "broker-api-versions", "", fmt.Sprintf("(id: %d ", len(racks)))
	}
	return all
}

func TestAGeneratedPlanKeepsReplicasInDifferentRacks(t *testing.T) {
	t.Parallel()
	r := startInRacks(t, "a", "a", "b")[0]
	toolPrints(t, r, "topics --create --topic t --partitions 6 --replication-factor 2", "", "Created")
	const generate, topics = "reassign-partitions --generate --topics-to-move-json-file FILE --broker-list 1,2,3", `{"topics":[{"topic":"t"}]}`
	inOneRack := regexp.MustCompile(`(?s)Proposed.*\[(1,2|2,1)]`)
	for option, want := range map[string]bool{"": false, " --disable-rack-aware": true} {
		if out := r.Tool(t, generate+option, topics); !strings.Contains(out, "Proposed") || inOneRack.MatchString(out) != want {
			t.Errorf("with %q:\n%s", option, out)
		}
	}
	toolPrints(t, r, generate, `{"topics":[]}`, "names no topics")
}

func TestAThrottledPlanMovesAReplicaAwayFromAStoppedBroker(t *testing.T) {
	t.Parallel()
	all := startInRacks(t, "a", "b", "c")
	r := all[0]
	toolPrints(t, r, "topics --create --topic t --replica-assignment 1:3", "", "Created")
	if err := all[2].Stop(); err != nil {
		t.Fatal(err)
	}
	for _, live := range all[:2] {
		cl := live.Client(t)
		if !testcluster.Poll(t, func() bool {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl.SeedBrokers()[0])
			return err == nil && len(resp.Brokers) == 2
		}) {
			t.Fatal("the stopped broker is still listed")
		}
	}
	toolPrints(t, r, reassignFile+"--execute --throttle 5000", `{"partitions":[{"topic":"t","partition":0,"replicas":[1,2]}]}`, "Successfully started")
	awaitTool(t, r, "configs --describe --broker 2", "", "follower.replication.throttled.rate=5000")
}

func TestAPlanDoesNotStartWithoutItsThrottle(t *testing.T) {
	t.Parallel()
	r := startWithRecords(t, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true"})
	toolPrints(t, r, "acls --add --allow-principal User:* --cluster --operation Alter --operation ClusterAction", "", "Adding")
	awaitTool(t, r, "acls --list", "", "ALTER")
	out := r.Tool(t, reassignFile+"--execute --throttle 5000", `{"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}`)
	if !strings.Contains(out, "ClusterAuthorization") || strings.Contains(out, "Successfully") {
		t.Error(out)
	}
}
