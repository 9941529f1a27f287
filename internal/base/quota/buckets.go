package quota

import (
	"maps"
	"strings"
	"sync"
	"time"
)

// bucketKey names a measurement: the parts of the client that the limit looks at.
type bucketKey Client

const (
	// idleMax is how long a measurement without use is kept, for the metrics (Kafka: InactiveSensorExpirationTimeSeconds).
	idleMax = time.Hour
	// manyBuckets is the number of measurements above which expired ones are dropped at once. Clients can use any
	// number of ids.
	manyBuckets = 10_000
	// bucketsMax limits the measurements of a kind. Beyond it, the new client ids of a user share one.
	bucketsMax = 10 * manyBuckets
	// idMax is the number of bytes in which measured client ids differ. A client may choose longer ids, for each request
	// another one.
	idMax = 256
	// sweepPause is the shortest time between two looks for measurements to drop.
	sweepPause = time.Minute
)

// buckets are the measurements of one kind.
type buckets struct {
	mu struct {
		sync.Mutex
		of    map[bucketKey]*bucket
		swept time.Duration
	}
}

// get finds or begins a measurement. window is how long a use counts.
func (b *buckets) get(key bucketKey, now, window time.Duration) *bucket {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(key.ID) > idMax {
		key.ID = strings.Clone(key.ID[:idMax])
	}
	found := b.mu.of[key]
	if found != nil {
		return found
	}
	if now-b.mu.swept >= sweepPause {
		b.sweepLocked(now, window)
	}
	if len(b.mu.of) >= bucketsMax {
		key.ID = ""
		if found = b.mu.of[key]; found != nil {
			return found
		}
	}
	if b.mu.of == nil {
		b.mu.of = map[bucketKey]*bucket{}
	}
	found = &bucket{}
	found.last.Store(int64(now))
	b.mu.of[key] = found
	return found
}

// sweepLocked drops buckets that were idle for long. Callers that hold a dropped one may use it once more.
func (b *buckets) sweepLocked(now, window time.Duration) {
	b.mu.swept = now
	keep := idleMax
	if len(b.mu.of) > manyBuckets {
		keep = window
	}
	maps.DeleteFunc(b.mu.of, func(_ bucketKey, m *bucket) bool { return now-time.Duration(m.last.Load()) > keep })
}

// all copies the map, for the metrics.
func (b *buckets) all() map[bucketKey]*bucket {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.mu.of)
}
