package wire

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/cluster"
)

// ClientConfig configures connections to other brokers.
type ClientConfig struct {
	Dial             DialFunc  // nil means DialTCP
	ClientID         string    // sent with every request
	ResponseMaxBytes int       // longer responses break the connection; 0 means 1 GiB
	Software         [2]string // name and version in the requests of NegotiateVersions; zero means "klamm", "unknown"
	Login            LoginFunc // nil without SASL
	// Proof, if set, returns the proof of this broker for new connections.
	Proof func() []byte
	// Lifetime, if set, returns a context whose end makes a connection to an address fail, also during Dial.
	Lifetime func(addr string) context.Context
}

// LoginFunc authenticates a connection to addr with the given round trips. It returns the lifetime of the
// authentication, before whose end it is called again; 0 means no limit.
type LoginFunc func(ctx context.Context, addr string, roundTrip func(kmsg.Request) (kmsg.Response, error)) (lifetime time.Duration, err error)

// ClientConn is a connection to a broker. It is safe for concurrent use. Requests are pipelined in the order of the
// calls. It does not reconnect: after any error it is unusable, and the owner must close it and dial again. (Kafka's
// ControllerChannelManager and replica fetchers do the same, with a pause.)
type ClientConn struct {
	cfg     ClientConfig
	nc      net.Conn
	addr    string
	writing chan struct{} // holds a token during a write; the order of the tokens is the order of the requests
	renew   time.Time     // when to authenticate again; zero means never; owned by the holder of the token

	unread chan *responseReader // holds the reader while no goroutine uses it
	idle   wait.Signal          // see Idle

	mu struct {
		sync.Mutex
		nextID  int32
		pending []*call // sent but without a response, in order
		err     error   // set once, when done is closed
	}
	done   chan struct{} // closed when the connection has failed
	ended  chan struct{} // closed when the reader goroutine has ended
	closed sync.Once
}

// call is a request that waits for its response.
type call struct {
	id      int32
	isFetch bool
	reply   chan *buffer // capacity 1; the frame without its length
}

// Dial connects to a broker. It does not exchange ApiVersions, so the caller chooses the versions. The ClientConn has a
// goroutine for reading. Close ends it and waits for it.
func Dial(ctx context.Context, addr string, cfg ClientConfig) (*ClientConn, error) {
	if cfg.Dial == nil {
		cfg.Dial = DialTCP
	}
	if cfg.ResponseMaxBytes <= 0 {
		cfg.ResponseMaxBytes = 1 << 30
	}
	if cfg.Software == ([2]string{}) {
		cfg.Software = [2]string{"klamm", unknownSoftware}
	}
	lifetime := context.Background()
	if cfg.Lifetime != nil {
		lifetime = cfg.Lifetime(addr)
	}
	nc, err := dialWithin(ctx, lifetime, cfg.Dial, addr)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	c := &ClientConn{cfg: cfg, nc: nc, addr: addr, writing: make(chan struct{}, 1), done: make(chan struct{}), ended: make(chan struct{}),
		unread: make(chan *responseReader, 1), idle: wait.NewSignal()}
	stop := context.AfterFunc(lifetime, func() { c.fail(context.Cause(lifetime)) })
	go func() {
		defer close(c.ended)
		defer stop() // read only returns after a failure
		c.read()
	}()
	if cfg.Login != nil {
		if err := c.login(ctx); err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("authenticate to %s: %w", addr, err)
		}
	}
	if cfg.Proof != nil {
		if err := c.prove(cfg.Proof()); err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("connect to %s: %w", addr, err)
		}
	}
	return c, nil
}

// login authenticates. No other goroutine may write during the call. The caller owns the connection or holds its token.
func (c *ClientConn) login(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { c.fail(ctx.Err()) })
	defer stop()
	began := time.Now()
	lifetime, err := c.cfg.Login(ctx, c.addr, func(req kmsg.Request) (kmsg.Response, error) {
		cl, err := c.write(ctx, req)
		if err != nil {
			return nil, err
		}
		frame, err := c.await(cl)
		if err != nil {
			return nil, err
		}
		resp := req.ResponseKind()
		return resp, c.decode(resp, frame)
	})
	if err != nil {
		c.fail(err)
		return err
	}
	c.renew = time.Time{}
	if lifetime > 0 {
		// Kafka's clients choose a random time between 85 and 95 % of the lifetime.
		c.renew = began.Add(lifetime * 85 / 100)
	}
	return nil
}

// Close closes the connection and waits for its goroutine. Requests in flight return an error.
func (c *ClientConn) Close() error {
	c.fail(net.ErrClosed)
	<-c.ended
	return nil
}

// Done returns a channel that is closed when the connection has failed or was closed. After a fetch, a failure is only
// noticed during a request, or after Idle.
func (c *ClientConn) Done() <-chan struct{} { return c.done }

// Err returns the reason why the connection is unusable, or nil.
func (c *ClientConn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.err
}

// Request sends req with the version set in it and waits for the response, whose byte slices the caller may keep. The
// response is nil for a Produce request with acks 0. If ctx ends first, the connection is closed, because it is unknown
// what the broker has done. (Kafka's senders also start with a new connection.)
func (c *ClientConn) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	frame, err := c.roundTrip(ctx, req)
	if err != nil || frame == nil {
		return nil, err
	}
	resp := req.ResponseKind()
	// Leave the frame to the garbage collector, because the response may alias it.
	if err := c.decode(resp, frame); err != nil {
		return nil, err
	}
	return resp, nil
}

// Produce appends a batch to a partition with acks=all.
func (c *ClientConn) Produce(ctx context.Context, to cluster.TopicPartition, batch []byte, timeout time.Duration) error {
	resp, err := c.Request(ctx, &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: int32(timeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: to.Topic,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to.Partition, Records: batch}}}}})
	if err != nil {
		return err
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return fmt.Errorf("%w: the Produce response lacks the partition", ErrMalformed)
	}
	if code := cluster.ErrorCode(topics[0].Partitions[0].ErrorCode); code != cluster.None {
		return fmt.Errorf("the leader responds %s", code)
	}
	return nil
}

// FetchReply is the response to Fetch.
type FetchReply struct {
	*kmsg.FetchResponse
	frame *buffer
}

// Release returns the memory that RecordBatches alias. Call it once, when they are not needed any more.
func (r *FetchReply) Release() {
	r.FetchResponse = nil
	r.frame.release()
}

// Fetch sends a Fetch request, as Request does. The RecordBatches in the response alias pooled memory until Release.
func (c *ClientConn) Fetch(ctx context.Context, req *kmsg.FetchRequest) (*FetchReply, error) {
	frame, err := c.roundTrip(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	if err := c.decode(resp, frame); err != nil {
		frame.release()
		return nil, err
	}
	return &FetchReply{FetchResponse: resp, frame: frame}, nil
}

// VersionRange is the range of supported versions of an API.
type VersionRange struct{ Min, Max int16 }

// Versions holds a broker's supported versions by API key.
type Versions map[int16]VersionRange

// Pick returns the highest version of key that the broker supports and that is not above wantMax.
func (v Versions) Pick(key, wantMax int16) (int16, bool) {
	r, ok := v[key]
	version := min(r.Max, wantMax)
	return version, ok && version >= r.Min
}

// NegotiateVersions returns the supported versions of the broker. It uses a lower version of ApiVersions if the broker
// requires that (KIP-511).
func (c *ClientConn) NegotiateVersions(ctx context.Context) (Versions, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = c.cfg.Software[0], c.cfg.Software[1]
	req.Version = apiVersionsMax
	for {
		resp, err := c.apiVersions(ctx, req)
		if err != nil {
			return nil, err
		}
		versions := Versions{}
		for _, k := range resp.ApiKeys {
			versions[k.ApiKey] = VersionRange{k.MinVersion, k.MaxVersion}
		}
		switch code := cluster.ErrorCode(resp.ErrorCode); {
		case code == cluster.None:
			return versions, nil
		case code == cluster.UnsupportedVersion && req.Version > 0:
			// Brokers before KIP-511 do not return the range. All of them support version 0.
			lower, _ := versions.Pick(keyAPIVersions, req.Version-1)
			req.Version = max(lower, 0)
		default:
			return nil, fmt.Errorf("api versions of %s: %v", c.addr, code)
		}
	}
}

// apiVersions sends one ApiVersions request. A response with UNSUPPORTED_VERSION is encoded in version 0, whatever the
// request's version was.
func (c *ClientConn) apiVersions(ctx context.Context, req *kmsg.ApiVersionsRequest) (*kmsg.ApiVersionsResponse, error) {
	frame, err := c.roundTrip(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	if b := frame.b[4:]; len(b) >= 2 && cluster.ErrorCode(binary.BigEndian.Uint16(b)) == cluster.UnsupportedVersion {
		resp.Version = 0
	}
	return resp, c.decode(resp, frame)
}

// decode decodes a response. If that fails, it closes the connection.
func (c *ClientConn) decode(resp kmsg.Response, frame *buffer) error {
	body := frame.b[4:]
	err := error(nil)
	if flexibleResponseHeader(resp) {
		r := reader{b: body}
		r.skipTags()
		body = r.b
		if r.bad {
			err = fmt.Errorf("%w: response header: %w", ErrMalformed, errShort)
		}
	}
	if err == nil {
		err = DecodeResponseBody(resp, body)
	}
	if err != nil {
		c.fail(err)
		return fmt.Errorf("response of %s: %w", c.addr, err)
	}
	return nil
}

// roundTrip sends req and returns the frame of the response, or nil if there is none.
func (c *ClientConn) roundTrip(ctx context.Context, req kmsg.Request) (*buffer, error) {
	stop := context.AfterFunc(ctx, func() { c.fail(ctx.Err()) })
	defer stop()
	cl, err := c.send(ctx, req)
	if err == nil && cl == nil {
		return nil, nil
	}
	if err == nil {
		var frame *buffer
		if frame, err = c.await(cl); err == nil {
			return frame, nil
		}
	}
	return nil, fmt.Errorf("%s v%d to %s: %w", APIName(req.Key()), req.GetVersion(), c.addr, err)
}

// send waits for its turn, writes req and registers the call for the response. It returns nil if there will be no
// response.
func (c *ClientConn) send(ctx context.Context, req kmsg.Request) (*call, error) {
	select {
	case c.writing <- struct{}{}:
		defer func() { <-c.writing }()
	case <-c.done:
		return nil, c.Err()
	}
	if !c.renew.IsZero() && time.Now().After(c.renew) {
		if err := c.login(ctx); err != nil {
			return nil, fmt.Errorf("authenticate again: %w", err)
		}
	}
	return c.write(ctx, req)
}

// write writes req. The caller holds the token.
func (c *ClientConn) write(ctx context.Context, req kmsg.Request) (*call, error) {
	out := getBuffer(512)
	defer out.release()
	frame := AppendRequest(out.b, req, 0, &c.cfg.ClientID)
	if frame == nil {
		return nil, fmt.Errorf("encode %s: %w", APIName(req.Key()), errLongName)
	}
	out.b = frame
	p, isProduce := req.(*kmsg.ProduceRequest)
	cl, err := c.register(req.Key(), !isProduce || p.Acks != 0)
	if err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint32(out.b[8:], uint32(cl.id))
	if deadline, ok := ctx.Deadline(); ok {
		_ = c.nc.SetWriteDeadline(deadline)
	}
	if _, err := c.nc.Write(out.b); err != nil {
		c.fail(err)
		return nil, c.Err()
	}
	if cl.reply == nil {
		return nil, nil
	}
	return cl, nil
}

// register assigns the next correlation id. If there will be a response, it registers the call for it.
func (c *ClientConn) register(key int16, answered bool) (*call, error) {
	cl := &call{isFetch: key == keyFetch}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.err != nil {
		return nil, c.mu.err
	}
	cl.id = c.mu.nextID
	c.mu.nextID = (c.mu.nextID + 1) & 0x7fffffff
	if answered {
		cl.reply = make(chan *buffer, 1)
		c.mu.pending = append(c.mu.pending, cl)
	}
	return cl, nil
}

// fail closes the connection. Only the first error is kept.
func (c *ClientConn) fail(err error) {
	c.closed.Do(func() {
		c.mu.Lock()
		c.mu.err = err
		unanswered := len(c.mu.pending) > 0
		c.mu.Unlock()
		if unanswered {
			discardUnsent(c.nc)
		}
		_ = c.nc.Close()
		close(c.done)
	})
}

// discardUnsent makes Close drop the bytes that the broker has not received. Otherwise the kernel sends them when the
// network is back, and the broker reads a request that was repeated on another connection long before.
func discardUnsent(nc net.Conn) {
	if socket := socketOf(nc); socket != nil {
		_ = socket.SetLinger(0)
	}
}
