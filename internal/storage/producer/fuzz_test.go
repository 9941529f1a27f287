package producer

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"klamm/internal/testkit/fuzz"
)

func FuzzDecodeSnapshot(f *testing.F) {
	e := newEntry(7)
	e.setEpoch(3)
	e.addBatch(Batch{lastSequence: 4, offsetDelta: 2, LastOffset: 99, Timestamp: 1000})
	f.Add((&Table{entries: map[int64]*entry{7: &e}}).Snapshot(hourMs))
	f.Add(new(Table).Snapshot(hourMs))
	f.Fuzz(func(t *testing.T, b []byte) {
		fuzz.LimitAllocations(t, fuzz.Small, len(b))
		if b = bytes.Clone(b); len(b) >= snapshotHeader { // random changes would never pass the checksum
			binary.BigEndian.PutUint32(b[2:], crc32.Checksum(b[snapshotCRCFrom:], castagnoli))
		}
		entries, err := decodeSnapshot(b)
		if err != nil {
			return
		}
		m := map[int64]*entry{}
		for _, e := range entries {
			m[e.id] = &e
		}
		if again := (&Table{entries: m}).Snapshot(hourMs); len(m) == len(entries) && len(again) != len(b) {
			t.Errorf("%d bytes, again %d", len(b), len(again))
		}
	})
}
