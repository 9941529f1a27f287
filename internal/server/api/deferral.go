package api

import (
	"context"
	"math"
	"sync"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/wire"
)

// deferral re-queues requests that must poll the store, after a pause. One goroutine (run) and one timer serve all of
// them. Package wire limits the number of requests of a connection, and so the queue.
//
// Locks: mu guards the fields beside it and is held for no channel operation that could block.
type deferral struct {
	lanes *lanes
	wake  wait.Signal

	mu    sync.Mutex
	queue wait.Queue[*deferred]
	over  bool
}

type deferred struct {
	wait.Place
	request *wire.Request
	run     func(context.Context)
}

func newDeferral(l *lanes) *deferral { return &deferral{lanes: l, wake: wait.NewSignal()} }

// after queues the job for the lanes once the pause is over, or at once when run ends.
func (d *deferral) after(pause time.Duration, r *wire.Request, run func(context.Context)) {
	job := &deferred{request: r, run: run}
	d.mu.Lock()
	over := d.over
	if !over {
		d.queue.Add(job, clock.Nanos()+int64(pause))
	}
	d.mu.Unlock()
	if over {
		d.submit([]*deferred{job})
		return
	}
	d.wake.Set()
}

// run queues jobs as they become due. When the context ends, it queues all that are left.
func (d *deferral) run(ctx context.Context) {
	for ctx.Err() == nil {
		due, next := d.due(clock.Nanos(), false)
		d.submit(due)
		d.wake.Wait(ctx, next)
	}
	rest, _ := d.due(math.MaxInt64, true)
	d.submit(rest)
}

func (d *deferral) submit(jobs []*deferred) {
	for _, j := range jobs {
		d.lanes.submit(j.request, j.run)
	}
}

// due takes out the jobs that are due at now and returns the time until the next one. end refuses further ones.
func (d *deferral) due(now int64, end bool) (jobs []*deferred, next time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.over = d.over || end
	for job, some := d.queue.Take(now); some; job, some = d.queue.Take(now) {
		jobs = append(jobs, job)
	}
	at, some := d.queue.Next()
	if !some {
		return jobs, wait.Idle
	}
	return jobs, time.Duration(at - now)
}
