//go:build interop

package interop

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// A batch of 200 KiB decompresses to 200 MiB. A broker with 256 MiB never holds it whole: neither for compaction nor
// for another codec, and also not if the topic is only compacted later.
func TestASmallBrokerDoesNotHoldALargeBatch(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "256MiB")
	b := startBroker(t, "log.cleaner.backoff.ms=200", "log.initial.task.delay.ms=1")
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ProducerBatchCompression(kgo.GzipCompression()), kgo.ManualFlushing(),
		kgo.ProducerBatchMaxBytes(256<<20), kgo.BrokerMaxWriteBytes(512<<20), kgo.DisableIdempotentWrite())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	produce := func(topic string, mib int) error {
		first, value := kgo.AbortingFirstErrPromise(cl), make([]byte, 1<<20)
		for i := range mib {
			cl.Produce(t.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%100), Value: value}, first.Promise())
		}
		return errors.Join(cl.Flush(t.Context()), first.Err())
	}
	for topic, settings := range map[string]map[string]*string{
		"compacted": {"cleanup.policy": new("compact")}, "converted": {"compression.type": new("zstd")},
		"later": {"segment.ms": new("1"), "min.cleanable.dirty.ratio": new("0")},
	} {
		if _, err := adm.CreateTopic(t.Context(), 1, 1, settings, topic); err != nil {
			t.Fatal(err)
		}
		if err := produce(topic, 200); errors.Is(err, kerr.MessageTooLarge) != (topic != "later") {
			t.Errorf("the large batch for %s gets %v", topic, err)
		}
		if err := produce(topic, 10); err != nil {
			t.Errorf("a batch of 10 MiB for %s gets %v", topic, err)
		}
	}
	b.klamm("topic", "alter", "later", "cleanup.policy=compact", "--yes", "-b", b.Addr).ok(t)
	b.klamm("undo", "purge", "--topic", "later", "--yes", "-b", b.Addr).ok(t) // compaction waits for that
	if !testcluster.Poll(t, func() bool {
		return produce("later", 1) == nil && strings.Contains(b.klamm("doctor", "-b", b.Addr).stdout, "batch at offset 0")
	}) {
		t.Fatalf("the doctor does not report the batch\n%s", b.Log.Tail(20))
	}
	if peak := (&target{broker: b, t: t}).peakMiB(); peak > 192 {
		t.Errorf("the broker has taken %d MiB", peak)
	} else {
		t.Logf("the broker has taken %d MiB", peak)
	}
}
