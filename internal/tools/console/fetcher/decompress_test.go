package fetcher

import (
	"testing"

	"klamm/internal/base/budget"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/record/recordtest"
	"klamm/internal/testkit/fuzz"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/records"
	"klamm/internal/tools/records/batches"
)

// FuzzConsoleBatches decodes its input as a response's records, and as the content of a batch with a correct checksum.
func FuzzConsoleBatches(f *testing.F) {
	const limit, codecBuffers = 16 << 20, 32 << 20
	for _, form := range recordtest.Forms() {
		f.Add(form.Payload, uint8(form.Codec), int32(recordtest.Count))
	}
	f.Add(record.EndTxnMarker{ProducerID: 1, Type: record.Abort}.Batch(), uint8(0), int32(1))
	f.Fuzz(func(t *testing.T, data []byte, attributes uint8, count int32) {
		fuzz.LimitAllocations(t, limit+codecBuffers, len(data))
		counted := budget.New(limit)
		meter := memory.NewMeter(counted, "user")
		defer meter.Close()
		first, _ := batches.Cut(data)
		for _, batch := range [][]byte{first, recordtest.Batch(record.Codec(attributes), count, data)} {
			d := &batchDecoder{ctx: t.Context(), meter: meter}
			if decoded, _, _ := d.decode("t", 0, 0, batch); d.reserved < len(decoded)*records.RecordMemory {
				t.Errorf("%d bytes are reserved for %d records", d.reserved, len(decoded))
			}
			if d.release(); counted.Used() != 0 {
				t.Errorf("%d bytes stay reserved", counted.Used())
			}
		}
	})
}
