//go:build interop

package wirecheck

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"klamm/internal/protocol/record"
	"klamm/internal/protocol/record/recordtest"
)

var (
	batchSeed    = flag.Uint64("batches.seed", rand.Uint64(), "seed of the changed batches")
	batchChanges = flag.Int("batches.changes", 2000, "number of changed copies of each batch")
)

// A batch that a consumer cannot read stops all consumers of its partition. So Kafka's consumer must read the same
// records as klamm from every batch that klamm accepts from a producer.
func TestKafkasConsumerReadsEveryBatchThatKlammAccepts(t *testing.T) {
	t.Logf("-batches.seed=%d", *batchSeed)
	rng := rand.New(rand.NewPCG(*batchSeed, 0))
	var names []string
	var batches [][]byte
	for _, form := range recordtest.Forms() {
		for n := range 1 + *batchChanges {
			name, payload := form.Name, form.Payload
			if n > 0 {
				name, payload = "changed: "+name, changed(rng, payload)
			}
			if batch := recordtest.Batch(form.Codec, recordtest.Count, payload); isAccepted(batch) {
				names, batches = append(names, name), append(batches, batch)
			}
		}
	}
	reported := map[string]bool{}
	for i, got := range readByKafka(t, batches) {
		if want := checksumOf(t, batches[i]); got != want && !reported[names[i]] {
			reported[names[i]] = true
			t.Errorf("%s: klamm reads %s, and Kafka %s\n%x", names[i], want, got, batches[i][record.HeaderSize:])
		}
	}
	t.Logf("%d accepted batches compared", len(batches))
}

// The tests of the package record rely on the field Readable.
func TestKafkasConsumerReadsTheFormsThatAreMarkedAsReadable(t *testing.T) {
	forms := recordtest.Forms()
	var batches [][]byte
	for _, form := range forms {
		batches = append(batches, recordtest.Batch(form.Codec, recordtest.Count, form.Payload))
	}
	for i, got := range readByKafka(t, batches) {
		if _, err := strconv.Atoi(got); forms[i].Readable != (err == nil) {
			t.Errorf("%s: Readable is %v, and Kafka says %s", forms[i].Name, forms[i].Readable, got)
		}
	}
}

// changed returns a copy with up to three random changes.
func changed(rng *rand.Rand, payload []byte) []byte {
	b := bytes.Clone(payload)
	for n := 1 + rng.IntN(3); n > 0 && len(b) > 0; n-- {
		at := rng.IntN(len(b))
		switch rng.IntN(6) {
		case 0:
			b[at] = byte(rng.Uint32())
		case 1:
			b = slices.Insert(b, at+1, make([]byte, 1+rng.IntN(4))...)
		case 2:
			b = slices.Delete(b, at, at+1)
		case 3:
			b = b[:max(0, len(b)-1-rng.IntN(12))]
		default:
			b[at] ^= 1 << rng.IntN(8)
		}
	}
	return b
}

func isAccepted(batch []byte) bool {
	_, err := record.ValidateProduce(batch, &record.ProduceOptions{TimestampBeforeMaxMs: math.MaxInt64, TimestampAfterMaxMs: math.MaxInt64})
	return err == nil
}

// checksumOf returns the checksum of the records in the same way as BatchCheck.java.
func checksumOf(t *testing.T, raw []byte) string {
	t.Helper()
	var fields []byte
	add := func(field []byte) {
		size := len(field)
		if field == nil {
			size = -1
		}
		fields = append(binary.BigEndian.AppendUint32(fields, uint32(size)), field...)
	}
	batch, _, err := record.NextBatch(raw)
	if err != nil {
		t.Fatal(err)
	}
	if err := batch.ForEach(0, func(r *record.Record) error {
		fields = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(fields, uint64(r.Offset)), uint64(r.Timestamp))
		add(r.Key)
		add(r.Value)
		headers, err := r.Headers()
		for _, h := range headers {
			add(h.Value)
		}
		return err
	}); err != nil {
		t.Fatalf("klamm cannot read the accepted batch %x: %v", raw, err)
	}
	return fmt.Sprint(crc32.ChecksumIEEE(fields))
}

// readByKafka returns the line of BatchCheck.java for each batch.
func readByKafka(t *testing.T, batches [][]byte) []string {
	t.Helper()
	var in bytes.Buffer
	for _, b := range batches {
		in.Write(binary.BigEndian.AppendUint32(nil, uint32(len(b))))
		in.Write(b)
	}
	in.Write(make([]byte, 4))
	lines := strings.Split(strings.TrimSuffix(runJava(t, "3.9.1", "BatchCheck", &in).String(), "\n"), "\n")
	if len(lines) != len(batches) {
		t.Fatalf("%d lines for %d batches", len(lines), len(batches))
	}
	return lines
}
