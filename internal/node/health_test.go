package node_test

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
	"klamm/internal/tools/cli"
)

// Three brokers with etcd members start and stop one after the other.
func TestAClusterNamesItsMissingBrokersFromTheFirstToTheLast(t *testing.T) {
	t.Parallel()
	members := fmt.Sprintf("1@%s,2@%s,3@%s", testport.Address(t), testport.Address(t), testport.Address(t))
	var brokers [4]*testbroker.Broker
	web := testport.Address(t)
	run := func(id int, web string) {
		brokers[id] = testbroker.Begin(t, node.Options{Config: testbroker.Config(t, t.TempDir(), map[string]string{
			"broker.id": fmt.Sprint(id), "etcd.cluster": members, "web.listen": web, "controlled.shutdown.max.retries": "1"})})
	}
	run(1, web)
	first := &testbroker.Broker{Web: "http://" + web}
	page := func(path string, status int, text string) {
		t.Helper()
		got, body := 0, ""
		if !testcluster.Poll(t, func() bool { got, body = first.Get(t, path); return got == status && strings.Contains(body, text) }) {
			t.Fatalf("%s: status %d, want %d with %q:\n%s\n%s", path, got, status, text, body, brokers[1].Log)
		}
	}
	if !testcluster.Poll(t, func() bool {
		conn, err := net.Dial("tcp", web)
		return err == nil && conn.Close() == nil
	}) {
		t.Fatal("the web address does not open")
	}
	page("/healthz", http.StatusOK, "ok")
	page("/readyz", http.StatusServiceUnavailable, "quorum of the etcd members")
	page("/insyncz", http.StatusServiceUnavailable, "not ready")

	run(2, "127.0.0.1:0")
	run(3, "127.0.0.1:0")
	for id := 1; id <= 3; id++ {
		brokers[id].AwaitStart(t)
	}
	says := func(line string, code int, text string) {
		t.Helper()
		var out strings.Builder
		got := 0
		if !testcluster.Poll(t, func() bool {
			out.Reset()
			env := cli.Env{Stdout: &out, Stderr: &out, Now: time.Now, Getenv: func(string) string { return "" }}
			got = cli.Main(t.Context(), strings.Fields(line+" -b "+brokers[1].Addr), env, "test")
			return got == code && strings.Contains(out.String(), text)
		}) {
			t.Fatalf("klamm %s: exit code %d, want %d with %q:\n%s", line, got, code, text, &out)
		}
	}
	says("cluster health --wait", 0, "brokers 1,2,3")
	if _, err := kadm.NewClient(brokers[1].Client(t)).CreateTopic(t.Context(), 3, 3, map[string]*string{"min.insync.replicas": new("2")}, "orders"); err != nil {
		t.Fatal(err)
	}
	says("broker can-stop 3", 0, "can stop now")
	says("broker can-stop 9", 3, "no broker 9")
	page("/api/v1/findings", http.StatusOK, "[]")

	if err := brokers[3].Stop(); err != nil {
		t.Fatal(err)
	}
	says("cluster health", 1, "Only 2 of 3 etcd members can be reached. Missing: broker 3.")
	says("cluster health --wait --timeout 1s", 6, "not healthy after 1s")
	says("broker can-stop 2", 1, "etcd would lose its quorum")
	says("broker can-stop 2 --accept-unavoidable", 1, "3 partitions would fall below min.insync.replicas")
	says("broker can-stop 3", 0, "can stop now")
	page("/", http.StatusOK, "Only 2 of 3 etcd members")
	page("/controller", http.StatusOK, "etcd loses its quorum")

	_ = brokers[2].Stop() // it may fail to say goodbye
	const lost = "etcd has lost its quorum: 1 of 3 members can be reached. Start at least 1 of brokers 2,3."
	says("cluster health", 1, lost)
	page("/", http.StatusOK, lost)
	page("/metrics", http.StatusOK, `klamm_findings{code="store-without-majority",severity="error"} 1`)
	page("/insyncz", http.StatusOK, "in sync")
}
