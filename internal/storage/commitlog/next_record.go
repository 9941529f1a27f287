package commitlog

import (
	"context"
	"slices"

	"klamm/internal/protocol/record"
)

// NextRecord returns the offset of the first record from an offset on that a consumer gets. If there is none, it
// returns the limit of the isolation, or the given offset if that is higher, and isRecord is false. It returns an error
// if the log does not have the offset, or if ctx ends.
func (l *Log) NextRecord(ctx context.Context, offset int64, isolation Isolation) (at int64, isRecord bool, _ error) {
	for ctx.Err() == nil {
		r, err := l.Read(offset, ReadOptions{MaxBytes: 1, Isolation: isolation, MinOneMessage: true})
		if err != nil {
			return 0, false, err
		}
		if r.Records.Len() == 0 {
			r.Records.Release()
			return max(offset, r.MaxOffset), false, nil
		}
		offset, isRecord, err = recordIn(&r, offset)
		r.Records.Release()
		if isRecord || err != nil {
			return offset, isRecord, err
		}
	}
	return 0, false, ctx.Err()
}

// recordIn returns the first record for a consumer from an offset on in a read of one batch, or the offset after
// the batch. It only reads more than the header if compaction has left gaps.
func recordIn(r *ReadResult, offset int64) (at int64, isRecord bool, _ error) {
	var header [record.HeaderSize]byte
	n, _ := r.Records.ReadAt(header[:min(len(header), r.Records.Len())], 0) // ParseHeader refuses fewer bytes
	h, err := record.ParseHeader(header[:n])
	if err != nil {
		return 0, false, err
	}
	hasBatch := func(a AbortedTxn) bool { return a.ProducerID == h.ProducerID && a.FirstOffset <= h.LastOffset() }
	switch {
	case h.IsControl(), h.NumRecords == 0, h.IsTransactional() && slices.ContainsFunc(r.Aborted, hasBatch):
		return h.NextOffset(), false, nil
	case int64(h.NumRecords) == h.NextOffset()-h.BaseOffset:
		return max(offset, h.BaseOffset), true, nil
	}
	raw := make([]byte, r.Records.Len())
	if _, err := r.Records.ReadAt(raw, 0); err != nil {
		return 0, false, err
	}
	batch, _, err := record.NextBatch(raw)
	if err != nil {
		return 0, false, err
	}
	at = h.NextOffset()
	err = batch.ForEach(0, func(rec *record.Record) error {
		if rec.Offset >= offset {
			at = min(at, rec.Offset)
		}
		return nil
	})
	return at, at < h.NextOffset(), err
}
