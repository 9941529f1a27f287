//go:build interop

package releases

import (
	"context"
	"fmt"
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

// The steps are those of docs/guide/maintenance.md. A producer writes all the time, and each record is read once,
// in order.
func TestARollingUpgradeAndDowngradeLosesNothing(t *testing.T) {
	for release, source := range testcluster.Releases {
		t.Run(release, func(t *testing.T) {
			old := source.Build(t)
			var members []string
			for id := range 3 {
				members = append(members, fmt.Sprintf("%d@%s", id+1, testport.Address(t)))
			}
			var brokers []*broker
			for id := range 3 {
				b := newBroker(t, old, id+1, "etcd.cluster="+strings.Join(members, ","), "etcd.without.tls=true",
					fmt.Sprint("klamm.cluster.version.max=", max(source.Version, coord.VersionTrash)),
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
						if source.Version < coord.KlammVersion {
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
