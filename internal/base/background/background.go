// Package background keeps track of background tasks that fail. No client waits for such a task, so nobody would get
// its error.
package background

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/wait"
)

// Grace is the time for which a task may fail and retry before it is reported.
const Grace = 30 * time.Second

// Task is a kind of background work, for the whole broker or for one object.
type Task struct {
	Name   string // such as "compaction"
	Effect string // a sentence about what happens while the task fails
	Object string // a partition, a directory or a listener; "" for the broker
	Topic  string // the topic that Object names, if any
}

// Of returns the task for one object, which belongs to a topic or to "".
func (t Task) Of(object, topic string) Task {
	t.Object, t.Topic = object, topic
	return t
}

// Failure is a task whose last attempt has failed.
type Failure struct {
	Task
	Err    error
	Since  time.Time // of the first failure in a row
	GaveUp bool      // no further attempt is planned

	last  time.Time
	ended func() bool
}

// Failures has the failing tasks of a broker. It is safe for concurrent use. A nil *Failures records nothing.
type Failures struct {
	any atomic.Bool // spares tasks that succeed the lock

	mu     sync.Mutex
	failed map[Task]*Failure // the values do not change
}

// Any reports whether the last attempt of any task has failed. It takes no lock.
func (f *Failures) Any() bool { return f != nil && f.any.Load() }

// Note records the result of an attempt that is repeated if it fails.
func (f *Failures) Note(t Task, err error) { f.NoteUntil(t, err, nil) }

// NoteUntil is like Note for a task that can end without a success, for example with its partition. ended reports
// whether it has, and is called without a lock.
func (f *Failures) NoteUntil(t Task, err error, ended func() bool) {
	f.put(Failure{Task: t, Err: err, ended: ended})
}

// NoteFinal is like NoteUntil for an attempt that is not repeated. ended may be nil.
func (f *Failures) NoteFinal(t Task, err error, ended func() bool) {
	f.put(Failure{Task: t, Err: err, GaveUp: true, ended: ended})
}

func (f *Failures) put(result Failure) {
	if f == nil || result.Err == nil && !f.Any() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if result.Err == nil {
		f.removeLocked(result.Task)
		return
	}
	result.Since, result.last = time.Now(), time.Now()
	if before := f.failed[result.Task]; before != nil {
		result.Since = before.Since
	}
	if f.failed == nil {
		f.failed = map[Task]*Failure{}
	}
	f.failed[result.Task] = new(result)
	f.any.Store(true)
}

func (f *Failures) removeLocked(t Task) {
	delete(f.failed, t)
	f.any.Store(len(f.failed) > 0)
}

// Lasting returns the tasks that have given up, or have failed again after Grace, by name and object. It forgets those
// that have ended.
func (f *Failures) Lasting() []Failure {
	if !f.Any() {
		return nil
	}
	f.mu.Lock()
	all := slices.Collect(maps.Values(f.failed))
	f.mu.Unlock()
	var lasting []Failure
	for _, x := range all {
		switch {
		case x.ended != nil && x.ended():
			f.forget(x)
		case x.GaveUp || x.last.Sub(x.Since) >= Grace:
			lasting = append(lasting, *x)
		}
	}
	slices.SortFunc(lasting, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Object, b.Object))
	})
	return lasting
}

// Run forgets tasks that have ended, also if nobody asks for the failures, until ctx ends.
func (f *Failures) Run(ctx context.Context) error {
	wait.Every(ctx, Grace/3, func(time.Time) { f.Lasting() })
	return nil
}

func (f *Failures) forget(x *Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed[x.Task] == x {
		f.removeLocked(x.Task)
	}
}
