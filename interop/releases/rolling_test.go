//go:build interop

package releases

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"klamm/internal/coord"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// sources has the commit of each release, and the version of its clusters.
var sources = map[string]struct {
	commit  string
	version int
}{
	"0.1.0": {"25d9a0a", 1}, "0.2.0": {"306c88c8", 3}, "0.3.0": {"c12f2550", 4}, "0.4.0": {"f64d8b20", 5},
	"0.5.0": {"da4020bd", 6}, "0.6.0": {"d324d901", 7},
}

func build(t *testing.T, commit string) string {
	dir := t.TempDir()
	cmd := exec.Command("bash", "-ec", `git -C ../.. archive "$1" | tar -x -C "$2"; cd "$2"; go build -o klamm ./cmd/klamm`, "build", commit, dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	return filepath.Join(dir, "klamm")
}

// The steps are those of docs/guide/maintenance.md. A producer writes all the time, and each record is read once,
// in order.
func TestARollingUpgradeAndDowngradeLosesNothing(t *testing.T) {
	for release, source := range sources {
		t.Run(release, func(t *testing.T) {
			old := testcluster.Program(build(t, source.commit))
			var members []string
			for id := range 3 {
				members = append(members, fmt.Sprintf("%d@%s", id+1, testport.Address(t)))
			}
			var brokers []*broker
			for id := range 3 {
				b := newBroker(t, old, id+1, "etcd.cluster="+strings.Join(members, ","), "etcd.without.tls=true",
					fmt.Sprint("klamm.cluster.version.max=", max(source.version, coord.VersionTrash)),
					"offsets.topic.replication.factor=3", "min.insync.replicas=2")
				b.Launch()
				brokers = append(brokers, b)
			}
			for _, b := range brokers {
				b.must(b.Ready())
			}
			one := brokers[0]
			producer, admin := one.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
			_, err := admin.CreateTopic(t.Context(), 6, 3, nil, "orders")
			one.must(err)
			var written atomic.Int64
			writing, stop := context.WithCancel(t.Context())
			defer stop()
			var load errgroup.Group
			load.Go(func() error {
				for ; writing.Err() == nil; written.Add(1) {
					n := written.Load()
					if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: int32(n % 6), Value: fmt.Append(nil, n)}).FirstErr(); err != nil {
						return err
					}
				}
				return nil
			})
			for _, binary := range []testcluster.Program{testcluster.Klamm, old} {
				for _, b := range brokers {
					b.Stop()
					b.Program = binary
					b.Start()
					before := written.Load()
					b.eventually("all replicas are in sync and take records", func() bool { return written.Load() > before+60 && inSync(t, admin) })
					if b == one && binary == testcluster.Klamm {
						if source.version < coord.KlammVersion {
							one.wantIn("doctor", "An older release of klamm", "runs on brokers 2")
						}
						one.wantIn("cluster version", "need klamm "+release)
						if out := one.mustRun("broker list -o wide"); strings.Contains(out, "Kafka") {
							t.Errorf("an older release is taken for Kafka:\n%s", out)
						}
					}
				}
			}
			stop()
			one.must(load.Wait())
			next := []int{0, 1, 2, 3, 4, 5}
			for _, value := range one.read("orders", int(written.Load())) {
				if n, _ := strconv.Atoi(value); n != next[n%6] {
					t.Fatalf("record %d comes where %d should", n, next[n%6])
				} else {
					next[n%6] += 6
				}
			}
		})
	}
}

func inSync(t *testing.T, admin *kadm.Client) bool {
	topics, err := admin.ListTopics(t.Context(), "orders")
	all := err == nil && len(topics["orders"].Partitions) > 0
	topics.EachPartition(func(p kadm.PartitionDetail) { all = all && len(p.ISR) == 3 })
	return all
}
