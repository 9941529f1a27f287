//go:build interop

package zookeeper

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"
)

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// prints runs one of klamm's commands, and checks its exit code and its output.
func (c *cluster) prints(exit int, want, line string) {
	c.Helper()
	cmd := exec.Command(testcluster.Binary(), strings.Fields(line)...)
	out, _ := cmd.CombinedOutput() // the exit code has the result
	code := cmd.ProcessState.ExitCode()
	if code != exit || !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
		c.Fatalf("klamm %s: exit code %d, want %d and %q\n%s", line, code, exit, want, out)
	}
}

// joinWithNewProtocol reads a record in a group, and reports whether the broker has offered the consumer protocol.
// Otherwise the client uses the classic one.
func (c *cluster) joinWithNewProtocol(group string) bool {
	c.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.ConsumerGroup(group), kgo.ServerSideBalancer(),
		kgo.ConsumeTopics("orders"))
	c.check(err)
	defer client.Close()
	hello := kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
	offered, err := hello.RequestWith(c.Context(), client)
	c.check(errors.Join(err, client.PollFetches(c.Context()).Err(), client.CommitUncommittedOffsets(c.Context())))
	return slices.ContainsFunc(offered.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.ConsumerGroupHeartbeat.Int16()
	})
}

// awaitOffsetAt replaces the only broker by a Kafka, which must have the offset of a group.
func (c *cluster) awaitOffsetAt(release kind, group string) {
	c.Helper()
	c.swap(0, release)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...))
	c.check(err)
	defer client.Close()
	testcluster.Await(c, "Kafka has the committed offset", func() (bool, string) {
		offsets, err := kadm.NewClient(client).FetchOffsets(c.Context(), group)
		return offsets["orders"][0].At == 1, fmt.Sprint(offsets, err)
	})
}

func startOneWithARecord(t *testing.T, properties string) (*cluster, *broker) {
	t.Parallel()
	c := newClusterOf(t, setup{properties: properties, session: 15 * time.Second, brokers: []kind{klamm}})
	c.start(0)
	c.createTopic("orders", 1, nil)
	c.writeOne("orders")
	return c, c.brokers[0]
}

func TestNoClientClosesTheWayBackToAnOldKafka(t *testing.T) {
	c, b := startOneWithARecord(t, "inter.broker.protocol.version=2.4")
	if c.joinWithNewProtocol("billing") {
		t.Error("the consumer protocol is offered")
	}
	c.prints(0, "inter.broker.protocol.version=3.5", "doctor -o json -b "+b.Addr)
	c.awaitOffsetAt(kafka241, "billing")
}

func TestKafka35SkipsTheRecordsOfNewGroups(t *testing.T) {
	c, _ := startOneWithARecord(t, "inter.broker.protocol.version=3.5")
	if !c.joinWithNewProtocol("billing") {
		t.Error("the consumer protocol is not offered")
	}
	c.awaitOffsetAt("3.5.0", "billing")
}

func TestAClusterThatHasNewGroupsKeepsThem(t *testing.T) {
	c, b := startOneWithARecord(t, "")
	c.joinWithNewProtocol("billing")
	c.stop(0)
	c.check(c.store.DeleteTree(t.Context(), nil, coord.FormatsPath)) // release 0.3.0 has not written it
	b.Set("inter.broker.protocol.version=2.8")
	c.start(0)
	if !c.joinWithNewProtocol("audit") {
		t.Error("the consumer protocol is no longer offered")
	}
	c.prints(1, "The logs need Kafka 3.5 or later", "doctor -b "+b.Addr)
	c.prints(0, "session timeout changes from 15s to 6s", "engine move --to etcd --yes -b "+b.Addr)
	c.prints(0, "can read the disks is 3.5", "engine move --to zookeeper --dry-run -b "+b.Addr)
}

func TestAMoveKeepsTheMetadataOnTheVolumeAndTheLeftTreeIsABackup(t *testing.T) {
	volume, err := os.MkdirTemp("/dev/shm", "volume")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(volume) })
	mounted := filepath.Join(t.TempDir(), "data")
	if err := os.Symlink(volume, mounted); err != nil {
		t.Fatal(err)
	}
	c, b := startOneWithARecord(t, "log.dirs="+mounted)
	c.prints(0, "Moved", "engine move --to etcd --yes -b "+b.Addr)
	c.stop(0)
	inside := filepath.Join(mounted, "__cluster_metadata")
	if _, err := os.Stat(filepath.Join(inside, "member")); err != nil {
		t.Fatalf("the metadata is not on the volume: %v", err)
	}

	c.check(os.RemoveAll(inside))
	backup := filepath.Join(c.dir, "left.backup")
	c.prints(1, "cluster backup --left", "migrate zookeeper-to-etcd --etcd-data-dir "+c.dir+"/etcd --zookeeper "+c.zk)
	c.prints(0, "Written", "cluster backup --left "+backup+" --config "+b.Config())
	c.prints(0, "verified", "cluster restore "+backup+" --config "+b.Config())
	b.Start()
	c.joinWithNewProtocol("billing")
}

func TestACopyCanFenceItsSource(t *testing.T) {
	c, b := startOneWithARecord(t, "")
	c.stop(0)
	for _, option := range []string{"--fence", "--fence", "--verify"} {
		c.migrate("zookeeper-to-etcd", "--zookeeper", c.zk, "--etcd-data-dir", c.dir+"/etcd", option)
	}
	c.prints(1, "is fenced", "serve "+b.Config())
	c.prints(0, "is open again", "cluster unfence --config "+b.Config())
	c.start(0)
	c.joinWithNewProtocol("billing")
}
