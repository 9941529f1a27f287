package producer

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
)

// A producer snapshot, <offset>.snapshot, has: version int16 (1), CRC32C uint32 of the following bytes, number of
// entries int32, then per producer: id int64, epoch int16, last sequence int32, last offset int64, offset delta int32,
// timestamp int64, coordinator epoch int32, first offset of the current transaction int64. All are big-endian (Kafka:
// ProducerSnapshot.json). It only has the last batch of each producer. For the timestamp see storedTimestamp.
const (
	snapshotVersion = 1
	snapshotHeader  = 2 + 4 + 4
	snapshotCRCFrom = 2 + 4
	// SnapshotEntrySize is the number of bytes that a producer has in a snapshot.
	SnapshotEntrySize = 8 + 2 + 4 + 8 + 4 + 8 + 4 + 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Snapshot returns the contents of a snapshot file. expiryMs is the inactivity after which a producer expires.
func (t *Table) Snapshot(expiryMs int64) []byte {
	b := make([]byte, 0, snapshotHeader+len(t.entries)*SnapshotEntrySize)
	b = binary.BigEndian.AppendUint16(b, snapshotVersion)
	b = binary.BigEndian.AppendUint32(b, 0)
	b = binary.BigEndian.AppendUint32(b, uint32(len(t.entries)))
	for _, id := range slices.Sorted(maps.Keys(t.entries)) {
		e := t.entries[id]
		last := Batch{lastSequence: -1, LastOffset: -1}
		if e.n > 0 {
			last = e.batches[e.n-1]
		}
		b = binary.BigEndian.AppendUint64(b, uint64(e.id))
		b = binary.BigEndian.AppendUint16(b, uint16(e.epoch))
		b = binary.BigEndian.AppendUint32(b, uint32(last.lastSequence))
		b = binary.BigEndian.AppendUint64(b, uint64(last.LastOffset))
		b = binary.BigEndian.AppendUint32(b, uint32(last.offsetDelta))
		b = binary.BigEndian.AppendUint64(b, uint64(e.storedTimestamp(expiryMs)))
		b = binary.BigEndian.AppendUint32(b, uint32(e.coordinatorEpoch))
		b = binary.BigEndian.AppendUint64(b, uint64(e.txnFirst))
	}
	binary.BigEndian.PutUint32(b[2:], crc32.Checksum(b[snapshotCRCFrom:], castagnoli))
	return b
}

// storedTimestamp returns the timestamp for a snapshot. That is the producer's own, unless it is so old that the
// producer would expire when the snapshot is read.
func (e *entry) storedTimestamp(expiryMs int64) int64 {
	if e.seenMs-e.lastTimestamp >= expiryMs {
		return e.seenMs
	}
	return e.lastTimestamp
}

// LoadOptions are what a snapshot does not have.
type LoadOptions struct {
	WallMs      int64 // the present time, with which the producers' timestamps are compared
	MonotonicMs int64 // the present time of the clock for the age of transactions
	SeenMs      int64 // the present time, as Commit would get it
	// EarliestMs is the earliest that the present time can be if the wall clock is wrong. Producers that have expired
	// by then are left out.
	EarliestMs int64
	ExpiryMs   int64 // the inactivity after which a producer expires
}

// Load adds the producers of a snapshot file to an empty table. If the file is damaged, it returns an error and changes
// nothing.
func (t *Table) Load(snapshot []byte, o LoadOptions, epochAt EpochAt) error {
	entries, err := decodeSnapshot(snapshot)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.expired(o.EarliestMs, o.ExpiryMs) {
			continue
		}
		if e.isAhead(o.WallMs, o.ExpiryMs) {
			e.seenMs = o.SeenMs
		}
		e.batches[0].leaderEpoch, _ = epochAt(e.batches[0].LastOffset)
		if e.txnFirst >= 0 {
			e.txnSinceMs = o.MonotonicMs - elapsed(e.lastTimestamp, o.WallMs)
			t.ongoing = insertTxn(t.ongoing, txn{e.id, e.txnFirst, -1})
		}
		t.put(&e)
	}
	return nil
}

func decodeSnapshot(b []byte) ([]entry, error) {
	if len(b) < snapshotHeader {
		return nil, fmt.Errorf("%d bytes are too few", len(b))
	}
	if v := binary.BigEndian.Uint16(b); v != snapshotVersion {
		return nil, fmt.Errorf("unknown version %d", v)
	}
	stored, computed := binary.BigEndian.Uint32(b[2:]), crc32.Checksum(b[snapshotCRCFrom:], castagnoli)
	if stored != computed {
		return nil, fmt.Errorf("stored CRC %d is not the computed %d", stored, computed)
	}
	n := int(int32(binary.BigEndian.Uint32(b[6:])))
	b = b[snapshotHeader:]
	if n < 0 || len(b) != n*SnapshotEntrySize {
		return nil, fmt.Errorf("%d entries in %d bytes", n, len(b))
	}
	out := make([]entry, 0, n)
	for ; len(b) > 0; b = b[SnapshotEntrySize:] {
		e := entry{
			id:               int64(binary.BigEndian.Uint64(b)),
			epoch:            int16(binary.BigEndian.Uint16(b[8:])),
			lastTimestamp:    int64(binary.BigEndian.Uint64(b[26:])),
			coordinatorEpoch: int32(binary.BigEndian.Uint32(b[34:])),
			txnFirst:         max(int64(binary.BigEndian.Uint64(b[38:])), -1),
		}
		last := Batch{
			lastSequence: int32(binary.BigEndian.Uint32(b[10:])),
			LastOffset:   int64(binary.BigEndian.Uint64(b[14:])),
			offsetDelta:  int32(binary.BigEndian.Uint32(b[22:])),
			Timestamp:    e.lastTimestamp,
		}
		if last.LastOffset >= 0 {
			e.batches[0], e.n = last, 1
		}
		out = append(out, e)
	}
	return out, nil
}
