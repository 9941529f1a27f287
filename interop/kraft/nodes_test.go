//go:build interop

// Package kraft has the tests of `klamm migrate to-kraft` and `from-kraft`, in which klamm and Apache Kafka take turns
// on the same disks.
package kraft

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// kafka4 is the release that is tested. KLAMM_KAFKA_4 names another one.
var kafka4 = cmp.Or(testcluster.Program(os.Getenv("KLAMM_KAFKA_4")), testcluster.Kafka4)

const klamm = testcluster.Klamm

// cluster is a set of nodes. Brokers have the ids from 1.
type cluster struct {
	*testing.T
	began   time.Time
	brokers []*node
	// controllers are those of Kafka 4: the brokers, or separate nodes.
	controllers []*node
}

// node has the files of klamm and of Kafka for the same disks, and the process of either.
type node struct {
	*testcluster.Node
	id                       int
	plain, sasl, quorum      string // addresses
	klammConfig, kafkaConfig string // files
}

func newCluster(t *testing.T, brokers int) *cluster {
	c := &cluster{T: t, began: time.Now()}
	for id := 1; id <= brokers; id++ {
		c.brokers = append(c.brokers, c.newNode(id))
	}
	c.controllers = c.brokers
	return c
}

func (c *cluster) newNode(id int) *node {
	return &node{Node: testcluster.NewNode(c.T, fmt.Sprint("node ", id)), id: id,
		plain: testport.Address(c.T), sasl: testport.Address(c.T), quorum: testport.Address(c.T)}
}

func (c *cluster) step(what string) { c.Logf("%5.1f s  %s", time.Since(c.began).Seconds(), what) }

func (c *cluster) must(err error) {
	if c.Helper(); err != nil {
		c.Fatal(err)
	}
}

// common returns the settings of a broker that all programs share.
func (c *cluster) common(n *node) string {
	return fmt.Sprintf(`listeners=PLAINTEXT://%[1]s,SASL_PLAINTEXT://%[2]s
log.dirs=%[3]s/a,%[3]s/b
sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
delegation.token.secret.key=a secret
super.users=User:ANONYMOUS
allow.everyone.if.no.acl.found=true
auto.create.topics.enable=false
group.initial.rebalance.delay.ms=0
group.consumer.min.heartbeat.interval.ms=200
group.consumer.heartbeat.interval.ms=200
group.share.min.heartbeat.interval.ms=200
group.share.heartbeat.interval.ms=200
log.cleaner.dedupe.buffer.size=2097152
offsets.topic.num.partitions=2
transaction.state.log.num.partitions=2
share.coordinator.state.topic.num.partitions=2
offsets.topic.replication.factor=%[4]d
transaction.state.log.replication.factor=%[4]d
share.coordinator.state.topic.replication.factor=%[4]d
transaction.state.log.min.isr=1
share.coordinator.state.topic.min.isr=1`, n.plain, n.sasl, n.Dir, len(c.brokers))
}

// configureKlamm writes the files of klamm and of Kafka before version 4. store has the place of the state.
func (c *cluster) configureKlamm(store string) {
	for _, n := range c.brokers {
		n.klammConfig = n.Write("klamm.properties", c.common(n), fmt.Sprint("broker.id=", n.id), "etcd.data.dir="+n.Dir+"/etcd",
			"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", store)
	}
}

func quorumOf(nodes []*node) string {
	var list []string
	for _, n := range nodes {
		list = append(list, fmt.Sprintf("%d@%s", n.id, n.quorum))
	}
	return strings.Join(list, ",")
}

func etcdOn(members []*node) string {
	return "etcd.without.tls=true\netcd.cluster=" + quorumOf(members)
}

// all returns the nodes of Kafka 4.
func (c *cluster) all() []*node {
	if c.controllers[0] == c.brokers[0] {
		return c.brokers
	}
	return slices.Concat(c.controllers, c.brokers)
}

// configureKafka writes the files of Kafka 4. NODE in more stands for the node's folder.
func (c *cluster) configureKafka(more ...string) {
	for _, n := range c.all() {
		own := []string{"process.roles=controller", "listeners=CONTROLLER://" + n.quorum, "log.dirs=" + n.Dir + "/a", "super.users=User:ANONYMOUS",
			"allow.everyone.if.no.acl.found=true", "delegation.token.secret.key=a secret"}
		if slices.Contains(c.brokers, n) {
			own = []string{"process.roles=broker", c.common(n)}
			if slices.Contains(c.controllers, n) {
				own = append(own, "process.roles=broker,controller", fmt.Sprintf("listeners=PLAINTEXT://%s,SASL_PLAINTEXT://%s,CONTROLLER://%s", n.plain, n.sasl, n.quorum))
			}
		}
		own = append(own, fmt.Sprint("default.replication.factor=", len(c.brokers)))
		if len(c.brokers) == 3 {
			own = append(own, "min.insync.replicas=2")
		}
		n.kafkaConfig = n.Write("kafka.properties", append(own, fmt.Sprint("node.id=", n.id), "controller.quorum.voters="+quorumOf(c.controllers),
			"controller.listener.names=CONTROLLER", "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "broker.heartbeat.interval.ms=500",
			strings.ReplaceAll(strings.Join(more, "\n"), "NODE", n.Dir))...)
	}
}

// start starts klamm or a release of Kafka on all its nodes.
func (c *cluster) start(program testcluster.Program) {
	c.Helper()
	for _, n := range c.all() {
		switch {
		case program == kafka4:
			n.ExecJava(testcluster.Jars(c, program), "kafka.Kafka", n.kafkaConfig)
		case !slices.Contains(c.brokers, n):
		case program == klamm:
			n.Exec(testcluster.Binary(), "serve", n.klammConfig, "--override", "web.listen=")
		default:
			n.ExecJava(testcluster.Jars(c, program), "kafka.Kafka", n.klammConfig)
		}
	}
}

// stop stops nodes in order, one after the other.
func (c *cluster) stop(nodes ...*node) {
	c.Helper()
	for _, n := range nodes {
		n.Stop()
	}
}

// run runs a command of klamm that must end with an exit code, and returns its output.
func (c *cluster) run(exit int, args ...string) string {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, testcluster.Binary(), args...)
	cmd.Env = testcluster.Env()
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != exit {
		c.Fatalf("klamm %s: %v, want exit code %d\n%s", strings.Join(args, " "), err, exit, out)
	}
	return string(out)
}

// migrateNode runs a migration on one node.
func (c *cluster) migrateNode(n *node, exit int, direction string, more ...string) string {
	c.Helper()
	args := []string{"migrate", direction, "--kafka-config", n.kafkaConfig}
	if direction == "to-kraft" {
		args = append(args, "--accept", "log.flush.interval.messages")
	}
	if n.klammConfig != "" {
		args = append(args, "--config", n.klammConfig)
	}
	return c.run(exit, append(args, more...)...)
}

// migrate migrates all nodes as the guide says, and returns the output of the last one.
func (c *cluster) migrate(direction string) (out string) {
	c.Helper()
	var more []string
	if len(c.all()) > 1 {
		more = []string{"--reports", c.TempDir()}
		for _, n := range c.all() {
			c.migrateNode(n, 0, direction, "--write-report", more[1])
		}
	}
	states := map[string]bool{}
	for _, n := range c.all() {
		out = c.migrateNode(n, 0, direction, more...)
		states[strings.Fields(out)[1]] = true
	}
	if c.step("klamm migrate " + direction + "\n" + out); len(states) != 1 {
		c.Fatalf("the nodes have the states %v", states)
	}
	return out
}

// eventually repeats an attempt until it succeeds. It gives up when a broker has ended.
func (c *cluster) eventually(what string, attempt func(context.Context) error) {
	c.Helper()
	testcluster.AwaitNil(c, what, func() error {
		ctx, cancel := context.WithTimeout(c.Context(), 30*time.Second)
		defer cancel()
		err := attempt(ctx)
		if err != nil && slices.ContainsFunc(c.brokers, func(n *node) bool { return !n.Running() }) {
			c.Fatalf("%s: %v", what, err)
		}
		return err
	})
}
