package archive

import (
	"context"
	"fmt"
	"math/bits"
	"sync"

	"klamm/internal/base/objstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// ObjectBytes is the size at which an object with batches is full. Only a larger batch exceeds it.
const ObjectBytes = 8 << 20

// NewExtent describes the batches at the end of an object from a position on.
func NewExtent(key Key, object []byte, position int, from, to int64) Extent {
	return Extent{Object: key, Position: int32(position), Size: int32(len(object) - position), From: from, To: to,
		CRC: checksum(object[position:])}
}

// lost names the records that an error of the extent's object concerns.
func (e Extent) lost(tp cluster.TopicPartition, err error) error {
	return fmt.Errorf("partition %s, offsets %d to %d: %w", tp, e.From, e.To-1, err)
}

func (e Extent) checkSum(batches []byte) error {
	if checksum(batches) != e.CRC {
		return fmt.Errorf("%s: %w: the checksum of the batches does not match", e.Object, ErrDamaged)
	}
	return nil
}

// check verifies each batch of the extent in its object.
func (e Extent) check(object []byte) error {
	if int(e.Position)+int(e.Size) > len(object) {
		return fmt.Errorf("%s: %w", e.Object, objstore.ErrShort)
	}
	batches := object[e.Position:][:e.Size]
	next := e.From
	err := EachBatch(batches, func(b record.Batch) error {
		if b.NextOffset() <= next || b.NextOffset() > e.To {
			return fmt.Errorf("a batch has the offset %d", b.BaseOffset)
		}
		next = b.NextOffset()
		return b.Validate()
	})
	if err != nil {
		return fmt.Errorf("%s: %w: %w", e.Object, ErrDamaged, err)
	}
	return e.checkSum(batches)
}

// EachBatch calls visit for whole batches.
func EachBatch(batches []byte, visit func(record.Batch) error) error {
	for len(batches) > 0 {
		b, rest, err := record.NextBatch(batches)
		if err == nil {
			err = visit(b)
		}
		if err != nil {
			return err
		}
		batches = rest
	}
	return nil
}

// buffers has a pool for each power of two.
var buffers [32]sync.Pool

// Read passes the batches of a partition to visit, in order, from the one with its start offset on. visit must not
// retain them. If skip is not nil, it gets the errors of missing and damaged extents, and the read goes on.
func (p Partition) Read(ctx context.Context, s *Bucket, tp cluster.TopicPartition, skip func(error),
	visit func([]byte) error) error {
	class := func(e Extent) int { return bits.Len32(uint32(e.Size)) }
	get := func(ctx context.Context, e Extent) (_ *[]byte, err error) {
		buf, _ := buffers[class(e)].Get().(*[]byte)
		if buf == nil {
			buf = new(make([]byte, 1<<class(e)))
		}
		if e.Size > 0 {
			err = s.ReadAt(ctx, string(e.Object), (*buf)[:e.Size], int64(e.Position))
		}
		if err == nil {
			err = e.checkSum((*buf)[:e.Size])
		}
		if IsLost(err) && skip != nil {
			skip(e.lost(tp, err))
			return nil, nil
		}
		if err != nil {
			return nil, e.lost(tp, err)
		}
		return buf, nil
	}
	return inOrder(ctx, p.Extents, func(e Extent) int { return int(e.Size) }, get, func(e Extent, buf *[]byte) error {
		if buf == nil {
			return nil
		}
		defer buffers[class(e)].Put(buf)
		for batches := (*buf)[:e.Size]; len(batches) > 0; {
			b, rest, err := record.NextBatch(batches)
			if err != nil {
				return e.lost(tp, fmt.Errorf("%s: %w: %w", e.Object, ErrDamaged, err))
			}
			if b.NextOffset() > p.Start {
				return visit(batches)
			}
			batches = rest
		}
		return nil
	})
}

// The limits of the requests that one reader has in flight.
const (
	aheadRequests = 8
	aheadBytes    = 3 * ObjectBytes
)

// inOrder gets items ahead of their use, since each request to a bucket takes tens of milliseconds.
func inOrder[T, R any](ctx context.Context, items []T, size func(T) int, get func(context.Context, T) (R, error),
	use func(T, R) error) error {
	type result struct {
		value R
		err   error
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var queue []chan result
	bytes := 0
	for i, item := range items {
		for _, next := range items[i+len(queue):] {
			if len(queue) == aheadRequests || len(queue) > 0 && bytes+size(next) > aheadBytes {
				break
			}
			done := make(chan result, 1)
			queue, bytes = append(queue, done), bytes+size(next)
			running.Go(func() {
				value, err := get(ctx, next)
				done <- result{value, err}
			})
		}
		r := <-queue[0]
		if r.err != nil {
			return r.err
		}
		if err := use(item, r.value); err != nil {
			return err
		}
		queue, bytes = queue[1:], bytes-size(item)
	}
	return nil
}
