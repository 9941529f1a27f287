//go:build interop

// Package production has the tests on testcluster.Production: with host names, certificates, small disks, ACLs and
// realistic records.
package production

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"klamm/internal/testkit/testcluster"
)

func TestMain(m *testing.M) {
	testcluster.Budget(6)
	testcluster.MainProduction(m)
}

// app is the user of producers and consumers. Its ACLs cover the names that begin with "shop.".
const app = "shop"

// cluster is the profile with an operator's machine.
type cluster struct {
	*testing.T
	*testcluster.Production
	operator    *testcluster.Node
	adminConfig string
}

func newCluster(t *testing.T, settings ...string) *cluster {
	t.Helper()
	c := &cluster{T: t, Production: testcluster.NewProduction(t, settings...), operator: testcluster.NewNode(t, "operator")}
	c.adminConfig = c.ClientConfig(testcluster.Admin)
	c.operator.Env = append(c.Proxy.Env(), "NO_PROXY="+c.Domain, "XDG_CONFIG_HOME="+c.operator.Dir)
	return c
}

func startCluster(t *testing.T, settings ...string) *cluster {
	t.Helper()
	c := newCluster(t, settings...)
	c.start()
	return c
}

// start starts the brokers, and waits until each of them admits the operator and app.
func (c *cluster) start() {
	c.Helper()
	c.Start()
	c.admit()
}

func (c *cluster) admit() {
	c.Helper()
	c.awaitOnAll("topic list", c.adminConfig, "")
	c.run("context add site -b " + strings.Join(c.Addrs(), ",") + " --command-config " + c.adminConfig)
	c.run("context use site")
	c.run("user create " + app)
	c.run("acl allow shop read,write topic shop.* --group shop.* -y")
	c.run("acl allow shop write transactional-id shop.* -y")
	c.awaitOnAll("acl list", c.adminConfig, "transactional")
	c.awaitOnAll("topic list", c.ClientConfig(app), "")
}

func (c *cluster) awaitOnAll(line, config, want string) {
	c.Helper()
	for _, addr := range c.Addrs() {
		c.await(line+" -b "+addr+" --command-config "+config, want)
	}
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// try runs a command of klamm as the operator. Its input is the password of new users.
func (c *cluster) try(line string) (string, error) {
	cmd := c.operator.Command(append([]string{testcluster.Binary()}, strings.Fields(line)...)...)
	cmd.Stdin = strings.NewReader(testcluster.Password)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("klamm %s: %w\n%s", line, err, out)
	}
	return string(out), err
}

func (c *cluster) run(line string) string {
	c.Helper()
	out, err := c.try(line)
	c.must(err)
	return out
}

// await repeats a command that changes nothing, until it succeeds and prints a text.
func (c *cluster) await(line, want string) {
	c.Helper()
	testcluster.Await(c, fmt.Sprintf("klamm %s prints %q", line, want), func() (bool, string) {
		out, err := c.try(line)
		return err == nil && strings.Contains(out, want), out
	})
}

// client returns a client that the caller must close.
func (c *cluster) client(user string, options ...kgo.Opt) *kgo.Client {
	c.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.Addrs()...), kgo.DialTLSConfig(c.CA.Client()),
		kgo.SASL(scram.Auth{User: user, Pass: testcluster.Password}.AsSha512Mechanism()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.UnknownTopicRetries(-1),
		// An old address is silent, and the client only leaves it after its own timeouts.
		kgo.DialTimeout(time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.ProduceRequestTimeout(time.Second),
		kgo.FetchMaxWait(500 * time.Millisecond), kgo.RetryTimeoutFn(retryTimeout),
		kgo.AlwaysRetryEOF(), // a broker can end right after it has accepted a connection
	}, options...)...)
	c.must(err)
	return client
}

// retryTimeout keeps a consumer from asking a former leader twenty times before it looks for the new one.
func retryTimeout(key int16) time.Duration {
	if k := kmsg.Key(key); k == kmsg.ListOffsets || k == kmsg.OffsetForLeaderEpoch {
		return time.Second
	}
	return testcluster.Patience
}

func (c *cluster) createTopic(name string, settings ...string) {
	c.Helper()
	c.run(fmt.Sprintf("topic create %s -p %d %s", name, partitions, strings.Join(settings, " ")))
}

// metadata asks one broker.
func (c *cluster) metadata(of *testcluster.Machine) (m kadm.Metadata) {
	c.Helper()
	testcluster.AwaitNil(c, of.Name+" returns metadata", func() (err error) {
		client := c.client(testcluster.Admin, kgo.SeedBrokers(of.Addr))
		defer client.Close()
		m, err = kadm.NewClient(client).Metadata(c.Context())
		return err
	})
	return m
}

// etcd returns a client of one member.
func (c *cluster) etcd(of *testcluster.Machine) *clientv3.Client {
	c.Helper()
	trust := c.CA.Client()
	trust.Certificates = []tls.Certificate{of.Certificate.Pair}
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{"https://" + of.HostName + ":2380"}, TLS: trust, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithNoProxy()},
	})
	c.must(err)
	c.Cleanup(func() { _ = client.Close() })
	return client
}

// readStore returns what the member has, which needs no leader.
func (c *cluster) readStore(etcd *clientv3.Client, key string, options ...clientv3.OpOption) *clientv3.GetResponse {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), testcluster.Patience)
	defer cancel()
	resp, err := etcd.Get(ctx, key, append(options, clientv3.WithSerializable())...)
	c.must(err)
	return resp
}

// restart is a step of a rolling restart. meanwhile runs while the broker is down.
func (c *cluster) restart(m *testcluster.Machine, meanwhile func()) {
	c.Helper()
	if code := m.Stop(); code != 0 {
		c.Errorf("%s has stopped with exit code %d", m.Name, code)
	}
	meanwhile()
	m.Relaunch()
	m.AwaitInSync()
}
