package validation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/registry"
)

const (
	// callMax limits the time of a call, and usesPerCall its size.
	callMax     = 10 * time.Second
	usesPerCall = 4096
	// failureLasts is the time after a failed call for which nobody waits for the next one.
	failureLasts = 3 * time.Second
	// queueMax limits the lookups that nobody waits for. A connection waits for one at a time.
	queueMax = 1000
)

var errSlow = errors.New("it has not answered in time")

// lookup asks about the schemas of one batch.
type lookup struct {
	uses  []registry.Use
	done  chan struct{} // closed when found or err is set
	found []bool
	err   error
}

// lane takes the lookups of all connections to the registry, in their order and with one call at a time. So no number
// of producers can overload that.
type lane struct {
	call  func(context.Context, []registry.Use) ([]bool, error)
	pause time.Duration // after each call
	wake  wait.Signal

	mu       sync.Mutex
	queue    []*lookup
	began    time.Time // of the present call; zero if there is none
	failure  error     // of the last call
	failedAt time.Time
}

// add queues a lookup, and returns an error if nobody should wait for it. While the registry fails, a wait would only
// delay the other topics of the connection.
func (l *lane) add(uses []registry.Use, waits bool) (*lookup, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var err error
	switch isCalling := !l.began.IsZero(); {
	case l.failure != nil && (isCalling || time.Since(l.failedAt) < failureLasts):
		err = l.failure
	case isCalling && time.Since(l.began) >= waitMax:
		err = errSlow
	}
	q := &lookup{uses: uses, done: make(chan struct{})}
	if waits && err == nil || len(l.queue) < queueMax {
		l.queue = append(l.queue, q)
		l.wake.Set()
	}
	return q, err
}

// ask returns the verdicts about some schemas, unless they take until the deadline.
func (l *lane) ask(uses []registry.Use, deadline time.Time) ([]bool, error) {
	left := time.Until(deadline)
	q, err := l.add(uses, left > 0)
	if err != nil {
		return nil, err
	}
	select {
	case <-q.done:
		return q.found, q.err
	case <-time.After(left):
		return nil, errSlow
	}
}

func (l *lane) run(ctx context.Context) {
	for l.wake.Await(ctx) {
		lookups, uses := l.begin()
		if len(lookups) == 0 {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, callMax)
		found, err := l.call(limited, uses)
		cancel()
		for _, q := range l.end(lookups, err) {
			if q.err = err; err == nil {
				q.found, found = found[:len(q.uses)], found[len(q.uses):]
			}
			close(q.done)
		}
		if err != nil {
			wait.Sleep(ctx, failurePause)
		} else if l.pause > 0 {
			wait.Sleep(ctx, l.pause)
		}
	}
}

// begin takes the lookups for a call. None joins it later, because its schema may be newer than the answer.
func (l *lane) begin() (lookups []*lookup, uses []registry.Use) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, q := range l.queue {
		if len(uses) >= usesPerCall {
			l.wake.Set()
			break
		}
		lookups, uses, l.began = append(lookups, q), append(uses, q.uses...), time.Now()
	}
	l.queue = slices.Delete(l.queue, 0, len(lookups))
	return lookups, uses
}

// end notes the outcome of a call, and returns the lookups that it has decided.
func (l *lane) end(lookups []*lookup, err error) []*lookup {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.began, l.failure, l.failedAt = time.Time{}, err, time.Now()
	if err != nil {
		lookups, l.queue = append(lookups, l.queue...), nil
	}
	return lookups
}
