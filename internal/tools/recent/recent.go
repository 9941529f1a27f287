// Package recent uses the answers of brokers again for a moment.
package recent

import (
	"cmp"
	"sync"
	"time"
)

// Hold counts the memory of the responses that an answer is made of.
type Hold interface {
	// Seal leaves out later responses. It returns an error if there was no memory for an earlier one.
	Seal() error
	// Share keeps the memory counted for the present callers, even after Release.
	Share()
	Release()
}

// Answer is an answer that is used again while it is fresh. Concurrent callers share one request.
type Answer[T any] struct {
	mu    sync.Mutex
	at    time.Time
	value T

	hold func() Hold // begins to count the memory of a request; nil for a small answer
	held Hold        // has the memory of value; nil if that does not count

	err      error // of the last request that failed
	failedAt time.Time
}

// Get returns the last answer if it is younger than life, and otherwise that of ask. With a life of 0 it keeps none.
func (r *Answer[T]) Get(life time.Duration, ask func() (T, error)) (T, error) {
	if life == 0 {
		return ask()
	}
	began := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.at.IsZero() && time.Since(r.at) < life {
		if r.held != nil {
			r.held.Share()
		}
		return r.value, nil
	}
	r.forgetLocked()
	value, err := r.renewLocked(life, ask)
	switch {
	case err == nil:
	case r.failedAt.After(began):
		err = r.err // the caller has spent its time waiting for that request, so its own error does not have the reason
	default:
		r.err, r.failedAt = err, time.Now()
	}
	return value, err
}

// Forget makes the next Get ask again.
func (r *Answer[T]) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetLocked()
}

func (r *Answer[T]) renewLocked(life time.Duration, ask func() (T, error)) (T, error) {
	if r.hold != nil {
		r.held = r.hold()
	}
	value, err := ask()
	if r.held != nil {
		err = cmp.Or(r.held.Seal(), err)
	}
	if err != nil {
		r.forgetLocked()
		return value, err
	}
	r.value, r.at = value, time.Now()
	if r.held != nil {
		time.AfterFunc(life, func() { r.expire(life) })
	}
	return value, nil
}

// expire frees the answer, unless a fresh one has replaced it.
func (r *Answer[T]) expire(life time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) >= life {
		r.forgetLocked()
	}
}

func (r *Answer[T]) forgetLocked() {
	var none T
	if r.held != nil {
		r.held.Release()
	}
	r.value, r.at, r.held = none, time.Time{}, nil
}

// CountIn counts the memory of each answer in a new result of hold, and frees the answer as soon as it is old. Call it
// before Get.
func (r *Answer[T]) CountIn(hold func() Hold) { r.hold = hold }
