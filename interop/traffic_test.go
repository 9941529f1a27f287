//go:build interop

package interop

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

// stream is the output of one producer for one partition: the numbers 0, 1, 2 ...
type stream struct {
	sent  atomic.Int64 // given to the client
	acked atomic.Int64 // all lower numbers are acknowledged
	read  atomic.Int64 // the consumer has read all lower numbers

	// Without the lock, an acknowledgement could undo resetPauses and carry a pause over to the next measurement.
	mu    sync.Mutex
	last  time.Time     // of the last acknowledgement
	pause time.Duration // longest time between two acknowledgements since resetPauses
}

// traffic has idempotent producers with acks=all that write to a topic, and a consumer that checks every record.
type traffic struct {
	c       *trio
	topic   string
	streams [loadProducers][trioPartitions]stream

	clients []*kgo.Client
	stop    context.CancelFunc
	halted  chan struct{}
	work    sync.WaitGroup
}

// Each producer writes a record to each partition every loadEvery. This is enough to see pauses and to have requests in
// flight all the time, but too little to test the speed of the machine.
const (
	loadProducers = 2
	loadEvery     = 2 * time.Millisecond
	loadBytes     = 200
)

// startLoad starts the clients and waits until every stream has records.
func (c *trio) startLoad(topic string) *traffic {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	l := &traffic{c: c, topic: topic, stop: cancel, halted: make(chan struct{})}
	for producer := range loadProducers {
		cl := c.client(kgo.MaxBufferedRecords(50_000), kgo.ProducerLinger(0))
		l.clients = append(l.clients, cl)
		l.work.Go(func() { l.produce(ctx, cl, producer) })
	}
	consumer := c.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	l.clients = append(l.clients, consumer)
	go func() { defer close(l.halted); l.consume(consumer) }()
	l.awaitProgress()
	return l
}

func (l *traffic) produce(ctx context.Context, cl *kgo.Client, producer int) {
	tick := time.NewTicker(cmp.Or(l.c.loadEvery, loadEvery))
	defer tick.Stop()
	for n := int64(0); ; n++ {
		for p := range trioPartitions {
			value := make([]byte, loadBytes)
			binary.BigEndian.PutUint64(value, uint64(n))
			binary.BigEndian.PutUint64(value[8:], uint64(producer))
			s := &l.streams[producer][p]
			s.sent.Store(n + 1)
			cl.Produce(context.Background(), &kgo.Record{Topic: l.topic, Partition: int32(p), Value: value},
				func(_ *kgo.Record, err error) { l.acknowledged(producer, p, n, err) })
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			flush, cancel := context.WithTimeout(context.Background(), testcluster.Patience)
			defer cancel()
			if err := cl.Flush(flush); err != nil {
				l.c.t.Errorf("producer %d cannot deliver its last records: %v", producer, err)
			}
			return
		}
	}
}

func (l *traffic) acknowledged(producer, partition int, n int64, err error) {
	s := &l.streams[producer][partition]
	switch {
	case errors.Is(err, kgo.ErrClientClosed): // the test ended before finish, which waits for every acknowledgement
		return
	case err != nil:
		l.c.t.Errorf("producer %d partition %d number %d: %v", producer, partition, n, err)
	case s.acked.Load() != n:
		l.c.t.Errorf("producer %d partition %d: number %d acknowledged after %d", producer, partition, n, s.acked.Load()-1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.pause, s.last = max(s.pause, now.Sub(s.last)), now
	s.acked.Store(n + 1)
}

// consume checks records until its client is closed: each stream must have its numbers from 0 on, without gaps and
// duplicates.
func (l *traffic) consume(cl *kgo.Client) {
	for {
		fs := cl.PollFetches(context.Background())
		if fs.IsClientClosed() {
			return
		}
		fs.EachError(func(_ string, p int32, err error) { l.c.t.Errorf("consumer, partition %d: %v", p, err) })
		fs.EachRecord(func(r *kgo.Record) {
			n, producer := int64(binary.BigEndian.Uint64(r.Value)), binary.BigEndian.Uint64(r.Value[8:])
			s := &l.streams[producer][r.Partition]
			if want := s.read.Load(); n != want {
				l.c.t.Errorf("partition %d offset %d has number %d of producer %d, want %d", r.Partition, r.Offset, n, producer, want)
			}
			s.read.Store(n + 1)
		})
	}
}

func (l *traffic) each(do func(producer, partition int, s *stream)) {
	for producer := range l.streams {
		for p := range l.streams[producer] {
			do(producer, p, &l.streams[producer][p])
		}
	}
}

// awaitProgress waits until new records are acknowledged in every stream.
func (l *traffic) awaitProgress() {
	l.c.t.Helper()
	var from [loadProducers][trioPartitions]int64
	l.each(func(producer, p int, s *stream) { from[producer][p] = s.sent.Load() })
	testcluster.Await(l.c.t, "the producers go on", func() (bool, string) {
		waits := ""
		l.each(func(producer, p int, s *stream) {
			if s.acked.Load() <= from[producer][p] {
				waits = fmt.Sprintf("producer %d partition %d: %d acknowledged of %d", producer, p, s.acked.Load(), s.sent.Load())
			}
		})
		return waits == "", waits
	})
}

func (l *traffic) resetPauses() {
	l.each(func(_, _ int, s *stream) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pause = 0
	})
}

// paused returns the longest time without an acknowledgement since resetPauses, and its stream.
func (l *traffic) paused() (longest time.Duration, which string) {
	l.each(func(producer, p int, s *stream) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if d := max(s.pause, time.Since(s.last)); d > longest {
			longest = d
			which = fmt.Sprintf("producer %d partition %d until %s", producer, p, s.last.UTC().Format("15:04:05.000"))
		}
	})
	return longest, which
}

// finish stops the producers when every record is acknowledged. It waits until the consumer has read all records, and
// compares the replicas.
func (l *traffic) finish() {
	l.c.t.Helper()
	l.stop()
	l.work.Wait()
	total := int64(0)
	testcluster.Await(l.c.t, "the consumer has read everything", func() (bool, string) {
		waits := ""
		total = 0
		l.each(func(producer, p int, s *stream) {
			total += s.read.Load()
			if s.read.Load() < s.acked.Load() {
				waits = fmt.Sprintf("producer %d partition %d: read %d of %d acknowledged", producer, p, s.read.Load(), s.acked.Load())
			}
		})
		return waits == "", waits
	})
	l.c.awaitInSync(l.topic)
	for _, cl := range l.clients {
		cl.Close()
	}
	<-l.halted
	l.each(func(producer, p int, s *stream) {
		if s.read.Load() != s.acked.Load() || s.acked.Load() != s.sent.Load() {
			l.c.t.Errorf("producer %d partition %d: %d sent, %d acknowledged, %d read", producer, p, s.sent.Load(), s.acked.Load(), s.read.Load())
		}
	})
	l.c.compareReplicas(l.topic)
	l.c.t.Logf("%d records: all there, none twice, all in order", total)
}

// compareReplicas waits until the topic's logs are equal, byte for byte, on all brokers.
func (c *trio) compareReplicas(topic string) {
	c.t.Helper()
	for p := range trioPartitions {
		testcluster.Await(c.t, "the replicas are equal", func() (bool, string) {
			var sums []string
			for _, b := range c.brokers {
				sum, err := logSum(filepath.Join(b.Dir, "data", fmt.Sprintf("%s-%d", topic, p)))
				if err != nil {
					return false, err.Error()
				}
				sums = append(sums, sum)
			}
			return len(slices.Compact(slices.Clone(sums))) == 1, fmt.Sprintf("partition %d: %v", p, sums)
		})
	}
}

// logSum returns a description of all segments of a log.
func logSum(dir string) (string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		return "", err
	}
	slices.Sort(files)
	sum, bytes := sha256.New(), int64(0)
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return "", err
		}
		n, err := io.Copy(sum, f)
		if err != nil {
			return "", err
		}
		bytes += n
		if err := f.Close(); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("%d bytes %x", bytes, sum.Sum(nil)[:8]), nil
}
