package record

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
)

// threeRecords is a producer's batch with the offsets 10 to 12. Null and empty values and headers are among them.
func threeRecords(t *testing.T, codec Codec) Batch {
	t.Helper()
	b := NewBuilder(BuilderOptions{BaseOffset: 10, LeaderEpoch: 4, Compression: Compression{Codec: codec},
		Idempotent: true, Transactional: true, ProducerID: 7, ProducerEpoch: 2, BaseSequence: 30})
	b.Append(1000, []byte("a"), []byte("1"))
	b.Append(900, []byte{}, nil, Header{"null", nil}, Header{"empty", []byte{}}, Header{"h", []byte("v")})
	b.Append(3000, nil, []byte{})
	return validBatch(t)(b.Build())
}

// validBatch returns a function that parses and validates the result of a call.
func validBatch(t *testing.T) func([]byte, error) Batch {
	return func(raw []byte, err error) Batch {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		b, rest, err := NextBatch(raw)
		if err != nil || len(rest) > 0 || b.Validate() != nil {
			t.Fatalf("%x is no valid batch: %v", raw, err)
		}
		return b
	}
}

func describeRecords(t *testing.T, b Batch) (all []string) {
	t.Helper()
	err := b.ForEach(0, func(r *Record) error {
		headers, err := r.Headers()
		all = append(all, fmt.Sprintf("%d %d %#v %#v %#v", r.Offset, r.Timestamp, r.Key, r.Value, headers))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// identity returns the fields that no rewrite may change.
func identity(b Batch) string {
	return fmt.Sprint(b.BaseOffset, b.LastOffset(), b.PartitionLeaderEpoch, b.ProducerID, b.ProducerEpoch, b.BaseSequence,
		b.IsTransactional(), b.TimestampType())
}

func TestASubsetKeepsItsRecordsAndTheProducersState(t *testing.T) {
	for _, codec := range []Codec{None, Gzip, Snappy, LZ4, Zstd} {
		for _, horizon := range []int64{NoDeleteHorizon, 5000} {
			b := threeRecords(t, codec)
			s, err := b.Select(DefaultMaxDecompressed, func(r *Record) bool { return r.Offset < 12 })
			if err != nil {
				t.Fatal(err)
			}
			got := validBatch(t)(s.Build(horizon))
			if want := describeRecords(t, b)[:2]; !slices.Equal(describeRecords(t, got), want) {
				t.Errorf("%v, horizon %d: records %v, want %v", codec, horizon, describeRecords(t, got), want)
			}
			if identity(got) != identity(b) || got.Codec() != codec || got.MaxTimestamp != 1000 ||
				got.Attributes.HasDeleteHorizon() != (horizon >= 0) || got.BaseTimestamp != max(horizon, 1000) {
				t.Errorf("%v, horizon %d: header %+v from %+v", codec, horizon, got.BatchHeader, b.BatchHeader)
			}
		}
	}
}

func TestTrimRemovesOnlyTheRecordsBelowAnOffset(t *testing.T) {
	b := threeRecords(t, Gzip)
	for removed := range 4 {
		got := validBatch(t)(b.Trim(10 + int64(removed)))
		if want := describeRecords(t, b)[removed:]; !slices.Equal(describeRecords(t, got), want) {
			t.Errorf("without %d records: %v, want %v", removed, describeRecords(t, got), want)
		}
		if identity(got) != identity(b) || got.MaxTimestamp != 3000 || (removed == 3) != (got.Size() == HeaderSize) {
			t.Errorf("without %d records: header %+v from %+v", removed, got.BatchHeader, b.BatchHeader)
		}
	}
	marker := validBatch(t)((&EndTxnMarker{ProducerID: 7}).Batch(), nil)
	if got, err := marker.Trim(5); err != nil || !bytes.Equal(got, marker.Raw) {
		t.Errorf("a marker became %x: %v", got, err)
	}
}
