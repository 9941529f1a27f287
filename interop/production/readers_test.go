//go:build interop

package production

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testcluster"
)

// reader reads a feed from its start. Each record must be equal to the written one, and come once and in order.
type reader struct {
	*feed
	client *kgo.Client
	close  func()
	// gap is called for each record that is missing, and returns an error unless it may be.
	gap func(s stream, n int) error

	mu     sync.Mutex
	next   map[stream]int
	codecs map[string]map[uint8]bool // of the batches of each client
	err    error                     // the first one
}

func lost(s stream, n int) error { return fmt.Errorf("record %d of %v is lost", n, s) }

func (f *feed) read(options ...kgo.Opt) *reader { return f.readWithGaps(lost, options...) }

func (f *feed) readWithGaps(gap func(stream, int) error, options ...kgo.Opt) *reader {
	r := &reader{feed: f, gap: gap, next: map[stream]int{}, codecs: map[string]map[uint8]bool{}}
	r.client = f.c.client(app, append(options, kgo.ConsumeTopics(f.topic))...)
	ctx, cancel := context.WithCancel(f.c.Context())
	var loop sync.WaitGroup
	loop.Go(func() {
		defer r.client.Close()
		for fetches := r.client.PollFetches(ctx); ctx.Err() == nil; fetches = r.client.PollFetches(ctx) {
			r.take(fetches)
		}
	})
	r.close = func() {
		cancel()
		loop.Wait()
	}
	return r
}

func (r *reader) take(fetches kgo.Fetches) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fetches.EachError(func(_ string, _ int32, err error) {
		if r.err == nil && isFinal(err) {
			r.err = err
		}
	})
	fetches.EachRecord(func(got *kgo.Record) {
		if r.err == nil {
			r.err = r.check(got)
		}
	})
}

// isFinal reports whether an error of a consumer is more than a broker that is away.
func isFinal(err error) bool {
	_, truncated := errors.AsType[*kgo.ErrDataLoss](err)
	refusal, refused := errors.AsType[*kerr.Error](err)
	return truncated || refused && !refusal.Retriable
}

func (r *reader) check(got *kgo.Record) error {
	s, n, err := identify(got)
	if err != nil {
		return err
	}
	if n < r.next[s] {
		return fmt.Errorf("record %d of %v comes again at offset %d", n, s, got.Offset)
	}
	for missing := r.next[s]; missing < n; missing++ {
		if err := r.gap(s, missing); err != nil {
			return fmt.Errorf("before offset %d: %w", got.Offset, err)
		}
	}
	if r.codecs[s.client] == nil {
		r.codecs[s.client] = map[uint8]bool{}
	}
	r.next[s], r.codecs[s.client][got.Attrs.CompressionType()] = n+1, true
	return nil
}

// catchUp waits until the reader has all records that were written before the call.
func (r *reader) catchUp() {
	r.c.Helper()
	r.awaitRounds(int(r.rounds.Load()))
}

// awaitProgress waits until the reader has a record of each stream that was written after the call.
func (r *reader) awaitProgress() {
	r.c.Helper()
	r.awaitRounds(int(r.rounds.Load()) + 2)
}

func (r *reader) awaitRounds(rounds int) {
	r.c.Helper()
	testcluster.Await(r.c, fmt.Sprintf("%s has %d records of each producer", r.topic, rounds), func() (bool, string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.err != nil || r.c.Failed() {
			r.c.Fatalf("stopped reading %s: %v", r.topic, r.err)
		}
		for _, s := range r.streams {
			if r.next[s] < rounds {
				return false, fmt.Sprintf("%d of %v", r.next[s], s)
			}
		}
		return true, ""
	})
}

// verify reads the whole feed with a new client.
func (f *feed) verify() {
	f.c.Helper()
	r := f.read()
	defer r.close()
	r.catchUp()
}

// consumeAs is like verify, and commits the offsets for a group.
func (f *feed) consumeAs(group string) {
	f.c.Helper()
	r := f.read(kgo.ConsumerGroup(group), kgo.DisableAutoCommit())
	defer r.close()
	r.catchUp()
	f.c.must(r.client.CommitUncommittedOffsets(f.c.Context()))
}
