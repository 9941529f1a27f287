package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"sync"

	"klamm/internal/base/memory"
	"klamm/internal/base/objstore"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
)

// ObjectBytes is the size at which an object with batches is full. Only a larger batch exceeds it.
const ObjectBytes = 8 << 20

// UploadBytes is ObjectBytes for the uploads of this process. It only shrinks in a very small one, because each object
// costs a request.
func UploadBytes() int { return min(memory.Fit(2*ObjectBytes), ObjectBytes) }

// lost names the records that an error of the extent's object concerns.
func (e Extent) lost(tp cluster.TopicPartition, err error) error {
	return fmt.Errorf("partition %s, offsets %d to %d: %w", tp, e.From, e.To-1, err)
}

func (e Extent) isFramed() bool { return e.Stored > 0 }

// StoredSize returns the size of the extent in its object.
func (e Extent) StoredSize() int32 { return cmp.Or(e.Stored, e.Size) }

// End returns the position after the extent. An object that is shorter is damaged.
func (e Extent) End() int64 { return int64(e.Position) + int64(e.StoredSize()) }

// unpack checks the stored bytes of the extent, and returns its batches. Those of frames are appended to dst, and
// encrypted frames are overwritten.
func (e Extent) unpack(dst []byte, keys *Keyring, stored []byte) ([]byte, error) {
	aead, err := keys.cipher(e.Object, e.Key)
	switch {
	case err != nil:
		return nil, err
	case checksum(stored) != e.CRC:
		return nil, damaged(e.Object, errors.New("the checksum of the batches does not match"))
	case !e.isFramed():
		return stored, nil
	}
	dst, err = appendContent(dst, aead, stored, int(e.Position), int(e.Size))
	if err == nil && len(dst) < int(e.Size) {
		err = errors.New("its frames lack batches")
	}
	if err != nil {
		return nil, damaged(e.Object, err)
	}
	return dst, nil
}

// check verifies each batch of the extent in its object.
func (e Extent) check(keys *Keyring, object []byte) error {
	if e.Position < 0 || e.StoredSize() < 0 || e.End() > int64(len(object)) {
		return fmt.Errorf("%s: %w", e.Object, objstore.ErrShort)
	}
	buf := newBuffer(max(e.Size, 0))
	defer releaseBuffer(buf)
	batches, err := e.unpack((*buf)[:0], keys, slices.Clone(object[e.Position:e.End()]))
	if err != nil {
		return err
	}
	next := e.From
	err = EachBatch(batches, func(b record.Batch) error {
		if b.NextOffset() <= next || b.NextOffset() > e.To {
			return fmt.Errorf("a batch has the offset %d", b.BaseOffset)
		}
		next = b.NextOffset()
		return b.Validate()
	})
	if err != nil {
		return damaged(e.Object, err)
	}
	return nil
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

func newBuffer(size int32) *[]byte {
	class := bits.Len32(uint32(size))
	buf, _ := buffers[class].Get().(*[]byte)
	if buf == nil {
		buf = new(make([]byte, 1<<class))
	}
	*buf = (*buf)[:size]
	return buf
}

func releaseBuffer(buf *[]byte) { buffers[bits.Len(uint(len(*buf)))].Put(buf) }

// read returns the batches of the extent in a buffer from the pool.
func (e Extent) read(ctx context.Context, s objstore.Store, keys *Keyring) (*[]byte, error) {
	stored := newBuffer(e.StoredSize())
	if e.Size > 0 {
		if err := s.ReadAt(ctx, string(e.Object), *stored, int64(e.Position)); err != nil {
			return nil, err
		}
	}
	buf := stored
	if e.isFramed() {
		buf = newBuffer(e.Size)
		defer releaseBuffer(stored)
	}
	batches, err := e.unpack((*buf)[:0], keys, *stored)
	if err != nil {
		return nil, err
	}
	copy(*buf, batches) // it moves nothing unless zstd has chosen another buffer
	return buf, nil
}

// Read passes the batches of a partition to visit, in order, from the one with its start offset on. visit must not
// retain them. If skip is not nil, it gets the missing and damaged extents in their turn, and the read goes on.
func (p Partition) Read(ctx context.Context, s *Bucket, tp cluster.TopicPartition, skip func(Extent, error) error,
	visit func([]byte) error) error {
	keys, err := s.Keys()
	if err != nil {
		return err
	}
	type content struct {
		buf  *[]byte
		lost error
	}
	get := func(ctx context.Context, e Extent) (content, error) {
		buf, err := e.read(ctx, s, keys)
		if IsLost(err) && skip != nil {
			return content{lost: e.lost(tp, err)}, nil
		}
		if err != nil {
			return content{}, e.lost(tp, err)
		}
		return content{buf: buf}, nil
	}
	return inOrder(ctx, p.Extents, func(e Extent) int { return int(e.Size) }, get, func(e Extent, c content) error {
		if c.lost != nil {
			return skip(e, c.lost)
		}
		defer releaseBuffer(c.buf)
		for batches := *c.buf; len(batches) > 0; {
			b, rest, err := record.NextBatch(batches)
			if err != nil {
				return e.lost(tp, damaged(e.Object, err))
			}
			if b.NextOffset() > p.Start {
				return visit(batches)
			}
			batches = rest
		}
		return nil
	})
}

// BatchSum identifies a batch.
type BatchSum struct {
	Offset int64 // the last one
	CRC    uint32
}

// BatchSums reads the extent.
func (e Extent) BatchSums(ctx context.Context, s *Bucket, tp cluster.TopicPartition) (sums []BatchSum, err error) {
	err = Partition{Extents: []Extent{e}}.Read(ctx, s, tp, nil, func(batches []byte) error {
		return EachBatch(batches, func(b record.Batch) error {
			sums = append(sums, BatchSum{b.LastOffset(), b.CRC})
			return nil
		})
	})
	return sums, err
}

// The limits of the requests that one reader has in flight. It has at least one.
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
			if len(queue) == aheadRequests || len(queue) > 0 && bytes+size(next) > memory.Fit(aheadBytes) {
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
