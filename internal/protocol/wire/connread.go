package wire

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
)

const (
	// trustedStart is the memory that the first frames of a connection get before their bytes have arrived.
	trustedStart = 64 << 10
	// trustedMax limits the memory that a connection gets in advance after it has sent larger frames.
	trustedMax = 1 << maxClassBits
)

var (
	errIdle     = errors.New("idle for too long")
	errStopping = errors.New("server is stopping")
)

// connReader is the state of the reader goroutine.
type connReader struct {
	c       *Conn
	buf     *bufio.Reader // reads from the connReader itself
	length  [4]byte       // of the present frame; a local variable would be allocated
	trusted int           // bytes that a frame may allocate before it arrives
	current *Request      // the request in the handler, for logging a panic
	hasTurn bool          // see turns
	early   int           // requests before the authentication
	sasl    saslState

	endLongWork func() // see Work.LongTurn; nil without such work
}

// read handles frames until the connection ends or must end. Requests in flight still get their responses afterwards,
// unless the client has closed the connection.
func (c *Conn) read() {
	defer func() {
		if p := recover(); p != nil {
			c.logPanic(p, c.in.current)
			c.close()
		}
	}()
	c.in.arm(time.Now())
	for greeted := false; ; greeted = true {
		var err error
		if !greeted {
			err = c.handshakeTLS()
			c.greeted.Store(err == nil)
		}
		var frame *buffer
		if err == nil {
			frame, err = c.in.next()
		}
		switch {
		case err != nil:
		case c.in.sasl.raw:
			err = c.takeRaw(frame)
		default:
			err = c.dispatch(frame)
		}
		var bad *violation
		switch {
		case err == nil:
			continue
		case errors.Is(err, errStopping):
		case errors.As(err, &bad):
			c.noteRefusal(bad)
			c.observeRefusal(bad)
			c.logClose(bad.reason, bad.err, bad.key, bad.version, bad.clientID)
		default: // the client has closed the connection, or was idle for too long
			c.close()
		}
		return
	}
}

// violation is an error of the client. The connection is closed, and the reason logged.
type violation struct {
	reason       string
	err          error
	key, version int16 // key is -1 if unknown
	clientID     string
}

func (v *violation) Error() string { return v.reason }

// next waits until the connection may be read and returns the next frame.
func (in *connReader) next() (*buffer, error) {
	c := in.c
	if c.isEnding() {
		return nil, errStopping
	}
	if err := in.awaitRoom(); err != nil {
		return nil, err
	}
	if err := in.awaitUnmuted(); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(in.buf, in.length[:]); err != nil {
		return nil, err
	}
	n := int(int32(binary.BigEndian.Uint32(in.length[:])))
	limit, least := c.srv.limits.Load().RequestMaxBytes, headerFixedBytes
	if !c.authenticated() {
		limit = min(limit, unauthenticatedMaxBytes)
	}
	if in.sasl.raw {
		least = 0
	}
	if n < least || n > limit {
		return nil, &violation{reason: "illegal frame length", err: frameLengthError(in.length, n, limit), key: -1}
	}
	if in.buf.Buffered() < n {
		c.expectFrame(n)
		defer c.receiving.Store(0)
	}
	frame, err := in.readFrame(n)
	if err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, io.ErrUnexpectedEOF
		}
		return nil, err
	}
	c.srv.stats.BytesIn.Add(int64(n) + 4)
	in.trusted = max(in.trusted, min(n, trustedMax))
	// A throttle may have started while this frame was arriving.
	if err := in.awaitUnmuted(); err != nil {
		frame.release()
		return nil, err
	}
	return frame, nil
}

// readFrame reads a frame of n bytes. If it is a Produce request that can never fit, its records are dropped.
func (in *connReader) readFrame(n int) (*buffer, error) {
	c := in.c
	if n <= trustedStart || c.memory().CanHold(FrameMemory(n)) {
		return readFrame(in.buf, n, in.trusted, c.allocate)
	}
	refusal := &violation{reason: "no memory for a request", err: fmt.Errorf("%d bytes: %w", n, budget.ErrTooMuch), key: -1}
	if key, err := in.buf.Peek(2); err != nil || in.sasl.raw || binary.BigEndian.Uint16(key) != keyProduce {
		return nil, cmp.Or[error](err, refusal)
	}
	kept, err := skimProduce(in.buf, n)
	if err != nil {
		return nil, refusal
	}
	if more, ok := c.srv.logs.Allow(logSubject{c.Client(), c.listener.Name, refusal.reason}, time.Now()); ok {
		c.srv.log.Warn("refused records with MESSAGE_TOO_LARGE", append([]any{"remote", c.host, "err", refusal.err}, more...)...)
	}
	frame := getBuffer(len(kept))
	frame.b, frame.dropped = append(frame.b, kept...), n-len(kept)
	return frame, nil
}

// frameLengthError describes an invalid length, and names the protocol that the client probably uses instead of
// Kafka's.
func frameLengthError(length [4]byte, n, limit int) error {
	switch s := string(length[:]); {
	case s == "GET " || s == "POST" || s == "HEAD" || s == "PUT " || s == "OPTI" || s == "PRI ":
		return errors.New("this looks like HTTP")
	case length[0] == 0x16 && length[1] == 3:
		return ErrUnexpectedTLS
	}
	return fmt.Errorf("length %d is not between %d and %d", n, headerFixedBytes, limit)
}

// awaitRoom waits until few enough requests are without a response.
func (in *connReader) awaitRoom() error {
	c := in.c
	for !c.hasRoom(c.srv.limits.Load()) {
		select {
		case <-c.room:
		case <-c.ctx.Done():
			return net.ErrClosed
		case <-c.srv.draining:
			return errStopping
		}
	}
	return nil
}

// awaitUnmuted waits until a throttle ends. It needs no timer if there is none.
func (in *connReader) awaitUnmuted() error {
	c := in.c
	for {
		until := c.muteUntil.Load()
		if until == 0 {
			return nil
		}
		left := time.Duration(until - clock.Nanos())
		if left <= 0 {
			c.muteUntil.CompareAndSwap(until, 0)
			continue
		}
		if !wait.SleepUnless(c.ctx, left, c.srv.draining) {
			if c.ctx.Err() != nil {
				return net.ErrClosed
			}
			return errStopping
		}
	}
}

// Read reads from the network for in.buf. It does not move the deadline with every read. When the deadline passes, it
// sets a new one if there was activity since.
func (in *connReader) Read(p []byte) (int, error) {
	c := in.c
	for {
		n, err := c.nc.Read(p)
		if n > 0 {
			c.touch(time.Now())
			return n, nil
		}
		var timeout net.Error
		if err == nil || !errors.As(err, &timeout) || !timeout.Timeout() {
			return n, err
		}
		if c.isEnding() {
			return 0, errStopping
		}
		now := time.Now()
		idle := c.srv.limits.Load().ConnectionsMaxIdle
		if idle > 0 && c.idle() && c.silentAt(now) >= idle {
			c.srv.stats.ConnectionsIdled.Add(1)
			return 0, errIdle
		}
		in.arm(now)
	}
}

// silentAt returns the time since the last read or write on the connection.
func (c *Conn) silentAt(now time.Time) time.Duration {
	return time.Duration(clock.NanosAt(now) - c.lastActive.Load())
}

// arm sets the read deadline to the time at which the connection will have been idle for too long.
func (in *connReader) arm(now time.Time) {
	c := in.c
	idle := c.srv.limits.Load().ConnectionsMaxIdle
	switch silent := c.silentAt(now); {
	case idle <= 0:
		_ = c.nc.SetReadDeadline(time.Time{})
	case silent < idle:
		_ = c.nc.SetReadDeadline(now.Add(idle - silent))
	default: // a request is in flight: check again later
		_ = c.nc.SetReadDeadline(now.Add(idle))
	}
	// drain sets a deadline in the past, which arm may just have replaced. So check again.
	if c.isEnding() {
		c.drain()
	}
}

// dispatch decodes a frame, which it owns, and passes the request to its handler.
func (c *Conn) dispatch(frame *buffer) error {
	defer c.endWork()
	received := time.Now()
	h, err := parseHeaderStart(frame.b)
	if err != nil {
		frame.release()
		return &violation{reason: "malformed header", err: err, key: -1}
	}
	if v := c.gate(&h); v != nil {
		frame.release()
		return v
	}
	table := c.srv.cfg.API
	if h.key == OwnAPIKey && table.own {
		return c.dispatchOwn(h, frame, received)
	}
	lo, hi, ok := table.Range(h.key, c.listener.InterBroker)
	switch {
	case h.key == keyAPIVersions && (h.version < lo || h.version > hi):
		r := &Request{Key: h.key, Version: h.version, CorrelationID: h.correlationID, Conn: c, Received: received, Size: len(frame.b), account: c.memory()}
		frame.release()
		c.count(r)
		c.enqueue(r)
		r.answered.Store(true)
		resp := table.apiVersionsUnsupported()
		r.stats().countErrors(resp)
		r.finish(answer{encoded: encodeResponse(resp, h.correlationID)})
		return nil
	case !ok:
		frame.release()
		return &violation{reason: "api is not served here", key: h.key, version: h.version}
	case h.version < lo || h.version > hi:
		frame.release()
		c.srv.stats.keys[h.key].Failed.Add(1)
		return &violation{reason: "version is not served", err: fmt.Errorf("supported are %d to %d", lo, hi), key: h.key, version: h.version}
	}
	msg := kmsg.RequestForKey(h.key)
	msg.SetVersion(h.version)
	r, err := c.decode(h, msg, frame)
	if err != nil {
		frame.release()
		c.srv.stats.keys[h.key].Failed.Add(1)
		if v, ok := err.(*violation); ok {
			v.key, v.version, v.clientID = h.key, h.version, h.clientID
			return v
		}
		reason := "malformed request"
		if errors.Is(err, errLimit) {
			reason = "request too large"
		}
		return &violation{reason: reason, err: err, key: h.key, version: h.version, clientID: h.clientID}
	}
	r.Conn, r.Received = c, received
	c.count(r)
	c.enqueue(r)
	switch req := msg.(type) {
	case *kmsg.ApiVersionsRequest:
		c.answerAPIVersions(r, req)
		return nil
	case *kmsg.SASLHandshakeRequest:
		return c.answerHandshake(r, req)
	case *kmsg.SASLAuthenticateRequest:
		return c.answerAuthenticate(r, req)
	}
	c.handle(r)
	return nil
}

// handle calls the server's handler.
func (c *Conn) handle(r *Request) {
	c.in.current = r
	sendsNow := c.maySendNow()
	if sendsNow {
		c.mu.Lock()
		c.mu.inHandler = r
		c.mu.Unlock()
	}
	c.srv.cfg.Handler(c.ctx, r)
	if !r.busy.queued.Load() {
		r.handled()
	}
	if sendsNow {
		c.sendNow(r)
	}
	c.in.current = nil
}

// decode decodes the rest of the header and the message. After an error the caller still owns the frame.
func (c *Conn) decode(h header, msg kmsg.Request, frame *buffer) (*Request, error) {
	body, err := parseHeaderRest(&h, frame.b, msg.IsFlexible())
	if err != nil {
		return nil, err
	}
	if n := len(h.proof); n > 0 && n <= proofMax {
		proof := bytes.Clone(h.proof)
		c.proof.Store(&proof)
	}
	betweenBrokers := c.srv.cfg.API.isBetweenBrokers(h.key, c.listener.InterBroker)
	cost, err := weighRequest(msg, body, betweenBrokers)
	if err != nil {
		return nil, err
	}
	account := c.memory()
	// Wait even if the request needs no memory. Its response may be large, and a client must read its responses before it
	// gets more.
	if err := c.awaitMemory(account, cost, frame.counted); err != nil {
		return nil, err
	}
	if cost >= expensiveMemory && !betweenBrokers {
		c.takeTurn()
	}
	r, err := newRequest(h, body, msg, frame)
	if err != nil {
		account.Give(int64(cost))
		return nil, err
	}
	if c.in.hasTurn {
		r.busy.from.Store(new(time.Now())) // do not charge the wait to the client
	}
	r.account, r.counted = account, int64(cost)
	r.cost = max(cost, r.Size)
	return r, nil
}

// count updates the statistics for a new request.
func (c *Conn) count(r *Request) {
	r.ofFollower = isFollowerFetch(r.Msg)
	k := r.stats()
	k.countVersion(r.Version)
	switch r.Key {
	case keyProduce, keyInitProducerID, keyEndTxn, keyTxnOffsetCommit:
		if !c.ofProducer.Load() {
			c.ofProducer.Store(true)
		}
	}
	k.RequestSize.Add(int64(r.Size))
}

// answerAPIVersions responds to an ApiVersions request of a supported version.
func (c *Conn) answerAPIVersions(r *Request, req *kmsg.ApiVersionsRequest) {
	features := Features{FinalizedEpoch: -1}
	if c.srv.cfg.Features != nil {
		features = c.srv.cfg.Features()
		features.OffersWithheld = features.OffersWithheld && req.Version >= 3 // older clients do not learn the levels
	}
	resp := c.srv.cfg.API.apiVersions(req, c.listener.InterBroker, features)
	if req.Version >= 3 && resp.ErrorCode == 0 {
		c.software.Store(&[2]string{clipSoftware(req.ClientSoftwareName), clipSoftware(req.ClientSoftwareVersion)})
	}
	r.Respond(resp, 0)
}

// softwareMax is the number of bytes that are kept of the name and the version of a client's software. A connection
// keeps them until it ends, and a client may send 32 KiB, even before it logs in.
const softwareMax = 100

func clipSoftware(s string) string { return strings.Clone(s[:min(len(s), softwareMax)]) }
