package commitlog

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"klamm/internal/protocol/record"
)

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
		return b.Trim(below)
	}
	return rewrite{group: []*segment{s}, out: out, filter: filter, pace: newCleanerPace(ctx, l), truncations: truncations}.run()
}

// hasRecordsBelow reports whether trimSegment would change a segment.
func hasRecordsBelow(s *segment, offset int64) (has bool, _ error) {
	stop := errors.New("the answer is known")
	err := s.scan(func(b record.Batch) error {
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
