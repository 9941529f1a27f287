package commitlog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"klamm/internal/protocol/record"
)

// TrimBatch returns a batch without its records below an offset. Its offsets, its producer and its leader epoch stay,
// and so does a marker. The result may be the batch's own bytes.
func TrimBatch(b record.Batch, below int64) ([]byte, error) {
	switch {
	case b.BaseOffset >= below || b.IsControl() || b.NumRecords == 0:
		return b.Raw, nil
	case b.NextOffset() <= below:
		return emptied(b), nil
	}
	var kept batchRewrite
	err := b.ForEach(record.DefaultMaxDecompressed, func(r *record.Record) error {
		if r.Offset < below {
			return nil
		}
		return kept.add(r)
	})
	switch {
	case err != nil:
		return nil, fmt.Errorf("the batch at offset %d: %w", b.BaseOffset, err)
	case len(kept.records) == int(b.NumRecords):
		return b.Raw, nil
	case len(kept.records) == 0:
		return emptied(b), nil
	}
	return kept.build(b, -1)
}

// trimSegment rewrites a sealed segment without its records below an offset. All batch headers and markers stay. So the
// log gets no gap, and a recovery or a follower finds the same producers, transactions and leader epochs as before.
func trimSegment(ctx context.Context, s *segment, below, truncations int64) error {
	l := s.log
	// After a crash, clients must not be offered the emptied batches, and the next segment must be there.
	if err := cmp.Or(l.m.SaveLogStarts([]*Log{l}), flushSealed(l)); err != nil {
		return err
	}
	out, aborted := newOutput(s), abortedFrom(l, []*segment{s}, s.base)
	filter := func(b record.Batch) ([]byte, error) {
		for ; len(aborted) > 0 && aborted[0].Last <= b.LastOffset(); aborted = aborted[1:] {
			if err := out.aborted.append(aborted[0]); err != nil {
				return nil, err
			}
		}
		return TrimBatch(b, below)
	}
	return rewrite{group: []*segment{s}, out: out, filter: filter, pace: newCleanerPace(ctx, l), truncations: truncations}.run()
}

// hasRecordsBelow reports whether trimSegment would change a segment.
func hasRecordsBelow(s *segment, offset int64) (has bool, _ error) {
	stop := errors.New("the answer is known")
	err := s.scan(func(b record.Batch) error {
		kept, err := TrimBatch(b, offset)
		has = !bytes.Equal(kept, b.Raw)
		if err == nil && (has || b.NextOffset() >= offset) {
			return stop
		}
		return err
	})
	if err == stop {
		err = nil
	}
	return has, err
}
