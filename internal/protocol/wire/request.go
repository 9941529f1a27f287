package wire

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
)

// Handler receives the requests of a connection in order, on the connection's reader goroutine. It must not wait there
// for acks, data or stores, except with Request.AwaitEarlier. Instead it returns, and any goroutine responds later. ctx
// ends when the connection is closed. A panic closes the connection, but has no other effect.
//
// The server itself responds to ApiVersions and SASL requests. The Handler does not receive them, nor requests that the
// API table excludes.
type Handler func(ctx context.Context, r *Request)

// Response is a response for Respond: any kmsg.Response, a *FetchResponse or a *ShareFetchResponse.
type Response interface {
	Key() int16
	SetVersion(int16)
	IsFlexible() bool
}

// withSources is a response whose records are in a RecordSource.
type withSources interface{ Release() }

// Request is a decoded request that needs a response.
type Request struct {
	Key, Version  int16
	CorrelationID int32
	ClientID      string // empty if the client sent null
	Conn          *Conn
	// Msg has its version set. Its strings are copies. The Records of a Produce request alias a pooled frame and are
	// valid until Respond or Close. The byte slices of all other requests may be kept. So may the values of
	// UnknownTags, which must not be read in a Produce or Fetch request.
	Msg      kmsg.Request
	Received time.Time // when the frame had arrived completely
	Size     int       // size of the frame in bytes, without its length field
	// TooLarge is set for a Produce request that does not fit into the memory of the broker. It has no records.
	TooLarge bool
	// Exempt requests are not charged for their processing time. Handlers set it before the response, for fetches of
	// followers and for requests without a response. Requests between brokers are always exempt.
	Exempt bool
	// OnAnswer is called with the response before it is encoded. The handler may set it before any goroutine responds.
	OnAnswer func(Response)

	account  *budget.Account // the connection's account when the request arrived
	counted  int64           // bytes reserved for the decoded request and its response
	busy     busyTime
	cost     int     // cost of the request for Limits.InFlightBytes
	frame    *buffer // nil after its release, or if the message does not alias it
	answered atomic.Bool
	answer   answer // owned by the goroutine that responds, then guarded by Conn.mu, then owned by the writer
	ready    bool   // answer is set; guarded by Conn.mu

	answeredAt           time.Time     // when answer was set; with the same owner
	queueTime, localTime time.Duration // set together with answeredAt
	ofFollower           bool          // see isFollowerFetch
}

// answer is the writer's output for a request. At most one of the fields is set. None is set if there is no response.
type answer struct {
	encoded    *buffer
	fetch      *fetchFrame
	unprepared *FetchResponse // the writer converts it to fetch
	closing    bool           // close the connection here

	correlationID int32 // of unprepared
	sent          int   // bytes of encoded that sendFirst has sent
	direct        bool  // the caller of Respond sends fetch
}

func (a *answer) release() {
	if a.encoded != nil {
		a.encoded.release()
	}
	if a.fetch != nil {
		a.fetch.release()
	}
	if a.unprepared != nil {
		a.unprepared.Release()
	}
	*a = answer{}
}

// AwaitEarlier waits until all earlier requests of the connection for which mustPrecede returns true have a response.
// The arguments are the API keys. Only the handler may call it, on the reader's goroutine, which reads no more requests
// in the meantime. It returns false if the connection is closed.
func (r *Request) AwaitEarlier(mustPrecede func(earlier, later int16) bool) bool {
	if !r.Conn.hasUnanswered(r, mustPrecede) {
		return true
	}
	defer r.Work().Pause()()
	for r.Conn.hasUnanswered(r, mustPrecede) {
		select {
		case <-r.Conn.room:
		case <-r.Conn.ctx.Done():
			return false
		}
	}
	return true
}

// Respond sends the response to the request. It must be called exactly once, from any goroutine. It never waits for the
// network. A nil resp sends nothing (acks=0), but allows later responses to be sent.
//
// Respond sets the version of resp to that of the request, and resets tagged fields that the version does not have. It
// encodes a kmsg.Response before it returns, and no other goroutine may use that in the meantime. The connection takes
// ownership of the sources of records, even if it is closed.
//
// If throttle is above zero, it is written into the response if that has such a field. The response is sent at once,
// but the connection is not read for that time (KIP-219).
func (r *Request) Respond(resp Response, throttle time.Duration) {
	if !r.claim() {
		if f, ok := resp.(withSources); ok {
			f.Release()
		}
		return
	}
	if throttle = max(throttle, r.ChargeTime()); throttle > 0 {
		r.Conn.mute(throttle)
	}
	if r.OnAnswer != nil {
		r.OnAnswer(resp)
	}
	if o := r.Conn.observer; o != nil {
		o.Answered(r, resp, throttle)
	}
	r.finish(r.encode(resp, throttle))
}

// Close closes the connection after sending the responses to earlier requests. It replaces Respond for violations of
// the protocol, and for errors with acks=0, which Kafka reports in the same way. It logs the reason, which must be a
// constant, and the cause, which may be nil.
func (r *Request) Close(reason string, cause error) {
	if !r.claim() {
		return
	}
	if r.Conn.ctx.Err() == nil { // otherwise the client closed the connection before, which is no error
		r.stats().Failed.Add(1)
		r.Conn.logClose(reason, cause, r.Key, r.Version, r.ClientID)
	}
	r.finish(answer{closing: true})
}

// claim reserves the right to respond. A second response is a programming error. It closes the connection, because the
// client could mistake the response for that to another request.
func (r *Request) claim() bool {
	if r.answered.CompareAndSwap(false, true) {
		return true
	}
	r.Conn.srv.log.Error("request answered twice", "api", APIName(r.Key), "version", r.Version,
		"correlation", r.CorrelationID, "client", r.ClientID, "stack", string(debug.Stack()))
	r.Conn.close()
	return false
}

// encode converts resp to an answer. If resp cannot be encoded, the connection is closed.
func (r *Request) encode(resp Response, throttle time.Duration) (a answer) {
	defer func() {
		if p := recover(); p != nil {
			r.Conn.logPanic(p, r)
			a.release()
			if f, ok := resp.(withSources); ok {
				f.Release()
			}
			a = answer{closing: true}
		}
	}()
	if resp == nil || reflect.ValueOf(resp).IsNil() {
		return answer{}
	}
	if tableKey(resp.Key()) != r.Key {
		panic(fmt.Sprintf("wire: answer of %s to %s", APIName(resp.Key()), APIName(r.Key)))
	}
	resp.SetVersion(r.Version)
	if t, ok := resp.(kmsg.SetThrottleResponse); ok && throttle > 0 {
		t.SetThrottle(int32(min(throttle.Milliseconds(), math.MaxInt32)))
	}
	switch resp := resp.(type) {
	case *FetchResponse:
		if resp.Prepare != nil {
			return answer{unprepared: resp, correlationID: r.CorrelationID}
		}
		r.stats().countErrors(resp)
		return answer{fetch: resp.mustEncode(r.CorrelationID), direct: resp.Direct && r.Conn.SendsDirectly()}
	case *ShareFetchResponse:
		r.stats().countErrors(&resp.ShareFetchResponse)
		return answer{fetch: resp.mustEncode(r.CorrelationID)}
	case kmsg.Response:
		r.stats().countErrors(resp)
		return answer{encoded: encodeResponse(resp, r.CorrelationID)}
	default:
		panic(fmt.Sprintf("wire: %T is not a response", resp))
	}
}

// encodeResponse encodes a complete frame into a pooled buffer.
func encodeResponse(resp kmsg.Response, correlationID int32) *buffer {
	buf := getBuffer(512)
	buf.b = AppendResponse(buf.b, resp, correlationID)
	if size := uint64(len(buf.b) - 4); size > math.MaxInt32 {
		panic(fmt.Sprintf("wire: %s answer of %d bytes", APIName(resp.Key()), size))
	}
	return buf
}

// finish releases the frame and passes the answer to the connection.
func (r *Request) finish(a answer) {
	if r.frame != nil {
		r.frame.release()
		r.frame = nil
	}
	if a.encoded != nil {
		a.encoded.count(r.account)
	}
	if a.fetch != nil {
		a.fetch.head.count(r.account)
	}
	if r.counted > 0 {
		r.account.Give(r.counted)
		r.counted = 0
	}
	k := r.stats()
	k.Answers.Add(1)
	now := time.Now()
	k.TimeNanos.Add(int64(now.Sub(r.Received)))
	r.noteAnswer(now)
	r.Conn.answered(r, a)
}

// newRequest decodes the message of a frame and takes ownership of its buffer, unless it returns an error.
func newRequest(h header, body []byte, msg kmsg.Request, frame *buffer) (*Request, error) {
	if key := msg.Key(); key != keyProduce && key != keyFetch {
		// In kmsg, byte slices and the values of tags alias the body. Handlers read them after the frame has returned
		// to its pool, and coordinators keep some indefinitely. Only the two most frequent requests save this copy.
		body = append([]byte(nil), body...)
	}
	if err := DecodeRequestBody(msg, body); err != nil {
		return nil, err
	}
	r := &Request{Key: h.key, Version: h.version, CorrelationID: h.correlationID, ClientID: h.clientID, Msg: msg, Size: len(frame.b) + frame.dropped,
		TooLarge: frame.dropped > 0}
	if h.key == keyProduce {
		r.frame = frame
	} else {
		frame.release()
	}
	return r, nil
}
