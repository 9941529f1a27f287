package remains

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// filter selects the records of a partition that should be gone.
type filter struct {
	below int64 // all with lower offsets
	keys  *keys // and the values of deleted keys; nil unless the topic is compacted

	// If key is not nil, only its values are selected.
	key          []byte
	sawTombstone *bool
}

// end returns an offset above all selected records.
func (f *filter) end() int64 {
	if f.keys == nil {
		return f.below
	}
	return max(f.below, f.keys.deletions)
}

func (f *filter) selects(r *record.Record) bool {
	if f.key == nil {
		return r.Offset < f.below || f.keys != nil && f.keys.isDeleted(r)
	}
	if r.Key == nil || !bytes.Equal(r.Key, f.key) {
		return false
	}
	*f.sawTombstone = *f.sawTombstone || r.Value == nil
	return r.Value != nil
}

// These errors end a scan early.
var (
	errFound  = errors.New("a record is selected")
	errBeyond = errors.New("no later record is selected")
)

// visit returns errFound for a batch with a selected record.
func (f *filter) visit(b record.Batch) error {
	switch {
	case b.IsControl() || b.NumRecords == 0 || b.BaseOffset >= f.end():
		return nil
	case f.key == nil && b.NextOffset() <= f.below:
		return errFound
	}
	return b.ForEach(record.DefaultMaxDecompressed, func(r *record.Record) error {
		if f.selects(r) {
			return errFound
		}
		return nil
	})
}

// keys has the keys of a compacted log.
type keys struct {
	tombstones map[[md5.Size]byte]int64 // the offset of the last one for each key, or 0
	start      int64                    // the log start offset
	deletions  int64                    // the offset after the last tombstone, or after the compacted part
}

// isDeleted reports whether a value has a later tombstone, or has had one: the log lacks its key.
func (k *keys) isDeleted(r *record.Record) bool {
	if r.Key == nil || r.Value == nil || r.Offset >= k.deletions {
		return false
	}
	tombstone, has := k.tombstones[md5.Sum(r.Key)]
	return r.Offset < tombstone || !has && r.Offset >= k.start
}

// keyBytes is the memory of a key in the map.
const keyBytes = 48

var errTooManyKeys = errors.New("the partition's keys do not fit into log.cleaner.dedupe.buffer.size. " +
	"Raise that, or search for one key with --key")

// readKeys reads a log. It ignores the tombstones from an offset on.
func readKeys(ctx context.Context, l *commitlog.Log, end, memory int64) (*keys, error) {
	k := &keys{tombstones: map[[md5.Size]byte]int64{}, start: l.LogStartOffset()}
	next := k.start
	err := commitlog.ScanLog(l, func(b record.Batch, aborted bool) error {
		if b.BaseOffset > next || b.NumRecords <= b.LastOffsetDelta { // also if another replica has compacted it
			k.deletions = min(b.NextOffset(), end)
		}
		next = b.NextOffset()
		if int64(len(k.tombstones)) > memory/keyBytes {
			return errTooManyKeys
		}
		if err := ctx.Err(); err != nil || b.IsControl() {
			return err
		}
		return b.ForEach(record.DefaultMaxDecompressed, func(r *record.Record) error {
			hash := md5.Sum(r.Key)
			last := k.tombstones[hash]
			if r.Value == nil && !aborted && r.Offset < end {
				last, k.deletions = r.Offset, max(k.deletions, r.Offset+1)
			}
			k.tombstones[hash] = last
			return nil
		})
	})
	if next < end {
		k.deletions = end
	}
	return k, err
}
