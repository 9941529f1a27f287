//go:build interop

package production

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// serveRegistry starts a schema registry with orderSchema behind the proxy, and returns its URL.
func (c *cluster) serveRegistry() string {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /schemas/ids/1", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]string{"schema": orderSchema})
	})
	return c.Proxy.Serve("registry.company.test", c.CA, mux)
}

// fill gives the cluster something to show.
func (c *cluster) fill() {
	c.Helper()
	orders := c.newFeed("shop.orders", []*writer{c.franzWriter()})
	orders.write(20)
	orders.consumeAs("shop.billing")
	c.createTopic("shop.old")
	c.run("produce shop.old forgotten")
	c.run("topic delete shop.old -y")
}

// A line with "=>" waits for that text in the output, because each broker learns of a change by itself.
const commands = `
cluster show => 1,2,3
cluster health =>
cluster version =>
cluster members => kafka3.$DOMAIN:2380
engine status => etcd
broker list => kafka3.$DOMAIN:9092
broker show 2 => kafka2.$DOMAIN
broker can-stop 2 =>
broker log-level 2 => INFO
controller show =>
controller events => BrokerChange
topic list => shop.orders
topic show shop.orders => shop.billing
topic set shop.orders retention.ms=3d -y
config show topic/shop.orders => 259200000
topic protect shop.orders
topic unprotect shop.orders -y
partition list => shop.orders
log dirs => volume/log
consume shop.orders --partition 1 => São Paulo
consume shop.orders --partition 1 --registry $REGISTRY --filter cents>0 => "cents"
group list => shop.billing
group show shop.billing => shop.orders
group seek shop.billing --to oldest -y
trash list => shop.old
trash restore shop.old --as shop.back -y
consume shop.back => forgotten
topic alter shop.back --partitions 6 -y
topic show shop.back => 6 partitions
deletion list =>
deletion leftovers =>
acl check shop write topic shop.orders =>
user list => shop
quota set user=shop produce=100MB/s -y
quota list => shop
txn list =>
txn hanging =>
reassign plan shop.back --copies 2 => replicas
reassign status =>
cluster balance -y
audit => shop.old
open => /login/
kafka-topics.sh $KAFKA --describe => shop.orders
kafka-consumer-groups.sh $KAFKA --describe --group shop.billing => shop.orders
kafka-configs.sh $KAFKA --describe --broker 3 --all => min.insync.replicas=2
kafka-acls.sh $KAFKA --list => User:shop
kafka-log-dirs.sh $KAFKA --describe => shop.orders-2
controller move -y
doctor => Nothing found`

func TestCommands(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.fill()
	script := strings.NewReplacer("$DOMAIN", c.Domain, "$REGISTRY", c.serveRegistry(),
		"$KAFKA", "--bootstrap-server "+c.Machines[1].Addr+" --command-config "+c.adminConfig).Replace(commands)
	for line := range strings.Lines(strings.TrimSpace(script)) {
		if command, want, reads := strings.Cut(line, "=>"); reads {
			c.await(command, strings.TrimSpace(want))
		} else {
			c.run(line)
		}
	}
	m := c.Machines[1]
	out, err := m.Command(testcluster.Binary(), "cluster", "backup", "state.backup", "--config", m.Config()).CombinedOutput()
	if err != nil {
		t.Errorf("klamm cluster backup on a broker's host: %v\n%s", err, out)
	}
}

func (c *cluster) signIn(m *testcluster.Machine) *testcluster.Browser {
	c.Helper()
	b := testcluster.NewBrowser(c, "https://"+m.HostName+":8080", c.CA.Client())
	b.SignIn(testcluster.Admin, testcluster.Password)
	return b
}

func TestTheConsole(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	registry := c.serveRegistry()
	for _, m := range c.Machines {
		m.Set("web.schema.registry.url=" + registry)
		m.Env = append(m.Env, "KAFKA_OPTS=-Djavax.net.ssl.trustStore="+c.CA.CertFile)
	}
	c.start()
	c.fill()
	for _, m := range c.Machines {
		b := c.signIn(m)
		b.Await("/topics/shop.orders", "Avro")
		for _, id := range []string{"1", "2", "3"} {
			b.Await("/brokers/"+id, "volume/log")
		}
		api := "https://" + url.UserPassword(testcluster.Admin, testcluster.Password).String() + "@" + m.HostName + ":8080"
		testcluster.NewBrowser(t, api, c.CA.Client()).Await("/api/v1/deletions", "[") // only the controller has them
	}
	c.signIn(c.Machines[0]).VisitEveryKindOfPage("and 2 would be left") // no broker can give up its replicas
}

// keytool makes such certificates unless it is asked for alternative names.
func TestCertificatesWithOnlyACommonName(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for _, m := range c.Machines {
		m.Set("ssl.keystore.location=" + c.CA.Issue(m.HostName).KeyStore)
	}
	c.start()
	c.createTopic("shop.orders")
	c.run("produce shop.orders replicated")
	c.signIn(c.Machines[0]).Await("/topics/shop.orders", "replicated")
	out, err := c.try("topic list -b " + c.Machines[0].Host.IP.String() + ":9092 --command-config " + c.adminConfig)
	if err == nil {
		t.Errorf("the certificate is accepted for an address that it does not name:\n%s", out)
	}

	const warning = "will refuse the certificate"
	m := c.Machines[2]
	if m.Log.Contains(warning) {
		t.Error("the broker warns of a valid certificate")
	}
	m.Stop()
	m.Set("listener.name.client.ssl.keystore.location=" + c.CA.Issue("elsewhere.test").KeyStore)
	m.Launch()
	m.AwaitOutput(warning + ".*listener=CLIENT.*elsewhere.test")
}
