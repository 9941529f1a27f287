package shard

import (
	"sync"
	"sync/atomic"

	"klamm/internal/protocol/cluster"
)

// Requests has the clients that wait for a reply of a core, by the token of their request. The shard's goroutine owns
// it. The zero value is ready for use.
type Requests[T ~uint64] struct {
	last T
	done map[T]func(any)
}

// Add returns the token of a new request. done receives the reply.
func (r *Requests[T]) Add(done func(any)) T {
	if r.done == nil {
		r.done = map[T]func(any){}
	}
	r.last++
	r.done[r.last] = done
	return r.last
}

// Reply passes a reply to its client. Each request gets one reply.
func (r *Requests[T]) Reply(token T, value any) {
	done := r.done[token]
	delete(r.done, token)
	done(value)
}

// Gather asks all machines and calls done with their answers, in any order. All answers must have the type R.
func Gather[M, R any](machines []M, ask func(M, func(any)), done func([]R)) {
	if len(machines) == 0 {
		done(nil)
		return
	}
	var mu sync.Mutex
	var parts []R
	for _, m := range machines {
		ask(m, func(v any) {
			mu.Lock()
			parts = append(parts, v.(R))
			isLast := len(parts) == len(machines)
			mu.Unlock()
			if isLast {
				done(parts)
			}
		})
	}
}

// AppendCounts counts the records that coordinators wrote, and the batches that they could not write.
type AppendCounts struct{ Records, Failed atomic.Int64 }

// Note counts the result of one append.
func (c *AppendCounts) Note(records int, code cluster.ErrorCode) {
	if code != cluster.None {
		c.Failed.Add(1)
		return
	}
	c.Records.Add(int64(records))
}
