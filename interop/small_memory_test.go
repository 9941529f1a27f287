//go:build interop

package interop

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// A broker with 256 MiB does each background task in three quarters of them, which leaves room for the requests of
// clients. The peaks include the mapped pages of the binary.
func TestASmallBrokerStaysWithinItsMemory(t *testing.T) {
	const memoryMiB, backgroundMiB, keys, events = 256, 192, 3_500_000, 400_000
	t.Setenv("GOMEMLIMIT", fmt.Sprint(memoryMiB, "MiB"))
	b := startBroker(t, "bucket.url=file://"+t.TempDir(), "bucket.interval.ms=2000", "log.cleaner.backoff.ms=200",
		"log.initial.task.delay.ms=1", "log.trash.disk.percent=100", "offsets.topic.replication.factor=1")
	x := &target{broker: b, t: t}
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(100_000), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	run := func(line string) string {
		t.Helper()
		r := b.klamm(append(strings.Fields(line), "-b", b.Addr)...)
		if r.exit != 0 {
			t.Fatalf("klamm %s: %s%s", line, r.stdout, r.stderr)
		}
		return r.stdout
	}
	produce := func(n int, record func(i int) *kgo.Record) {
		first := kgo.AbortingFirstErrPromise(cl)
		for i := range n {
			cl.Produce(t.Context(), record(i), first.Promise())
		}
		if err := first.Err(); err != nil {
			t.Fatal(err)
		}
	}
	await := func(what string, is func() bool) {
		t.Helper()
		if !testcluster.Poll(t, is) {
			t.Fatalf("not in time: %s\n%s", what, b.Log.Tail(20))
		}
	}
	measure := func(work string, mostMiB int) {
		t.Helper()
		peak := x.peakMiB()
		if t.Logf("%s: %d MiB", work, peak); peak > mostMiB {
			t.Errorf("%s takes more than %d MiB", work, mostMiB)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	event := func(int) *kgo.Record {
		value := fmt.Appendf(nil, `{"order":%d,"state":"paid","items":[`, random.Uint32())
		for len(value) < 1000 {
			value = fmt.Appendf(value, `{"sku":"%016x","price":%d},`, random.Uint64(), random.IntN(10_000))
		}
		return &kgo.Record{Topic: "events", Key: strconv.AppendUint(nil, random.Uint64(), 10), Value: append(value, "{}]}"...)}
	}

	run("topic create events -p 8")
	run("topic create users -p 1 segment.bytes=8388608")
	produce(events, event)
	produce(keys, func(i int) *kgo.Record {
		return &kgo.Record{Topic: "users", Key: fmt.Appendf(nil, "user-%08d", i-i%10/9), Value: []byte(`{"plan":"free"}`)}
	})
	written := time.Now()
	await("the backup", func() bool {
		return x.metric("klamm_bucket_bytes") > 0 && x.metric("klamm_bucket_point_age_seconds")+1 < time.Since(written).Seconds()
	})
	measure("the backup", backgroundMiB)

	run("topic alter users cleanup.policy=compact min.cleanable.dirty.ratio=0.01 --purge --yes")
	// It takes several passes, whose buffer would count for the restore, too. The last ends at the active segment.
	lastPass := regexp.MustCompile(`"compacted a log" partition=users-0 offset=3[2-5]\d{5} `)
	await("the compaction", func() bool { return slices.ContainsFunc(b.Log.Lines(), lastPass.MatchString) })
	measure("the compaction", backgroundMiB)

	run("backup restore events --as restored --wait --yes")
	measure("the restore", backgroundMiB)

	run("topic delete events --yes")
	cl.PurgeTopicsFromClient("events")
	produce(events/4, event)
	run("trash restore events --merge --yes")
	measure("the merge", memoryMiB) // with the producer, and the garbage of the restore

	b.Kill()
	b.Start()
	measure("the recovery", backgroundMiB)
}
