package whole

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
)

const (
	workerQueue = 150
	workPerItem = 100 * time.Millisecond
)

// worker takes the records of a member from a queue, and stores the offset of each when it is done. Nobody drains the
// queue at a revocation. The rules are those of librdkafka with enable.auto.offset.store=false.
type worker struct {
	queue chan *kgo.Record

	mu sync.Mutex
	// known has the owned partitions, each with the last offset that was fetched or committed.
	known, stored map[int32]int64
}

func newWorker() *worker {
	return &worker{queue: make(chan *kgo.Record, workerQueue), known: map[int32]int64{}, stored: map[int32]int64{}}
}

func (k *worker) run(ctx context.Context, process func(*kgo.Record) (stores bool)) {
	for wait.Sleep(ctx, workPerItem) {
		select {
		case <-ctx.Done():
		case r := <-k.queue:
			stores := process(r)
			k.mu.Lock()
			if _, isOwned := k.known[r.Partition]; isOwned && stores {
				k.stored[r.Partition] = r.Offset + 1
			}
			k.mu.Unlock()
		}
	}
}

// finish processes a record of the worker. As in Kafka, the application itself must keep the offsets of a topic that is
// gone for good away from the next one of the name.
func (m *member) finish(r *kgo.Record) (stores bool) {
	m.t.noteRead(m.kind, r)
	m.t.ledger.change(func(e *entry) { stores = !m.t.lastFinal.after(e.sentAt) }, r)
	return stores
}

// take queues the records that fit, and returns the position after them.
func (k *worker) take(records []*kgo.Record, next int64) int64 {
	for _, r := range records {
		select {
		case k.queue <- r:
		default:
			return r.Offset
		}
	}
	return next
}

// due returns the offsets to commit: those above the known ones.
func (k *worker) due() map[int32]int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	due := maps.Clone(k.stored)
	maps.DeleteFunc(due, func(p int32, offset int64) bool { return offset <= k.known[p] })
	return due
}

func (k *worker) know(offsets map[int32]int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.Copy(k.known, offsets)
}

func (k *worker) revoke() {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.known)
	clear(k.stored)
}
