package commitlog

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"klamm/internal/protocol/record"
	"klamm/internal/storage/segment"
)

// trimSegment rewrites a sealed segment without its records below an offset. All batch headers and markers stay. So the
// log gets no gap, and a recovery or a follower finds the same producers, transactions and leader epochs as before.
func trimSegment(ctx context.Context, l *Log, s *segment.Segment, below, truncations int64) error {
	// After a crash, clients must not be offered the emptied batches, and the next segment must be there.
	if err := cmp.Or(l.m.SaveLogStarts([]*Log{l}), flushSealed(l)); err != nil {
		return err
	}
	out, aborted := s.NewCleaned(), abortedFrom(l, []*segment.Segment{s}, s.Base())
	filter := func(b record.Batch) ([]byte, error) {
		for ; len(aborted) > 0 && aborted[0].Last <= b.LastOffset(); aborted = aborted[1:] {
			if err := out.TxnIndex().Append(aborted[0]); err != nil {
				return nil, err
			}
		}
		return b.Trim(below)
	}
	return rewrite{log: l, group: []*segment.Segment{s}, out: out, filter: filter, pace: newCleanerPace(ctx, l), truncations: truncations}.run()
}

// hasRecordsBelow reports whether trimSegment would change a segment.
func hasRecordsBelow(s *segment.Segment, offset int64) (has bool, _ error) {
	stop := errors.New("the answer is known")
	err := scanSegment(s, func(b record.Batch) error {
		kept, err := b.Trim(offset)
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
