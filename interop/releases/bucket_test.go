//go:build interop

package releases

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/storage/archive"
	"klamm/internal/testkit/testcluster"
)

// savedOrders returns the extents of orders-0 in a new restore point.
func (b *broker) savedOrders() []archive.Extent {
	b.awaitPoint()
	bucket, err := archive.Open(b.bucketURL(), "", "")
	b.must(err)
	_, key, err := archive.Newest(b.Context(), bucket, time.Time{})
	b.must(err)
	point, err := archive.Load(b.Context(), bucket, key)
	b.must(err)
	return point.Topics["orders"].Partitions[0].Extents
}

// The recorded bucket cannot show this, because any release copies its old tails again.
func TestABackupInVersion1ContinuesWithoutANewUpload(t *testing.T) {
	old := testcluster.Releases["0.4.0"].Build(t)
	b := newBroker(t, old, 1)
	b.useBucket()
	var saved []archive.Extent
	continueWith := func(program testcluster.Program) {
		b.Program = program
		b.Start()
		if saved == nil {
			b.mustRun("topic create orders -p 1")
		}
		client, _ := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		b.must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 10_000)}).FirstErr())
		now := b.savedOrders()
		isSame := func(a, b archive.Extent) bool { return a.Object == b.Object }
		if len(now) != len(saved)+1 || !slices.EqualFunc(now[:len(saved)], saved, isSame) {
			t.Fatalf("the extents were %v, and are %v", saved, now)
		}
		saved = now
		b.Stop()
	}
	continueWith(old)
	continueWith(old)
	continueWith(testcluster.Klamm)
	b.wantIn("bucket verify "+b.bucketURL(), "No damage")
	if e := saved[len(saved)-1]; e.StoredSize() > e.Size/3 {
		t.Errorf("%+v is not compressed", e)
	}
	b.must(os.RemoveAll(filepath.Join(b.Dir, "data")))
	restore := "cluster restore " + b.bucketURL() + " --config server.properties"
	b.Program = old
	for _, line := range []string{"bucket verify " + b.bucketURL(), restore + " --skip-damaged"} {
		if out, err := b.run(line); err == nil || !strings.Contains(strings.Join(strings.Fields(out+err.Error()), " "), "a later release") {
			t.Errorf("klamm 0.4.0 %s: %v\n%s", line, err, out)
		}
	}
	b.Program = testcluster.Klamm
	b.mustRun(restore)
	b.Start()
	b.read("orders", len(saved))
}

func TestABackupInVersion1ContinuesWithAKey(t *testing.T) {
	b := onDataOf(t, "0.4.0")
	b.useBucket()
	keys := filepath.Join(b.Dir, "keys")
	b.must(os.WriteFile(keys, []byte(strings.Repeat("ab", 32)+"\nunencrypted\n"), 0o600))
	b.Set("bucket.key.file="+keys, "bucket.without.encryption=false")
	b.Start()
	b.awaitPoint()
	b.mustRun("bucket restore orders --as back --wait --yes")
	b.wantOrdersIn("back")
}
