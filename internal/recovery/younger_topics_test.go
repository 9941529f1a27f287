package recovery_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
)

// A broker that had started with a new disk took every restored partition without records for a lost one.
func TestAnEmptyPartitionIsRestoredOnABrokerWithANewDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg := testbroker.Config(t, dir, map[string]string{"log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100"})
	if err := testbroker.Start(t, cfg).Stop(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "data")); err != nil {
		t.Fatal(err)
	}
	cl := testbroker.Start(t, cfg).Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(30*time.Second), kgo.DisableIdempotentWrite())
	adm := kadm.NewClient(cl)
	write := func(partition int32) {
		t.Helper()
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: partition}).FirstErr(); err != nil {
			t.Fatalf("partition %d: %v", partition, err)
		}
	}
	created, err := adm.CreateTopic(t.Context(), 2, 1, nil, "orders")
	if err != nil {
		t.Fatal(err)
	}
	write(0)
	testbroker.DeleteTopic(t, adm, "orders")
	if err := testbroker.CreateTopic(t, adm, "orders", restoreWith(cluster.TopicID(created.ID).String())); err != nil {
		t.Fatal(err)
	}
	write(1)
}
