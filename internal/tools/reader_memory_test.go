package tools_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/fetchsize"
	"klamm/internal/tools/records"
)

// The first records do not compress, so the responses have grown when those come that compress a thousand times.
func TestAPollIsSmallHoweverWellTheRecordsCompress(t *testing.T) {
	t.Parallel()
	const size, random, written = 900 << 10, 4, 80
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	u := userOf(t, r.Addr)
	u.run("topic create t -p 1", 0)
	writer := r.Client(t, kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	var offsets strings.Builder
	for i := range written {
		value := make([]byte, size)
		if i < random {
			_, _ = rand.NewChaCha8([32]byte{}).Read(value)
		}
		if err := writer.ProduceSync(t.Context(), kgo.SliceRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(&offsets, i)
	}

	reader, postponed := r.Client(t, append(fetchsize.Options(1<<20), kgo.ConsumeTopics("t"))...), false
	for read := 0; read < written; {
		fetches := reader.PollFetches(t.Context())
		if err := fetches.Err(); err != nil && !errors.Is(err, fetchsize.ErrPostponed) {
			t.Fatal(err)
		}
		if fetches.NumRecords()*size > 34<<20 {
			t.Fatalf("a poll has %d records", fetches.NumRecords())
		}
		read, postponed = read+fetches.NumRecords(), postponed || fetches.Err() != nil
	}
	if !postponed {
		t.Error("no response has reached the limit")
	}
	for _, options := range []string{"", fmt.Sprint("--group g --max-messages ", written)} {
		if _, all := u.run(`consume t --format '%o\n' `+options, 0); all != offsets.String() {
			t.Errorf("with %q, the output is:\n%s", options, all)
		}
	}
	r.Tool(t, fmt.Sprint("console-consumer --topic t --from-beginning --property print.value=false ",
		"--property print.offset=true --max-messages ", written), fmt.Sprintf("Offset:%d\n", written-1))
}

func TestTheNewestRecordsComeInOrderIfTheyDoNotFitIntoMemory(t *testing.T) {
	t.Parallel()
	const written, last = 120, 100
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	userOf(t, r.Addr).run("topic create t -p 3 retention.ms=-1", 0)
	all, value := make([]*kgo.Record, written), make([]byte, 800<<10)
	var want []int64
	for i, second := range rand.New(rand.NewPCG(1, 2)).Perm(written) {
		all[i] = &kgo.Record{Partition: int32(i % 3), Timestamp: time.Unix(int64(1+second), 0), Value: value}
		want = append(want, int64(1+i))
	}
	writeRecords(t, r, "t", all...)
	var got []int64
	read := records.Read{Topic: "t", Partition: -1, Offset: -1, Last: last}
	err := records.Consume(t.Context(), r.Ops(t), read, func(rec *kgo.Record) bool {
		got = append(got, rec.Timestamp.Unix())
		return len(rec.Value) == len(value)
	})
	if err != nil || !slices.Equal(got, want[written-last:]) {
		t.Errorf("the times are %v: %v", got, err)
	}
}
