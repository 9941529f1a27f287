package records

import (
	"context"
	"sync"

	"klamm/internal/tools/recordfile"
)

// queueBytes is the size of the records that an ImportQueue hands over at once.
const queueBytes = 1 << 20

// ImportQueue passes records to an Import in the background, so that its caller can read the next ones while the
// brokers write. The Import may only be looked at after Flush.
type ImportQueue struct {
	To *Import

	waiting []*recordfile.Record
	bytes   int // of waiting
	writing sync.WaitGroup
	err     error // the first; only valid while nothing is being written
}

// Add queues a record. Its error may be that of an earlier one, after which no record is written.
func (q *ImportQueue) Add(ctx context.Context, r *recordfile.Record) error {
	size := sizeInBatch(r)
	if q.waiting, q.bytes = append(q.waiting, r), q.bytes+size; q.bytes < queueBytes {
		return nil
	}
	if size >= queueBytes { // so that it is not in memory beside the next one
		return q.Flush(ctx)
	}
	return q.handOver(ctx)
}

// handOver waits for the earlier records, and begins to write the waiting ones.
func (q *ImportQueue) handOver(ctx context.Context) error {
	records := q.waiting
	q.waiting, q.bytes = nil, 0
	if q.writing.Wait(); q.err != nil {
		return q.err
	}
	q.writing.Go(func() {
		for i := 0; i < len(records) && q.err == nil; i++ {
			q.err = q.To.Add(ctx, records[i])
		}
	})
	return nil
}

// Flush writes all records, and returns the first error.
func (q *ImportQueue) Flush(ctx context.Context) error {
	_ = q.handOver(ctx) // q.err has it
	if q.writing.Wait(); q.err == nil {
		q.err = q.To.Flush(ctx)
	}
	return q.err
}
