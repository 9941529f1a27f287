//go:build interop

package production

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// shell runs a line in the operator's directory.
func (c *cluster) shell(line string) string {
	c.Helper()
	out, err := c.operator.Command("bash", "-ec", `klamm() { "$0" "$@"; }; `+line, testcluster.Binary()).CombinedOutput()
	if err != nil {
		c.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func (c *cluster) refuses(line, reason string) {
	c.Helper()
	if out, err := c.try(line); err == nil || !strings.Contains(out, reason) {
		c.Fatalf("klamm %s: want a refusal with %q, got %v\n%s", line, reason, err, out)
	}
}

// awaitPage waits until a URL has all of some texts.
func (c *cluster) awaitPage(url string, texts ...string) {
	c.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testcluster.Patience}
	testcluster.Await(c, fmt.Sprint(url, " has ", texts), func() (bool, string) {
		resp, err := client.Get(url)
		if err != nil {
			return false, err.Error()
		}
		defer resp.Body.Close()
		page, _ := io.ReadAll(resp.Body) // a part lacks a text
		lacks := func(text string) bool { return !strings.Contains(string(page), text) }
		return !slices.ContainsFunc(texts, lacks), fmt.Sprintf("%.2000s", page)
	})
}

func prometheusProgram(t testing.TB, name string) string {
	return filepath.Join(testcluster.Installed(t, "INTEROP_PROMETHEUS"), name)
}

func TestTheAlertRules(t *testing.T) {
	t.Parallel()
	out, err := exec.Command(prometheusProgram(t, "promtool"), "test", "rules", "testdata/alerts.yml").CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestASecureClusterOnOneMachine(t *testing.T) {
	t.Parallel()
	c := &cluster{T: t, operator: testcluster.NewNode(t, "operator")}
	c.operator.Env = []string{"XDG_CONFIG_HOME=" + c.operator.Dir}
	hosts := []string{"127.0.60.1", "127.0.60.2", "127.0.60.3"}
	serve := func(host string) {
		testcluster.NewNode(t, host).Exec(testcluster.Binary(), "serve", c.operator.Dir+"/prod/"+host+"/server.properties")
	}
	awaitAll := func(line, user, want string) {
		for _, host := range hosts {
			c.await(fmt.Sprintf("%s -b %s --command-config %s.properties", line, host, user), want)
		}
	}
	c.run("cluster init prod --registry --hosts " + strings.Join(hosts, ","))
	for _, host := range hosts {
		serve(host)
	}
	awaitAll("broker list -o name", "prod/admin", "1\n2\n3\n")
	c.run("context add prod --command-config prod/admin.properties")
	c.run("topic create orders")
	c.run("produce orders hello")

	// Clients get two CAs, and need both: the fourth broker has a certificate of the new one.
	c.run("cluster init prod --new-ca")
	hosts = append(hosts, "127.0.60.4")
	c.run("cluster init prod --hosts " + strings.Join(hosts, ","))
	serve(hosts[3])
	awaitAll("broker list -o name", "prod/admin", "4\n")
	c.shell(`echo 'pä"ss\w;rd #1' | klamm user create billing --consumer orders --client-config billing`)
	awaitAll("topic list", "billing/java", "orders")
	java := strings.Join(testcluster.JavaOptions(testcluster.Jars(t, testcluster.Kafka4)), "' '")
	for _, reader := range []string{
		"kcat -F billing/librdkafka.properties -b 127.0.60.4 -C -t orders -c 1",
		"java '" + java + "' org.apache.kafka.tools.consumer.ConsoleConsumer --bootstrap-server 127.0.60.4:9092 " +
			"--command-config billing/java.properties --topic orders --group billing --from-beginning --max-messages 1",
	} {
		if out := c.shell(reader); !strings.Contains(out, "hello") {
			t.Errorf("%s prints %s", reader, out)
		}
	}
	c.shell(`echo '"long"' | klamm schema add orders-key - --type avro`)
	const readSchema = `from confluent_kafka.schema_registry import SchemaRegistryClient
lines = open("billing/schema-registry.properties", encoding="utf-8").read().splitlines()
settings = dict(line.split("=", 1) for line in lines if not line.startswith("#"))
for url in settings["url"].split(","):
    print(SchemaRegistryClient(settings | {"url": url}).get_latest_version("orders-key").schema.schema_str)`
	out, err := c.operator.Command(testcluster.Installed(t, "INTEROP_PYTHON"), "-c", readSchema).CombinedOutput()
	if err != nil || strings.Count(string(out), `"long"`) != len(hosts) {
		t.Errorf("Python reads the schema from each broker: %v\n%s", err, out)
	}

	c.shell("echo 'global: {scrape_interval: 1s}' >> prod/prometheus.yml")
	testcluster.NewNode(t, "prometheus").Exec(prometheusProgram(t, "prometheus"), "--web.listen-address=127.0.60.1:9090",
		"--config.file="+c.operator.Dir+"/prod/prometheus.yml", "--storage.tsdb.path=data")
	const query = "http://127.0.60.1:9090/api/v1/query?query="
	c.awaitPage(query+"sum(up)", `"4"`)
	c.awaitPage(query+"kafka_consumergroup_lag", `"consumergroup":"billing"`, `"cluster":"prod"`)
	c.awaitPage(query+"klamm_certificate_due_timestamp_seconds", "etcd", "web", "listener CLIENT", "listener BROKER")

	c.run("topic create scratch --copies 1")
	c.run("topic create strict min.insync.replicas=3")
	c.awaitFinding("a single replica: scratch.", "needs all replicas: strict.")
	c.awaitPage(query+"klamm_findings", "topics-at-risk")
}
