//go:build interop

package kraft

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/compat/convert"
	"klamm/internal/compat/kraft"
	"klamm/internal/coord/migrate"
	"klamm/internal/coord/zkstore"
	"klamm/internal/testkit/testcluster"
	"klamm/interop/etcdserver"
)

// One node goes from klamm to Kafka 4 and back. klamm runs with Kafka's file, so its etcd is inside a log dir.
func TestKafka4ServesKlammsDisksAndKlammThoseOfKafka4(t *testing.T) {
	c := newCluster(t, 1)
	u, n := newUsers(c), c.brokers[0]
	c.configureKafka()
	n.klammConfig = n.kafkaConfig
	c.start(klamm)
	u.live("klamm")
	c.stop(n)
	c.start(kafka4) // by mistake
	n.AwaitExit()
	c.expect(n.Log.Latest(), kraft.LogDir)
	c.expect(c.migrate("to-kraft"), "Kafka has no trash", "deleted-by-klamm")

	c.start(kafka4)
	u.live("kafka")
	c.expect(c.migrateNode(n, 1, "from-kraft"), "Stop all nodes")
	c.stop(n)
	c.expect(c.migrateNode(n, 1, "to-kraft", "--undo"), "Kafka has run on this node")
	c.compareLogWithKafka(filepath.Join(n.Dir, "a"))
	c.migrate("from-kraft")

	c.start(klamm)
	u.live("klamm-again")
	c.expectNoDoubts()
}

func TestToKRaftFencesAnExternalStoreUntilAllNodesAreUndone(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.configureKlamm("etcd.endpoints=" + etcdserver.Start(t, etcdserver.Options{}).Endpoints)
	c.configureKafka()
	serve := func() {
		c.start(klamm)
		for _, n := range c.brokers {
			n.AwaitOutput("(is ready)")
		}
		c.stop(c.brokers...)
	}
	serve()
	c.migrate("to-kraft")
	first := c.brokers[0]
	c.migrateNode(first, 0, "to-kraft", "--undo")
	c.expect(c.run(1, "serve", first.klammConfig, "--override", "web.listen="), "is fenced", "(to-kraft on node 2)")
	c.migrateNode(c.brokers[1], 0, "to-kraft", "--undo")
	serve()
}

// The copies of the state differ, because the nodes stop one after the other. Kafka's last stop is a crash.
func TestThreeNodesGoToKafka4AndBack(t *testing.T) {
	c := newCluster(t, 3)
	u := newUsers(c)
	c.configureKlamm(etcdOn(c.brokers))
	c.configureKafka("metadata.log.dir=NODE/metadata", "metadata.log.max.record.bytes.between.snapshots=2000")
	c.start(klamm)
	u.live("klamm")
	c.stop(c.brokers...)
	c.expect(c.migrateNode(c.brokers[0], 1, "to-kraft"), "the reports of the nodes [2 3] are missing")
	c.migrate("to-kraft")

	c.start(kafka4)
	u.live("kafka")
	c.stop(c.brokers[0])
	c.brokers[1].Kill()
	c.brokers[2].Kill()
	c.compareLogWithKafka(filepath.Join(c.brokers[2].Dir, "metadata"))
	c.migrate("from-kraft")

	c.start(klamm)
	u.live("klamm-again")
}

// A cluster that Kafka has formatted has its latest features: a dynamic quorum, and eligible leader replicas, with
// which the ISRs are empty after a stop.
func TestKlammTakesOverAClusterThatKafkaHasFormatted(t *testing.T) {
	c := newCluster(t, 2)
	u, first := newUsers(c), c.brokers[0]
	c.controllers = c.brokers[:1]
	c.configureKafka("controller.quorum.voters=", "controller.quorum.bootstrap.servers="+first.quorum, "min.insync.replicas=2")
	for i, quorum := range []string{"--standalone", "--no-initial-controllers"} {
		n := c.brokers[i]
		n.ExecJava(testcluster.Jars(c, kafka4), "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAqw", "-c", n.kafkaConfig, quorum)
		<-n.Exited
	}
	c.start(kafka4)
	u.live("kafka")
	c.stop(c.brokers[1], first)
	c.compareLogWithKafka(filepath.Join(first.Dir, "a"))
	c.configureKlamm(etcdOn(c.brokers[:1]) + "\nmin.insync.replicas=2")
	c.expect(c.run(1, "serve", first.klammConfig), "klamm migrate from-kraft")
	c.migrate("from-kraft")

	first.ExecJava(testcluster.Jars(c, kafka4), "kafka.Kafka", first.kafkaConfig) // by mistake
	first.AwaitExit()
	c.expect(first.Log.Latest(), kraft.LogDir)
	c.start(klamm)
	u.live("klamm")
	c.expectNoDoubts()
}

// A cluster of Kafka 2.8 leaves ZooKeeper by klamm, goes on to Kafka 4 with a separate controller, and returns.
func TestTheWholeWayFromKafka2ToKafka4AndBack(t *testing.T) {
	c := newCluster(t, 2)
	u, zk := newUsers(c), testcluster.StartZooKeeper(t).Addr
	c.configureKlamm("inter.broker.protocol.version=2.8\nzookeeper.connect=" + zk)
	c.start("2.8.2")
	u.live("kafka2")
	c.stop(c.brokers...)

	c.configureKlamm("zookeeper.connect=" + zk)
	c.start(klamm)
	u.live("klamm-on-zookeeper")
	c.stop(c.brokers...)
	c.compareTreeWithKafka(zk)

	c.start(klamm)
	u.awaitInSync()
	c.run(0, "engine", "move", "--to", "etcd", "--members", quorumOf(c.brokers[:1]), "--set", "etcd.without.tls=true", "--allow-freeze", "60s", "--yes", "-b", c.brokers[0].plain)
	u.live("klamm-on-etcd")
	c.stop(c.brokers[1], c.brokers[0])

	c.controllers = []*node{c.newNode(100)}
	c.configureKafka()
	c.migrate("to-kraft")
	c.start(kafka4)
	u.live("kafka4")
	c.stop(c.brokers[0], c.brokers[1], c.controllers[0])

	c.configureKlamm("zookeeper.connect=" + zk + "/again")
	c.migrate("from-kraft")
	c.start(klamm)
	u.live("klamm-again")
	c.expectNoDoubts()
}

func (c *cluster) expect(out string, parts ...string) {
	c.Helper()
	for _, part := range parts {
		if !strings.Contains(out, part) {
			c.Errorf("%q is missing in\n%s", part, out)
		}
	}
}

// expectNoDoubts checks that no check at klamm's start has taken Kafka's time for a loss or for an older store.
func (c *cluster) expectNoDoubts() {
	for _, n := range c.brokers {
		for line := range strings.Lines(n.Log.Latest()) {
			for _, doubt := range []string{"older than the logs", "may be missing", "are missing", "has not assigned", "ignoring a directory", "keeping the log"} {
				if strings.Contains(line, doubt) {
					c.Errorf("broker %d: %s", n.id, line)
				}
			}
		}
	}
}

// compare runs a program of Kafka's classes, which must print the records of an image. The ids of rules do not count.
func (c *cluster) compare(im *kraft.Image, release testcluster.Program, program string, args ...string) {
	c.Helper()
	var source []string
	for _, name := range []string{program, "Print.java"} {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		c.must(err)
		source = append(source, string(text))
	}
	// Java finds resources beside a source file, so a broker's log4j.properties must not be there.
	file := filepath.Join(c.TempDir(), program)
	c.must(os.WriteFile(file, []byte(strings.Join(source, "\n")), 0o600))
	options := append(testcluster.JavaOptions(testcluster.Jars(c, release)), file)
	cmd := exec.Command("java", append(options, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr, cmd.Env = &stderr, testcluster.Env()
	out, err := cmd.Output()
	if err != nil {
		c.Fatalf("%s: %v\n%s", program, err, &stderr)
	}
	var theirs [][]byte
	for _, line := range strings.Fields(string(out)) {
		value, err := hex.DecodeString(line)
		if err != nil {
			c.Fatalf("%s prints more than records: %.1000s", program, out)
		}
		theirs = append(theirs, value)
	}
	sorted := func(records [][]byte) (lines []string) {
		for _, value := range records {
			if value[1] == 18 { // an AccessControlEntryRecord, which begins with its id
				clear(value[3:19])
			}
			lines = append(lines, fmt.Sprintf("%q", value))
		}
		return slices.Sorted(slices.Values(lines))
	}
	if diff := cmp.Diff(sorted(theirs), sorted(im.Records())); diff != "" || len(theirs) == 0 {
		c.Errorf("the records of %s (-) and of klamm (+) differ:\n%s", program, diff)
	}
	c.step(fmt.Sprintf("%d records equal those of %s", len(theirs), program))
}

// compareLogWithKafka replays the newest snapshot and the log, as klamm and as Kafka.
func (c *cluster) compareLogWithKafka(dir string) {
	c.Helper()
	snapshots, _ := filepath.Glob(filepath.Join(dir, kraft.LogDir, "*.checkpoint"))
	segments, _ := filepath.Glob(filepath.Join(dir, kraft.LogDir, "*.log"))
	files, log := append(snapshots[len(snapshots)-1:], segments...), kraft.NewReplay()
	for _, name := range files {
		data, err := os.ReadFile(name)
		c.must(err)
		if end, ok := kraft.ParseSnapshotName(filepath.Base(name)); ok {
			c.must(log.Snapshot(bytes.NewReader(data), end))
		} else {
			c.must(log.Segment(bytes.NewReader(data), true))
		}
	}
	if len(log.Image.LogDirs[1]) != 2 {
		c.Errorf("the log dirs of the brokers are %v", log.Image.LogDirs)
	}
	c.compare(log.Image, "4.4.0", "FromLog.java", files...)
}

// compareTreeWithKafka converts the tree in a ZooKeeper, as klamm and as Kafka.
func (c *cluster) compareTreeWithKafka(zk string) {
	c.Helper()
	store, err := zkstore.Open(c.Context(), zkstore.Options{Connect: zk, SessionTimeout: 30 * time.Second, ConnectionTimeout: time.Minute, Log: slog.New(slog.DiscardHandler)})
	c.must(err)
	defer store.Close()
	tree, err := migrate.Read(c.Context(), store, nil)
	c.must(err)
	state, _ := convert.StateOfTree(tree.Nodes, nil)
	log := kraft.NewReplay()
	c.must(log.Snapshot(bytes.NewReader(state.Snapshot), kraft.Position{Offset: 1}))
	delete(log.Image.Configs, kraft.Resource{Type: kraft.GroupResource, Name: "share"}) // Kafka 3.9 has no such settings
	c.compare(log.Image, "3.9.1", "FromZooKeeper.java", zk)
}
