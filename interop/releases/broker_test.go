//go:build interop

// Package releases checks the two promises to users: what a release has offered keeps working, and what it has stored
// opens whole. Each release has a folder in testdata, which "make record-release" has written with its binary.
package releases

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// broker is a process of some release. Its dir has its data, its settings and the contexts of its commands.
type broker struct {
	*testing.T
	*testcluster.Broker
}

func newBroker(t *testing.T, program testcluster.Program, id int, settings ...string) *broker {
	b := &broker{t, testcluster.NewBroker(t,
		fmt.Sprint("broker.id=", id), "log.dirs=data/log", "etcd.data.dir=data/etcd",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", "group.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1", "transaction.state.log.num.partitions=1",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
		"share.coordinator.state.topic.min.isr=1", "log.cleaner.backoff.ms=100",
		// The recorded data must not expire.
		"log.retention.ms=-1", "offsets.retention.minutes=52560000", "log.trash.retention.ms=3153600000000", "log.trash.disk.percent=100",
	)}
	b.Program, b.Env = program, []string{"XDG_CONFIG_HOME=" + filepath.Join(b.Dir, "config")}
	b.Set(settings...)
	b.Config() // commands read it before the first start
	return b
}

// threeBrokers starts a cluster with a broker of each program. Its topics have three replicas.
func threeBrokers(t *testing.T, programs [3]testcluster.Program, settings ...string) (brokers []*broker) {
	var members []string
	for id := range programs {
		members = append(members, fmt.Sprintf("%d@%s", id+1, testport.Address(t)))
	}
	settings = append(settings, "etcd.cluster="+strings.Join(members, ","), "etcd.without.tls=true", "default.replication.factor=3",
		"offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3",
		"share.coordinator.state.topic.replication.factor=3")
	for id, program := range programs {
		brokers = append(brokers, newBroker(t, program, id+1, settings...))
	}
	startTogether(brokers)
	return brokers
}

// startTogether starts brokers whose etcd members need each other for a quorum.
func startTogether(brokers []*broker) {
	for _, b := range brokers {
		b.Launch()
	}
	for _, b := range brokers {
		b.must(b.Ready())
	}
}

func (b *broker) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *broker) klamm(args ...string) *exec.Cmd {
	return b.Command(append([]string{b.Program.Binary()}, args...)...)
}

// run runs a command against the broker, and returns its standard output.
func (b *broker) run(line string) (string, error) {
	var problems strings.Builder
	cmd := b.klamm(strings.Fields(line)...)
	cmd.Env, cmd.Stderr = append(cmd.Env, "KLAMM_BROKERS="+b.Addr), &problems
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("klamm %s: %w\n%s", line, err, &problems)
	}
	return string(out), err
}

func (b *broker) mustRun(line string) string {
	b.Helper()
	out, err := b.run(line)
	b.must(err)
	return out
}

func (b *broker) client(options ...kgo.Opt) (*kgo.Client, *kadm.Client) {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.Addr), kgo.MetadataMinAge(50*time.Millisecond))...)
	b.must(err)
	b.Cleanup(c.Close)
	return c, kadm.NewClient(c)
}

func (b *broker) eventually(what string, holds func() bool) {
	b.Helper()
	b.Await(what, func() (bool, string) { return holds(), "it is not so" })
}
