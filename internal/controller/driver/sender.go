package driver

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// resendPause is the pause before a request is repeated after a failure of the connection (Kafka:
// RequestSendThread.backoff).
const resendPause = 100 * time.Millisecond

// Conn is a connection to a broker's inter-broker listener; *wire.ClientConn implements it. One goroutine at a time
// calls Request. After an error the connection is not used again.
type Conn interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	// Done is closed when the connection is broken.
	Done() <-chan struct{}
	Close() error
}

// queued is a request with the time at which it was queued.
type queued struct {
	outgoing
	since time.Time
}

// sender delivers the controller's requests to one broker, in order, on one connection, and one at a time. It repeats a
// request until it is answered or the sender is stopped (Kafka: RequestSendThread). So a request may arrive more than
// once, and brokers handle repeated ones.
//
// The owner goroutine starts and stops senders. They run under the driver's wait group.
type sender struct {
	broker  cluster.Broker
	dial    func(ctx context.Context, addr string) (Conn, error)
	builder requestBuilder
	log     *slog.Logger
	// deliver puts the event of an answer into the event queue and waits while it is full. It returns false if ctx has
	// ended.
	deliver func(ctx context.Context, ev controller.Event) bool

	socketTimeout  time.Duration // for a connect
	requestTimeout time.Duration // for an answer
	queueMax       int
	entriesMax     int
	// unboundedUntil is the end of the time without queue limits. A broker that was too far behind gets the whole state
	// then, however large it is.
	unboundedUntil time.Time

	cancel  context.CancelFunc
	stopped chan struct{}   // closed when run has returned
	after   <-chan struct{} // closed when the broker's former sender has ended; nil if there was none

	wake wait.Signal // capacity 1
	mu   struct {
		sync.Mutex
		queue    []queued
		entries  int   // partitions named by the requests in queue
		pushed   int64 // requests that were queued so far
		answered int64 // number of queued requests that the broker has answered
		marks    []mark
		over     bool // run is ending, so there will be no more answers
		givenUp  bool // later requests are dropped, because the controller will send the whole state
	}
	waits     timings // time in queue
	resends   atomic.Int64
	connected atomic.Bool
	failure   atomic.Pointer[string] // why the first request is unanswered; nil if the last one was answered
	silence   atomic.Pointer[string] // why the broker counts as unreachable; nil if it does not (see link.watch)
}

// mark is a callback for the time when the first upTo requests are answered.
type mark struct {
	upTo int64
	done func()
}

// afterAnswers calls done once all requests pushed so far are answered, or the sender ends. That may be before it
// returns.
func (s *sender) afterAnswers(done func()) {
	s.mu.Lock()
	waits := !s.mu.over && s.mu.answered < s.mu.pushed
	if waits {
		s.mu.marks = append(s.mu.marks, mark{s.mu.pushed, done})
	}
	s.mu.Unlock()
	if !waits {
		done()
	}
}

// noteAnswer counts an answer and calls the marks that waited for it.
func (s *sender) noteAnswer() {
	s.mu.Lock()
	s.mu.answered++
	n := 0
	for n < len(s.mu.marks) && s.mu.marks[n].upTo <= s.mu.answered {
		n++
	}
	reached := s.mu.marks[:n]
	s.mu.marks = s.mu.marks[n:]
	s.mu.Unlock()
	for _, m := range reached {
		m.done()
	}
}

// endMarks calls all marks, because there will be no more answers.
func (s *sender) endMarks() {
	s.mu.Lock()
	left := s.mu.marks
	s.mu.marks, s.mu.over = nil, true
	s.mu.Unlock()
	for _, m := range left {
		m.done()
	}
}

// push appends a request. If it does not fit, push returns false and does not change the queue.
func (s *sender) push(r outgoing) bool {
	s.mu.Lock()
	if s.mu.givenUp {
		s.mu.Unlock()
		return true
	}
	n := r.entries()
	// An empty queue takes any request, so that the limit does not exclude large clusters.
	fits := len(s.mu.queue) == 0 || len(s.mu.queue) < s.queueMax && s.mu.entries+n <= s.entriesMax || time.Now().Before(s.unboundedUntil)
	if fits {
		s.mu.queue = append(s.mu.queue, queued{r, time.Now()})
		s.mu.entries += n
		s.mu.pushed++
	}
	s.mu.Unlock()
	if fits {
		s.wake.Set()
	}
	return fits
}

// giveUp drops the waiting requests and all later ones.
func (s *sender) giveUp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.queue, s.mu.entries, s.mu.givenUp = nil, 0, true
}

func (s *sender) pop() (queued, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.queue) == 0 {
		return queued{}, false
	}
	q := s.mu.queue[0]
	s.mu.queue[0] = queued{}
	s.mu.queue = s.mu.queue[1:]
	s.mu.entries -= q.entries()
	return q, true
}

func (s *sender) queueSize() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.queue)
}

// run delivers requests until ctx ends.
func (s *sender) run(ctx context.Context) {
	defer close(s.stopped)
	defer s.endMarks()
	if s.after != nil {
		// The last request of the former sender must not arrive after a request of this one.
		<-s.after
	}
	link := &link{sender: s}
	defer link.close()
	for {
		q, ok := s.pop()
		if !ok {
			select {
			case <-s.wake:
				continue
			case <-ctx.Done():
				return
			}
		}
		s.waits.observe(time.Since(q.since))
		resp, ok := link.send(ctx, q.build(s.builder), q.name())
		if !ok {
			return
		}
		s.noteAnswer()
		if ev := q.reply(resp); ev != nil && !s.deliver(ctx, ev) {
			return
		}
	}
}

// link is the sender's connection. The sender's goroutine owns it.
type link struct {
	*sender
	conn   Conn
	broken bool // a failure was logged, and no request was answered since
	silent bool // the core knows that the broker is unreachable; it gets to know of answers by their events
}

// send sends the request until it is answered. It returns false if ctx ended first.
func (l *link) send(ctx context.Context, req kmsg.Request, name string) (kmsg.Response, bool) {
	began := time.Now()
	for {
		resp, err := l.try(ctx, req)
		if err == nil {
			l.silent = false
			l.silence.Store(nil)
			if l.broken {
				l.broken = false
				l.failure.Store(nil)
				l.log.Info("broker answers again", "broker", l.broker.ID)
			}
			return resp, true
		}
		if ctx.Err() != nil {
			return nil, false
		}
		l.resends.Add(1)
		text := err.Error()
		l.failure.Store(&text)
		if !l.broken {
			// Log it once per outage, not once per attempt.
			l.broken = true
			l.log.Warn("request to broker failed, repeating it until the broker answers", "broker", l.broker.ID, "api", name, "err", err)
		}
		l.close()
		if !l.silent && time.Since(began) >= silentAfter {
			if err := l.ask(ctx); err != nil && ctx.Err() == nil {
				l.unreachable(ctx, err)
			}
		}
		if !wait.Sleep(ctx, resendPause) {
			return nil, false
		}
	}
}

func (l *link) try(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	defer l.watch(ctx, giveUp)()
	if err := l.connect(ctx); err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, l.requestTimeout)
	defer cancel()
	resp, err := l.conn.Request(limited, req)
	if err != nil && context.Cause(ctx) == errStuck { //nolint:errorlint // it is never wrapped
		err = errStuck
	}
	return resp, err
}

func (l *link) connect(ctx context.Context) error {
	if l.conn != nil {
		select {
		case <-l.conn.Done(): // the broker closed an idle connection, which needs no pause or warning
			l.close()
		default:
			return nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, l.socketTimeout)
	defer cancel()
	conn, err := l.dialBroker(ctx)
	if err != nil {
		return err
	}
	l.conn = conn
	l.connected.Store(true)
	if !l.broken {
		e, _ := l.broker.Endpoint(l.builder.listener)
		l.log.Info("controller connected to broker", "broker", l.broker.ID, "remote", e.Addr())
	}
	return nil
}

func (s *sender) dialBroker(ctx context.Context) (Conn, error) {
	e, ok := s.broker.Endpoint(s.builder.listener)
	if !ok {
		return nil, fmt.Errorf("broker %d has no endpoint on listener %s", s.broker.ID, s.builder.listener)
	}
	return s.dial(ctx, e.Addr())
}

func (l *link) close() {
	if l.conn != nil {
		_ = l.conn.Close() // it is not used again in any case
		l.conn = nil
		l.connected.Store(false)
	}
}
