package topics

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/protocol/cluster"
)

// LeaderWait is a topic whose partitions must have leaders before a request is answered.
type LeaderWait struct {
	topic      string
	id         cluster.TopicID // zero: any topic of the name
	partitions int
	err        *cluster.APIError // set to REQUEST_TIMED_OUT if leaders are missing at the deadline
}

// Created returns a wait for each new topic without an error.
func Created(items []*Creation) []LeaderWait {
	var out []LeaderWait
	for _, c := range items {
		if !c.Err.Failed() {
			out = append(out, LeaderWait{c.Name, c.ID, len(c.Replicas), &c.Err})
		}
	}
	return out
}

// Added returns a wait for each topic that got partitions without an error. It covers old and new partitions.
func Added(items []*Addition) []LeaderWait {
	var out []LeaderWait
	for _, p := range items {
		if !p.Err.Failed() {
			out = append(out, LeaderWait{p.Topic, p.id, p.total, &p.Err})
		}
	}
	return out
}

// AnswerWaitMax limits the wait for the answers of the other brokers. A frozen broker does not answer before its
// session ends.
const AnswerWaitMax = 500 * time.Millisecond

// AwaitLeaders calls done once every partition of the topics has a leader in this broker's cache, or at the deadline.
// The controller finishes the work in either case (Kafka: DelayedCreatePartitions).
//
// On the controller's broker it also waits until the other brokers know the topics. Otherwise a client that continues
// at once could meet a new leader that does not know the topic yet. Kafka does not wait for that.
func (m *Manager) AwaitLeaders(waits []LeaderWait, timeout time.Duration, done func()) {
	names := make([]string, len(waits))
	for i, w := range waits {
		names[i] = w.topic
	}
	allHave := func(im *metadata.Image) bool {
		for _, w := range waits {
			if !HasLeaders(im, w.topic, w.id, w.partitions) {
				return false
			}
		}
		return true
	}
	open := &openWait{answer: done}
	if !m.waiting.add(open) {
		done()
		return
	}
	deadline := time.Now().Add(timeout)
	finish := func() {
		if m.waiting.take(open) {
			done()
		}
	}
	m.Cache.Await(names, deadline, allHave, func(ok bool) {
		if ok {
			m.awaitAnswers(deadline, finish)
			return
		}
		if !m.waiting.take(open) {
			return
		}
		im := m.Cache.Image()
		for _, w := range waits {
			if !HasLeaders(im, w.topic, w.id, w.partitions) {
				*w.err = cluster.APIError{Code: cluster.RequestTimedOut}
			}
		}
		done()
	})
}

// awaitAnswers calls finish when all brokers have answered the controller's requests, but at the latest after
// AnswerWaitMax or at the deadline. It may call finish more than once.
func (m *Manager) awaitAnswers(deadline time.Time, finish func()) {
	var answered atomic.Bool
	m.Controller.AfterAnswers(func() {
		answered.Store(true)
		finish()
	})
	if answered.Load() {
		return
	}
	if latest := time.Now().Add(AnswerWaitMax); latest.Before(deadline) {
		deadline = latest
	}
	m.Cache.Await(nil, deadline, func(*metadata.Image) bool { return answered.Load() }, func(bool) { finish() })
}

// HasLeaders reports whether each partition of the topic has a leader. A zero id matches every topic of the name. So
// does a cache without ids, which an old controller fills.
func HasLeaders(im *metadata.Image, name string, id cluster.TopicID, partitions int) bool {
	t, ok := im.Topic(name)
	if !ok || len(t.Partitions) < partitions || !id.IsZero() && !t.ID.IsZero() && t.ID != id {
		return false
	}
	for _, p := range t.Partitions {
		if p.Leader == cluster.NoBroker {
			return false
		}
	}
	return true
}

// EndWaits blocks until ctx ends. Then it answers the requests that wait for leaders with success, because the topics
// are written and the next controller elects leaders. A stopping broker would not learn of the leaders. A client
// without an answer would repeat its request and get TOPIC_ALREADY_EXISTS.
func (m *Manager) EndWaits(ctx context.Context) error {
	<-ctx.Done()
	m.waiting.end()
	return nil
}

// openWaits are the requests that wait for leaders. Its lock is not held while a request is answered.
type openWaits struct {
	mu    sync.Mutex
	waits map[*openWait]struct{}
	over  bool
}

// openWait is one request. The caller of take answers it.
type openWait struct{ answer func() }

// add adds a wait. It returns false after end.
func (o *openWaits) add(w *openWait) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.over {
		return false
	}
	if o.waits == nil {
		o.waits = map[*openWait]struct{}{}
	}
	o.waits[w] = struct{}{}
	return true
}

// take removes a wait and reports whether it was still open. If so, the caller must answer it.
func (o *openWaits) take(w *openWait) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, open := o.waits[w]
	delete(o.waits, w)
	return open
}

// end answers all open waits and refuses later ones.
func (o *openWaits) end() {
	o.mu.Lock()
	waits := o.waits
	o.waits, o.over = nil, true
	o.mu.Unlock()
	for w := range waits {
		w.answer()
	}
}
