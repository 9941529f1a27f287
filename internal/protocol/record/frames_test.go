package record_test

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"klamm/internal/protocol/record"
	"klamm/internal/protocol/record/recordtest"
)

func produce(batch []byte) error {
	_, err := record.ValidateProduce(batch, &record.ProduceOptions{TimestampBeforeMaxMs: math.MaxInt64, TimestampAfterMaxMs: math.MaxInt64})
	return err
}

func TestProducersMayOnlySendFormsThatConsumersRead(t *testing.T) {
	for _, form := range recordtest.Forms() {
		if err := produce(recordtest.Batch(form.Codec, recordtest.Count, form.Payload)); (err == nil) != form.Readable {
			t.Errorf("%s: %v", form.Name, err)
		}
	}
}

// Earlier versions accepted these forms. The cleaner and searches for a timestamp must still read them.
func TestStoredBatchesStayReadableInFormsThatProducersMayNotSend(t *testing.T) {
	for _, form := range recordtest.Forms() {
		if form.Name == "lz4 with a dictionary" || form.Name == "lz4 with a reserved bit" {
			continue // the library has always refused them
		}
		batch, _, err := record.NextBatch(recordtest.Batch(form.Codec, recordtest.Count, form.Payload))
		if err == nil {
			err = batch.ForEach(0, func(*record.Record) error { return nil })
		}
		if err != nil {
			t.Errorf("%s: %v", form.Name, err)
		}
	}
}

// A large record is checked without being kept, by other code than a small one.
func TestALargeRecordMayNotHaveNumbersThatAreTooLong(t *testing.T) {
	const size = 5 << 20
	zero, tooLong := []byte{0}, []byte{0x80, 0x80, 0x80, 0x80, 0x80, 0}
	for _, c := range []struct {
		name                 string
		offsetDelta, headers []byte
		paddedLength, valid  bool
	}{
		{name: "usual numbers", offsetDelta: zero, headers: zero, valid: true},
		{name: "an offset delta of 33 bits", offsetDelta: binary.AppendVarint(nil, 1<<32), headers: zero},
		{name: "a count of headers in 6 bytes", offsetDelta: zero, headers: tooLong},
		{name: "a length in 6 bytes", offsetDelta: zero, headers: zero, paddedLength: true},
	} {
		body := slices.Concat([]byte{0, 0}, c.offsetDelta, []byte{1}, binary.AppendVarint(nil, size), make([]byte, size), c.headers)
		length := binary.AppendVarint(nil, int64(len(body)))
		if c.paddedLength {
			length[len(length)-1] |= 0x80
			length = append(length, tooLong[len(length):]...)
		}
		payload, err := record.Compress(nil, slices.Concat(length, body), record.Compression{Codec: record.LZ4})
		if err != nil {
			t.Fatal(err)
		}
		if err := produce(recordtest.Batch(record.LZ4, 1, payload)); (err == nil) != c.valid {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestAnLZ4FrameCannotCopyFromAnEarlierFrame(t *testing.T) {
	forms := recordtest.Forms()
	form := func(name string) []byte {
		return forms[slices.IndexFunc(forms, func(f recordtest.Form) bool { return f.Name == name })].Payload
	}
	// The block begins with a match of 8 bytes at the distance 20.
	block := append([]byte{0x04, 20, 0, 0xc0}, bytes.Repeat([]byte{'x'}, 12)...)
	copying := slices.Concat(form("lz4")[:7], binary.LittleEndian.AppendUint32(nil, uint32(len(block))), block, make([]byte, 4))
	for range 10 { // the pool may drop a reader
		if _, err := record.Decompress(nil, form("lz4 with dependent blocks"), record.LZ4, 0); err != nil {
			t.Fatal(err)
		}
		if out, err := record.Decompress(nil, copying, record.LZ4, 0); err == nil {
			t.Fatalf("the frame decompresses to %q", out)
		}
	}
}
