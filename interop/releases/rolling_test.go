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
)

// The steps are those of docs/guide/maintenance.md.
func TestARollingUpgradeAndDowngradeLosesNothing(t *testing.T) {
	last := testcluster.Releases[testcluster.LastRelease]
	old := last.Build(t)
	brokers := threeBrokers(t, [3]testcluster.Program{old, old, old}, fmt.Sprint("klamm.cluster.version.max=", last.Version))
	one := brokers[0]
	app := one.startApplication()
	for _, program := range []testcluster.Program{testcluster.Klamm, old} {
		for _, b := range brokers {
			app.restart(b, program)
			if b == one && program == testcluster.Klamm {
				if last.Version < coord.KlammVersion {
					one.wantIn("doctor", "A release older than klamm", "runs on brokers 2")
				}
				one.wantIn("cluster version", "need klamm "+testcluster.LastRelease)
				if out := one.mustRun("broker list -o wide"); strings.Contains(out, "Kafka") {
					t.Errorf("an older release is taken for Kafka:\n%s", out)
				}
			}
		}
	}
	app.finish()
}

// application writes to a topic with three replicas all the time.
type application struct {
	*broker
	admin   *kadm.Client
	written atomic.Int64
	stop    context.CancelFunc
	load    errgroup.Group
}

func (b *broker) startApplication() *application {
	producer, admin := b.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	_, err := admin.CreateTopic(b.Context(), 6, 3, map[string]*string{"min.insync.replicas": new("2")}, "orders")
	b.must(err)
	writing, stop := context.WithCancel(b.Context())
	a := &application{broker: b, admin: admin, stop: stop}
	a.load.Go(func() error {
		for ; writing.Err() == nil; a.written.Add(1) {
			n := a.written.Load()
			r := &kgo.Record{Topic: "orders", Partition: int32(n % 6), Value: fmt.Append(nil, n)}
			if err := producer.ProduceSync(b.Context(), r).FirstErr(); err != nil {
				return err
			}
		}
		return nil
	})
	return a
}

// restart is one step of a rolling restart.
func (a *application) restart(b *broker, program testcluster.Program) {
	b.Stop()
	b.Program = program
	b.Start()
	a.awaitProgress()
}

func (a *application) awaitProgress() {
	before := a.written.Load()
	a.eventually("all replicas are in sync and take records", func() bool {
		return a.written.Load() > before+60 && inSync(a.T, a.admin)
	})
}

// finish ends the application, and checks that each of its records is there once, in order.
func (a *application) finish() {
	a.stop()
	a.must(a.load.Wait())
	next := []int{0, 1, 2, 3, 4, 5}
	for _, value := range a.read("orders", int(a.written.Load())) {
		n, _ := strconv.Atoi(value)
		if n != next[n%6] {
			a.Fatalf("record %d comes where %d should", n, next[n%6])
		}
		next[n%6] += 6
	}
}

func inSync(t *testing.T, admin *kadm.Client) bool {
	topics, err := admin.ListTopics(t.Context(), "orders")
	all := err == nil && len(topics["orders"].Partitions) > 0
	topics.EachPartition(func(p kadm.PartitionDetail) { all = all && len(p.ISR) == 3 })
	return all
}
