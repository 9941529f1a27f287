package restore

import (
	"context"
	"sync/atomic"
	"time"

	"klamm/internal/base/objstore"
)

// slowStart limits the large reads in flight to what the link completes within seconds. On a slow link they would
// otherwise all end together, after minutes without any progress to show or to keep.
type slowStart struct {
	objstore.Store
	places chan struct{} // has an element for each read, and for each place that is still closed
	closed atomic.Int32
}

const (
	largeRead             = 1 << 20
	firstReads, mostReads = 2, 32
	quickRead             = 10 * time.Second // it opens another place
)

func newSlowStart(store objstore.Store) *slowStart {
	s := &slowStart{Store: store, places: make(chan struct{}, mostReads)}
	s.closed.Store(mostReads - firstReads)
	for range mostReads - firstReads {
		s.places <- struct{}{}
	}
	return s
}

func (s *slowStart) ReadAt(ctx context.Context, key string, dst []byte, position int64) error {
	if len(dst) < largeRead {
		return s.Store.ReadAt(ctx, key, dst, position)
	}
	select {
	case s.places <- struct{}{}:
		defer func() { <-s.places }()
	case <-ctx.Done():
		return ctx.Err()
	}
	began := time.Now()
	err := s.Store.ReadAt(ctx, key, dst, position)
	if err == nil && time.Since(began) < quickRead && s.closed.Add(-1) >= 0 {
		<-s.places
	}
	return err
}
