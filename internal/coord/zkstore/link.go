package zkstore

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
)

// link keeps a ZooKeeper session alive over changing connections, and sends requests over it in order.
//
// If the connection is lost, link opens another one, if necessary to another server. Pending reads are sent again.
// Pending writes end with an unknown outcome. Requests that were not sent wait. An expired session is never replaced
// silently: before the next one begins, Done of the old one is closed, and requests to create its ephemeral nodes fail.
//
// Goroutines: runLoop connects and then writes. Each connection has a reader and a watchdog, and each session has a
// fence.
//
// Locks: no other lock is taken while mu is held. The callbacks finish, onEvent and onConnect are called without it.
type link struct {
	o     Options
	hosts []string
	// firstAddress is a random number. It selects the first of several addresses of a host.
	firstAddress int
	// onConnect is called for each new connection before anything is sent. It returns the requests to send first.
	onConnect func() []*request
	onEvent   func(event)

	ctx     context.Context // ends with the link
	stop    context.CancelFunc
	running sync.WaitGroup
	window  *semaphore.Weighted
	wake    wait.Signal // has an entry while there may be something to send

	mu struct {
		sync.Mutex
		// renew starts a new session after one has ended. Without it the link ends with its session.
		renew     bool
		session   *zkSession    // nil if there is none
		up        chan struct{} // closed while connected; replaced when the connection is lost
		connected bool
		lastErr   error      // of the last attempt to connect; errAuth makes Open fail
		conn      *conn      // nil while not connected
		queue     []*request // not sent yet
		flight    []*request // sent but not answered, in order
		zxid      int64      // id of the newest change that the server has reported
		xid       int32      // of the last request
		ending    bool       // the request that ends the session was sent
	}
}

// zkSession is a session of the server.
type zkSession struct {
	id       int64
	password []byte
	done     chan struct{} // closed when the session has ended; the local clock may end it earlier than the server
	resumed  wait.Signal   // set after each attempt to resume the session, which may have changed its timeout

	// timeout is negotiated for each connection. runLoop writes it with link.mu, and only between connections.
	timeout time.Duration

	// Guarded by link.mu.
	lastContact time.Time // when the newest answered request was sent
	over        bool
}

func newZKSession(id int64, password []byte, timeout time.Duration) *zkSession {
	return &zkSession{id: id, password: password, timeout: timeout, done: make(chan struct{}), resumed: wait.NewSignal()}
}

// leftLocked returns the time until the local clock ends the session. The server counts from the time at which it
// received a request, which is later than the time of sending. A twentieth of the timeout remains for a stopped process
// to notice the end.
func (s *zkSession) leftLocked() time.Duration {
	return time.Until(s.lastContact.Add(s.timeout - s.timeout/20))
}

// conn is a connection. It always belongs to the same session.
type conn struct {
	net.Conn
	session *zkSession
	in      *bufio.Reader

	// Guarded by link.mu.
	lastHeard time.Time
	pingSent  time.Time // zero if no ping is pending
	pingDue   bool
}

func newLink(ctx context.Context, o Options, hosts []string, renew bool) *link {
	l := &link{o: o, hosts: slices.Clone(hosts), firstAddress: rand.IntN(1 << 16), wake: wait.NewSignal(), window: semaphore.NewWeighted(int64(o.MaxInFlight))}
	rand.Shuffle(len(l.hosts), func(i, j int) { l.hosts[i], l.hosts[j] = l.hosts[j], l.hosts[i] })
	l.ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	l.onConnect, l.onEvent = func() []*request { return nil }, func(event) {}
	l.mu.up, l.mu.renew = make(chan struct{}), renew
	return l
}

func (l *link) start() { l.running.Go(l.runLoop) }

// close ends the link without ending its session. Waiting requests fail.
func (l *link) close() {
	l.stop()
	l.running.Wait()
}

// awaitUp waits for a connection and returns its session.
func (l *link) awaitUp(ctx context.Context, within time.Duration) (*zkSession, error) {
	limit := time.NewTimer(within)
	defer limit.Stop()
	for {
		l.mu.Lock()
		up, session, err := l.mu.up, l.mu.session, l.mu.lastErr
		usable := l.mu.connected && !session.over
		l.mu.Unlock()
		if usable {
			return session, nil
		}
		if errors.Is(err, errAuth) {
			return nil, err
		}
		select {
		case <-up:
		case <-limit.C:
			l.mu.Lock()
			err = l.mu.lastErr
			l.mu.Unlock()
			return nil, fmt.Errorf("%w: no connection to %v within %v: %w", coord.ErrUnavailable, l.hosts, within, cmp.Or(err, errors.New("no answer")))
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-l.ctx.Done():
			return nil, coord.ErrClosed
		}
	}
}

// enqueue appends a request to the queue.
func (l *link) enqueue(r *request) {
	l.mu.Lock()
	dead := l.ctx.Err() != nil
	if !dead {
		l.mu.queue = append(l.mu.queue, r)
	}
	l.mu.Unlock()
	if dead {
		l.finish(r, reply{err: coord.ErrClosed})
		return
	}
	l.wake.Set()
}

// finish completes a request and frees its place in the window.
func (l *link) finish(r *request, p reply) {
	if r.weight > 0 {
		l.window.Release(r.weight)
		r.weight = 0
	}
	if r.finish != nil {
		r.finish(p)
	}
}

func (l *link) finishAll(rs []*request, err error) {
	for _, r := range rs {
		l.finish(r, reply{err: err})
	}
}

// zxid returns the id of the newest change that the server has reported.
func (l *link) zxid() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.zxid
}

// Pauses after all servers were tried.
const (
	reconnectPause    = 50 * time.Millisecond
	reconnectPauseMax = time.Second
)

func (l *link) runLoop() {
	defer l.shutDown()
	pause, behind := reconnectPause, 0
	var round []server
	for next := 0; l.ctx.Err() == nil; next++ {
		if next == len(round) {
			round, next = l.servers(), 0
		}
		c, err := l.connect(round[next], len(round))
		if err == nil {
			pause, behind = reconnectPause, 0
			err = l.serve(c)
			l.lost(c, err)
			if l.isOver() {
				return
			}
			continue
		}
		if l.isOver() {
			return
		}
		if errors.Is(err, coord.ErrSessionExpired) {
			continue // the server works, so open the next session immediately
		}
		l.note(err)
		if !errors.Is(err, errBehind) {
			behind = 0
		} else if behind++; behind > len(round) {
			l.forget()
			behind = 0
		}
		if next+1 < len(round) {
			continue
		}
		wait.Sleep(l.ctx, min(pause, l.pauseLimit()))
		pause = min(2*pause, reconnectPauseMax)
	}
}

// pauseLimit returns the longest pause before the next attempt to connect. It shrinks towards the end of the session,
// so that the session does not end during a pause while a server is available again.
func (l *link) pauseLimit() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.session
	if s == nil || s.leftLocked() <= 0 {
		return reconnectPauseMax
	}
	return max(s.leftLocked()/2, reconnectPause)
}

// isOver reports whether the link has lost its session and does not renew it.
func (l *link) isOver() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.mu.renew && l.mu.session != nil && l.mu.session.over
}

// shutDown ends all waiting requests.
func (l *link) shutDown() {
	l.stop()
	l.mu.Lock()
	waiting := append(l.mu.flight, l.mu.queue...)
	l.mu.flight, l.mu.queue = nil, nil
	s := l.mu.session
	l.mu.Unlock()
	if s != nil {
		l.endSession(s)
	}
	l.finishAll(waiting, coord.ErrClosed)
}

// note remembers a failure to connect, and ends requests that have waited too long for a connection.
func (l *link) note(err error) {
	var late []*request
	l.mu.Lock()
	first := l.mu.lastErr == nil
	l.mu.lastErr = err
	l.mu.queue = slices.DeleteFunc(l.mu.queue, func(r *request) bool {
		if !r.since.IsZero() && time.Since(r.since) > l.o.ConnectionTimeout {
			late = append(late, r)
			return true
		}
		return false
	})
	if errors.Is(err, errAuth) {
		l.o.Stats.AuthFailures.Add(1)
		close(l.mu.up) // Open must not wait for a permanent error
		l.mu.up = make(chan struct{})
	}
	l.mu.Unlock()
	wait.Explain(l.ctx, err.Error())
	if first && l.ctx.Err() == nil {
		l.o.Log.Warn("cannot connect to zookeeper, retrying", "err", err) // once for each outage
	}
	l.finishAll(late, fmt.Errorf("%w: %w", coord.ErrUnavailable, err))
}

// serve sends requests until the connection fails.
func (l *link) serve(c *conn) error {
	var wg sync.WaitGroup
	broken := make(chan struct{})
	var once sync.Once
	var cause error
	fail := func(err error) {
		once.Do(func() {
			cause = err
			close(broken)
			_ = c.Close() // ends the reader and a blocked writer
		})
	}
	wg.Go(func() { fail(l.read(c)) })
	wg.Go(func() { fail(l.watch(c, broken)) })
	fail(l.write(c, broken))
	wg.Wait()
	return cause
}

// write sends queued requests, as many as possible at once.
func (l *link) write(c *conn, broken <-chan struct{}) error {
	w := bufio.NewWriterSize(c, 64<<10)
	for {
		ping, batch := l.take(c)
		if ping {
			frame := newFrame(opPing, 0)
			seal(frame, xidPing)
			if _, err := w.Write(frame); err != nil {
				return err
			}
		}
		for _, r := range batch {
			if _, err := w.Write(r.frame); err != nil {
				return err
			}
		}
		if ping || len(batch) > 0 {
			continue
		}
		if err := w.Flush(); err != nil {
			return err
		}
		select {
		case <-l.wake:
		case <-broken:
			return nil
		case <-l.ctx.Done():
			return l.ctx.Err()
		}
	}
}

// firstXid is above the numbers that the login uses.
const firstXid = 16

// takeMax is the maximum number of requests that the writer takes at once.
const takeMax = 128

// take moves requests from the queue to flight.
func (l *link) take(c *conn) (ping bool, batch []*request) {
	var refused []*request
	now := time.Now()
	l.mu.Lock()
	if c.pingDue && !l.mu.ending {
		c.pingDue, c.pingSent, ping = false, now, true
	}
	for len(l.mu.queue) > 0 && len(batch) < takeMax && !l.mu.ending && !c.session.over {
		r := l.mu.queue[0]
		l.mu.queue[0] = nil
		l.mu.queue = l.mu.queue[1:]
		if r.session != nil && r.session != c.session {
			refused = append(refused, r)
			continue
		}
		if l.mu.xid++; l.mu.xid < firstXid {
			l.mu.xid = firstXid
		}
		r.sent, r.xid = now, l.mu.xid
		seal(r.frame, r.xid)
		l.mu.flight = append(l.mu.flight, r)
		batch = append(batch, r)
		l.mu.ending = r.last
	}
	l.mu.Unlock()
	l.finishAll(refused, coord.ErrSessionExpired)
	return ping, batch
}

// read handles answers and events until the connection fails.
func (l *link) read(c *conn) error {
	for {
		frame, tooLarge, err := readAnswer(c.in, l.o.ReplyBytesMax)
		if err != nil {
			return err
		}
		d := decoder{b: frame}
		xid, zxid, code := d.int(), d.long(), d.int()
		if d.err != nil {
			return d.err
		}
		r, err := l.heard(c, xid, zxid)
		switch {
		case err != nil:
			return err
		case xid == xidEvent:
			e, err := decodeEvent(&d)
			if err != nil {
				return err
			}
			l.onEvent(e)
		case r != nil:
			if l.o.Stats.Latency != nil {
				l.o.Stats.Latency(time.Since(r.sent))
			}
			if tooLarge != nil && r.write {
				tooLarge = fmt.Errorf("%w: %w", coord.ErrUnknownOutcome, tooLarge)
			}
			l.finish(r, reply{code: code, zxid: zxid, body: d, err: tooLarge})
			if r.last {
				l.endSession(c.session)
				return errors.New("session closed")
			}
		}
	}
}

// heard records a sign of life. It returns the request that was answered, or nil for pings and events.
func (l *link) heard(c *conn, xid int32, zxid int64) (*request, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.lastHeard = time.Now()
	if zxid > l.mu.zxid {
		l.mu.zxid = zxid
	}
	switch {
	case xid == xidPing:
		if !c.pingSent.IsZero() {
			l.contactLocked(c.session, c.pingSent)
			c.pingSent = time.Time{}
		}
		return nil, nil
	case xid < 0:
		return nil, nil
	case len(l.mu.flight) == 0 || l.mu.flight[0].xid != xid:
		return nil, fmt.Errorf("the server answered request %d out of order", xid)
	}
	r := l.mu.flight[0]
	l.mu.flight[0] = nil
	l.mu.flight = l.mu.flight[1:]
	l.contactLocked(c.session, r.sent)
	return r, nil
}

func (l *link) contactLocked(s *zkSession, sent time.Time) {
	if sent.After(s.lastContact) {
		s.lastContact = sent
	}
}

// watch sends pings. It closes a connection on which nothing was received for two thirds of the session's timeout, so
// that there is time to try another server (ZooKeeper: ClientCnxn's readTimeout).
func (l *link) watch(c *conn, broken <-chan struct{}) error {
	tick := time.NewTicker(max(c.session.timeout/6, time.Millisecond))
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-tick.C:
		case <-broken:
			return nil
		case <-l.ctx.Done():
			return l.ctx.Err()
		}
		l.mu.Lock()
		silent := time.Since(c.lastHeard)
		c.pingDue = c.pingDue || n%2 == 1 && c.pingSent.IsZero()
		due, over := c.pingDue, c.session.over
		l.mu.Unlock()
		if over {
			return coord.ErrSessionExpired
		}
		if silent >= c.session.timeout*2/3 {
			return fmt.Errorf("the server was silent for %v", silent.Round(time.Millisecond))
		}
		if due {
			l.wake.Set()
		}
	}
}

// lost handles the pending requests of a connection that has failed.
func (l *link) lost(c *conn, cause error) {
	var unknown, dropped []*request
	l.mu.Lock()
	l.mu.connected, l.mu.conn, l.mu.ending = false, nil, false
	l.mu.up = make(chan struct{})
	var again []*request
	for _, r := range l.mu.flight {
		switch {
		case r.internal:
			dropped = append(dropped, r)
		case r.write:
			unknown = append(unknown, r)
		default:
			again = append(again, r)
		}
	}
	l.mu.flight = nil
	l.mu.queue = append(again, slices.DeleteFunc(l.mu.queue, func(r *request) bool {
		if r.internal {
			dropped = append(dropped, r)
		}
		return r.internal
	})...)
	over := c.session.over
	l.mu.Unlock()
	if l.ctx.Err() == nil {
		l.o.Stats.Disconnects.Add(1)
	}
	if l.ctx.Err() == nil && !over {
		l.o.Log.Warn("connection to zookeeper lost", "remote", c.RemoteAddr().String(), "err", cause)
	}
	l.finishAll(unknown, fmt.Errorf("%w: %w", coord.ErrUnknownOutcome, cause))
	l.finishAll(dropped, fmt.Errorf("%w: %w", coord.ErrUnavailable, cause))
}

// fence ends a session if its timeout has passed without contact.
func (l *link) fence(s *zkSession) {
	for {
		l.mu.Lock()
		left := s.leftLocked()
		l.mu.Unlock()
		if left <= 0 {
			l.o.Stats.Expires.Add(1)
			l.o.Log.Warn("session ended: zookeeper did not answer in time", "session", fmt.Sprintf("%#x", s.id))
			l.endSession(s)
			return
		}
		select {
		case <-time.After(left):
		case <-s.resumed:
		case <-s.done:
			return
		case <-l.ctx.Done():
			return
		}
	}
}

// endSession marks a session as ended, and ends the requests that wait to run in it.
func (l *link) endSession(s *zkSession) {
	l.mu.Lock()
	if s.over {
		l.mu.Unlock()
		return
	}
	s.over = true
	close(s.done)
	var refused []*request
	l.mu.queue = slices.DeleteFunc(l.mu.queue, func(r *request) bool {
		if r.session == s {
			refused = append(refused, r)
		}
		return r.session == s
	})
	c := l.mu.conn
	l.mu.Unlock()
	if c != nil && c.session == s {
		_ = c.Close()
	}
	l.finishAll(refused, coord.ErrSessionExpired)
}

// readFrame reads one message.
func readFrame(r io.Reader, bytesMax int) ([]byte, error) {
	n, err := readSize(r)
	if err != nil {
		return nil, err
	}
	if n > bytesMax {
		return nil, &replyTooLargeError{n, bytesMax}
	}
	frame := make([]byte, n)
	_, err = io.ReadFull(r, frame)
	return frame, err
}

// answerHeaderSize is the size of the header of every answer: xid, zxid, code.
const answerHeaderSize = 16

// readAnswer reads an answer or event. If it is larger than the limit, readAnswer only returns its header, which
// identifies the request, and sets tooLarge. Then only that request fails. If the connection failed instead, the
// request would be sent again on the next one, forever.
func readAnswer(r *bufio.Reader, bytesMax int) (frame []byte, tooLarge, err error) {
	n, err := readSize(r)
	if err != nil {
		return nil, nil, err
	}
	kept := n
	if n > bytesMax {
		kept, tooLarge = answerHeaderSize, &replyTooLargeError{n, bytesMax}
	}
	frame = make([]byte, kept)
	if _, err = io.ReadFull(r, frame); err == nil {
		_, err = r.Discard(n - kept)
	}
	return frame, tooLarge, err
}

func readSize(r io.Reader) (int, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return 0, err
	}
	n := int32(binary.BigEndian.Uint32(size[:]))
	if n < 0 {
		return 0, fmt.Errorf("the server sent a message of %d bytes", n)
	}
	return int(n), nil
}
