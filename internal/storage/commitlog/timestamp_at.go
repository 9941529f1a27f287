package commitlog

import (
	"context"
	"errors"
	"time"

	"klamm/internal/protocol/record"
)

// TimestampAt returns the timestamp of the first record of a client from an offset on. ok is false if there is no such
// record near the offset, if it has no timestamp, or if it cannot be read.
//
// It only decodes a batch that spans more than a second, for an offset inside it. Otherwise, and once ctx has ended, it
// returns the time of the batch's first record.
func (l *Log) TimestampAt(ctx context.Context, offset int64) (ts int64, ok bool) {
	const markersSkipped = 4 // a consumer of transactions usually stands before one
	offset = max(offset, l.LogStartOffset())
	for range markersSkipped + 1 {
		r, err := l.Read(offset, ReadOptions{MaxBytes: 1, Isolation: LogEnd, MinOneMessage: true})
		if err != nil {
			return 0, false
		}
		ts, next, err := timestampIn(ctx, &r, offset)
		r.Records.Release()
		if err != nil || next < 0 {
			return ts, err == nil && ts >= 0
		}
		offset = next
	}
	return 0, false
}

// timestampIn is TimestampAt for a read of one batch. If that has no such record, next is the offset after it, and
// otherwise -1.
func timestampIn(ctx context.Context, r *ReadResult, offset int64) (ts, next int64, _ error) {
	var header [record.HeaderSize]byte
	n, _ := r.Records.ReadAt(header[:min(len(header), r.Records.Len())], 0) // ParseHeader refuses fewer bytes
	h, err := record.ParseHeader(header[:n])
	if err != nil {
		return 0, -1, err
	}
	hasFirst := !h.Attributes.HasDeleteHorizon() && h.BaseTimestamp >= 0
	startsAtFirst := offset <= h.BaseOffset && int64(h.NumRecords) == h.NextOffset()-h.BaseOffset
	switch {
	case h.IsControl(), h.NumRecords == 0:
		return 0, h.NextOffset(), nil
	case h.TimestampType() == record.LogAppendTime, h.MaxTimestamp < 0:
		return h.MaxTimestamp, -1, nil
	case hasFirst && (startsAtFirst || h.MaxTimestamp-h.BaseTimestamp <= time.Second.Milliseconds() || ctx.Err() != nil):
		return h.BaseTimestamp, -1, nil
	case ctx.Err() != nil:
		return h.MaxTimestamp, -1, nil // the header has no other time
	}
	raw := make([]byte, r.Records.Len())
	if _, err := r.Records.ReadAt(raw, 0); err != nil {
		return 0, -1, err
	}
	batch, _, err := record.NextBatch(raw)
	if err != nil {
		return 0, -1, err
	}
	err = batch.ForEachStamp(nil, func(rec *record.Record) error {
		if rec.Offset < offset {
			return nil
		}
		ts = rec.Timestamp
		return errStop
	})
	if errors.Is(err, errStop) {
		return ts, -1, nil
	}
	return 0, h.NextOffset(), err // compaction has removed the rest of the batch
}
