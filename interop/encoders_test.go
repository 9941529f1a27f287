//go:build interop

package interop

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/protocol/record/recordtest"
	"klamm/internal/testkit/testcluster"
)

// The name of each topic has the producer's codec, its level (0 for the default), and the bytes of its batches.
var encodedTopics = []string{
	"zstd-0-16384", "zstd-0-1000000", "zstd-1-200000", "zstd-20-8000000",
	"gzip-0-16384", "gzip-9-8000000", "lz4-0-16384", "lz4-3-8000000", "snappy-0-16384", "snappy-0-8000000",
}

const applicationKeys = 500

// applicationRecords returns 5 MB of records: for each kind of payload small ones, tombstones, and a large one.
func applicationRecords() (records []kgo.Record) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, payload := range slices.Backward(recordtest.Payloads()) {
		for i := range 4000 {
			key := fmt.Append(nil, "customer-", len(records)%applicationKeys)
			r := kgo.Record{Offset: int64(len(records)), Key: key, Headers: []kgo.RecordHeader{{Key: "key", Value: key}}}
			r.Timestamp = time.UnixMilli(1_700_000_000_000 + r.Offset)
			switch {
			case i == 3800:
				r.Value = payload.Value(rng, 500_000)
			case i%97 != 0:
				r.Value = payload.Value(rng, 50+rng.IntN(250))
			}
			records = append(records, r)
		}
	}
	return records
}

// The programs take the broker and the topics as arguments. Each line of their input has a timestamp, a key, and a
// value in base64 unless it is null. They add the key as a header. No client retries, which could hide a refusal.
func TestBatchesOfEachClientAreAcceptedSearchedAndCompacted(t *testing.T) {
	t.Parallel()
	records := applicationRecords()
	var input strings.Builder
	for _, r := range records {
		fmt.Fprintln(&input, r.Timestamp.UnixMilli(), string(r.Key), base64.StdEncoding.EncodeToString(r.Value))
	}
	program := func(name string, args ...string) func(*testing.T, *broker) {
		return func(t *testing.T, b *broker) {
			commandInput(t, input.String(), name, slices.Concat(args, []string{b.Addr}, encodedTopics)...).ok(t)
		}
	}
	java := append(testcluster.JavaOptions(testcluster.Installed(t, "KAFKA_JARS_4_4_0")), filepath.Join("testdata", "Encoders.java"))
	for name, write := range map[string]func(*testing.T, *broker){
		"Java":       program("java", java...),
		"librdkafka": program(testcluster.Installed(t, "INTEROP_PYTHON"), filepath.Join("testdata", "encoders_confluent.py")),
		"sarama":     program(buildGoClient(t, "./encoders")),
		"franz-go":   func(t *testing.T, b *broker) { encodeWithFranzGo(t, b, records) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startBroker(t, "message.max.bytes=16777216", "log.cleanup.policy=compact", "log.cleaner.backoff.ms=50")
			for _, topic := range encodedTopics {
				b.topics("--create", "--topic", topic, "--partitions", "1").ok(t)
			}
			write(t, b)
			b.Kill() // the next process has empty pools
			b.Start()
			for _, topic := range encodedTopics {
				checkEncodedTopic(t, b, topic, records)
			}
		})
	}
}

func encodeWithFranzGo(t *testing.T, b *broker, records []kgo.Record) {
	for _, topic := range encodedTopics {
		var name string
		var level, batchBytes int
		if _, err := fmt.Sscan(strings.ReplaceAll(topic, "-", " "), &name, &level, &batchBytes); err != nil {
			t.Fatal(err)
		}
		codec := franzGoCodecs[name]
		if level != 0 { // franz-go takes the numbers of its libraries
			codec = codec.WithLevel(map[string]int{"gzip": level, "zstd": min(level, 4), "lz4": 1 << (8 + level)}[name])
		}
		cl := client(t, b, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(codec), kgo.RecordRetries(0),
			kgo.ProducerBatchMaxBytes(int32(max(batchBytes, 600_000))), // the large records must fit
			kgo.ManualFlushing(), kgo.MaxBufferedRecords(len(records)))
		var result kgo.FirstErrPromise
		for _, r := range records {
			cl.Produce(t.Context(), &r, result.Promise())
		}
		if err := errors.Join(cl.Flush(t.Context()), result.Err()); err != nil {
			t.Fatalf("%s: %v", topic, err)
		}
	}
}

func checkEncodedTopic(t *testing.T, b *broker, topic string, records []kgo.Record) {
	cl := client(t, b)
	for i := 1234; i < len(records); i += 3000 {
		found, err := kadm.NewClient(cl).ListOffsetsAfterMilli(t.Context(), records[i].Timestamp.UnixMilli(), topic)
		if at := found[topic][0]; err != nil || at.Offset != int64(i) {
			t.Errorf("%s: the search for the time of record %d finds %+v, %v", topic, i, at, err)
		}
	}
	got := consumeEqual(t, b, topic, records)
	hasCodec := func(r *kgo.Record) bool { return strings.HasPrefix(topic, codecs[r.Attrs.CompressionType()]) }
	if !slices.ContainsFunc(got, hasCodec) {
		t.Errorf("%s: the client has not used the codec", topic)
	}

	// This record is years younger than the others, so it closes their segment.
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("last")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	testcluster.Await(t, topic+" is compacted", func() (bool, string) {
		return b.Log.Contains(`"compacted a log" partition=` + topic + "-0"), b.Log.Tail(5)
	})
	consumeEqual(t, b, topic, records[len(records)-applicationKeys:])
}

// consumeEqual returns the first records of a topic, which must be the given ones.
func consumeEqual(t *testing.T, b *broker, topic string, want []kgo.Record) (got []*kgo.Record) {
	t.Helper()
	cl := client(t, b, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(10*time.Millisecond))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(got) < len(want) {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%s, after %d records: %v", topic, len(got), err)
		}
		got = append(got, fetches.Records()...)
	}
	for i, w := range want {
		g := got[i]
		if g.Offset != w.Offset || !g.Timestamp.Equal(w.Timestamp) || !bytes.Equal(g.Key, w.Key) ||
			!reflect.DeepEqual(g.Value, w.Value) || !reflect.DeepEqual(g.Headers, w.Headers) {
			t.Fatalf("%s: got %s=%.80q at %d, want %s=%.80q at %d", topic, g.Key, g.Value, g.Offset, w.Key, w.Value, w.Offset)
		}
	}
	return got
}
