package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrMalformed is wrapped by every decoding error.
var ErrMalformed = errors.New("malformed message")

// AppendRequestBody appends req in its version, without a header. It resets tagged fields of req that the version does
// not have. It returns nil if a string is longer than Kafka's protocol allows.
func AppendRequestBody(dst []byte, req kmsg.Request) []byte {
	fitRequest(req)
	start := len(dst)
	dst = req.AppendTo(dst)
	if dst != nil && isStopReplicaV4(req) {
		swapStopReplicaV4(dst[start:], false)
	}
	return dst
}

// AppendResponseBody appends resp in its version, without a header. It resets tagged fields of resp that the version
// does not have, and strings that no client can read.
func AppendResponseBody(dst []byte, resp kmsg.Response) []byte {
	fitResponse(resp)
	if out := resp.AppendTo(dst); out != nil {
		return out
	}
	shorten(reflect.ValueOf(resp), "")
	return resp.AppendTo(dst)
}

// shorten ends the strings above nameMax in a field of a response. A message that repeats a long name is cut. Any other
// nullable string becomes null, because a part of a setting would pass for its value.
func shorten(v reflect.Value, field string) {
	switch v.Kind() {
	case reflect.Pointer:
		if s, isString := v.Interface().(*string); isString && s != nil && len(*s) > nameMax {
			if v.SetZero(); field == "ErrorMessage" {
				v.Set(reflect.ValueOf(new(cut(*s))))
			}
			return
		}
		shorten(v.Elem(), field)
	case reflect.String:
		if v.Len() > nameMax {
			v.SetString(cut(v.String()))
		}
	case reflect.Slice:
		for i := range v.Len() {
			shorten(v.Index(i), field)
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			if f.IsExported() {
				shorten(value, f.Name)
			}
		}
	}
}

func cut(s string) string { return strings.ToValidUTF8(s[:nameMax], "") }

// DecodeRequestBody decodes a body in the version set in req. Byte slices of req alias body, strings do not. The size
// of body limits the allocated memory, whatever lengths the message claims.
func DecodeRequestBody(req kmsg.Request, body []byte) error {
	var err error
	switch {
	case req.Key() == keyProduce:
		err = decodeProduce(req.(*kmsg.ProduceRequest), body)
	case isStopReplicaV4(req):
		if len(body) < stopReplicaV4Prefix {
			err = errShort
			break
		}
		// The body may be shared, so swap the bytes in a copy.
		fixed := append([]byte(nil), body...)
		swapStopReplicaV4(fixed, true)
		err = req.ReadFrom(fixed)
	default:
		err = req.ReadFrom(body)
	}
	if err != nil {
		return fmt.Errorf("%w: %s v%d request: %w", ErrMalformed, APIName(req.Key()), req.GetVersion(), err)
	}
	return nil
}

// DecodeResponseBody decodes a body in the version set in resp. Byte slices of resp alias body, strings do not.
func DecodeResponseBody(resp kmsg.Response, body []byte) error {
	if err := resp.ReadFrom(body); err != nil {
		return fmt.Errorf("%w: %s v%d response: %w", ErrMalformed, APIName(resp.Key()), resp.GetVersion(), err)
	}
	return nil
}

// AppendRequest appends a complete request frame: length, header, body. A nil clientID is sent as null. It
// returns nil if AppendRequestBody does.
func AppendRequest(dst []byte, req kmsg.Request, correlationID int32, clientID *string) []byte {
	start := len(dst)
	dst = appendHeader(dst, req, correlationID, clientID)
	if dst = AppendRequestBody(dst, req); dst != nil {
		binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	}
	return dst
}

// appendHeader appends space for the length, and the header.
func appendHeader(dst []byte, req kmsg.Request, correlationID int32, clientID *string) []byte {
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint16(dst, uint16(req.Key()))
	dst = binary.BigEndian.AppendUint16(dst, uint16(req.GetVersion()))
	dst = binary.BigEndian.AppendUint32(dst, uint32(correlationID))
	if !bareHeader(req.Key(), req.GetVersion()) {
		// Kafka never encodes the client id in compact form, so that any broker can read the header
		// (RequestHeader.json).
		dst = appendString(dst, clientID, false)
		if req.IsFlexible() {
			dst = append(dst, 0)
		}
	}
	return dst
}

// AppendResponse appends a complete response frame: length, header, body.
func AppendResponse(dst []byte, resp kmsg.Response, correlationID int32) []byte {
	start := len(dst)
	dst = appendResponseHeader(dst, correlationID, flexibleResponseHeader(resp))
	dst = AppendResponseBody(dst, resp)
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	return dst
}

// appendResponseHeader appends space for the length, and the header.
func appendResponseHeader(dst []byte, correlationID int32, flexible bool) []byte {
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(correlationID))
	if flexible {
		dst = append(dst, 0)
	}
	return dst
}

// flexibleResponseHeader reports whether resp has response header v1. ApiVersions never does, so that clients can read
// its response before they know the broker's versions (KIP-511).
func flexibleResponseHeader(resp interface {
	Key() int16
	IsFlexible() bool
}) bool {
	return resp.IsFlexible() && resp.Key() != keyAPIVersions
}

// bareHeader reports whether a request has header v0, which has no client id. That is only ControlledShutdown v0.
func bareHeader(key, version int16) bool { return key == keyControlledShutdown && version == 0 }

// header is a request header. It omits tagged fields except the proof of a broker.
type header struct {
	key, version  int16
	correlationID int32
	clientID      string // "" if null
	proof         []byte // only in ApiVersions; aliases the frame
}

const headerFixedBytes = 8

var errShort = errors.New("not enough bytes")

// parseHeaderStart parses the fields that all header versions have.
func parseHeaderStart(frame []byte) (header, error) {
	if len(frame) < headerFixedBytes {
		return header{}, fmt.Errorf("%w: header: %w", ErrMalformed, errShort)
	}
	return header{
		key:           int16(binary.BigEndian.Uint16(frame)),
		version:       int16(binary.BigEndian.Uint16(frame[2:])),
		correlationID: int32(binary.BigEndian.Uint32(frame[4:])),
	}, nil
}

// clientIDMax is the number of bytes that are used of a client id. Many parts of a broker keep the id, and a client may
// choose one of 32 KiB.
const clientIDMax = 1000

// parseHeaderRest parses the client id and the tags, as the request's header version requires. It returns the body.
func parseHeaderRest(h *header, frame []byte, flexible bool) ([]byte, error) {
	r := reader{b: frame[headerFixedBytes:]}
	if !bareHeader(h.key, h.version) {
		id := r.nullableBytes16()
		h.clientID = string(id[:min(len(id), clientIDMax)])
		switch {
		case flexible && h.key == keyAPIVersions:
			h.proof = r.takeProof()
		case flexible:
			r.skipTags()
		}
	}
	if r.bad {
		return nil, fmt.Errorf("%w: header: %w", ErrMalformed, errShort)
	}
	return r.b, nil
}

// In StopReplica v4, kmsg writes the controller epoch before the IsKRaftController flag, and Kafka after it
// (StopReplicaRequest.json). The prefix is ControllerID (4 bytes) and the five bytes to swap.
const stopReplicaV4Prefix = 9

func isStopReplicaV4(req kmsg.Request) bool {
	return req.Key() == keyStopReplica && req.GetVersion() == 4
}

// swapStopReplicaV4 swaps the fields in place, from Kafka's order to kmsg's or back.
func swapStopReplicaV4(body []byte, toKmsg bool) {
	p := body[4:stopReplicaV4Prefix]
	if toKmsg { // flag, epoch -> epoch, flag
		flag := p[0]
		copy(p, p[1:])
		p[4] = flag
		return
	}
	flag := p[4]
	copy(p[1:], p[:4])
	p[0] = flag
}

// appendString appends a nullable string, in compact form if compact is set.
func appendString(dst []byte, s *string, compact bool) []byte {
	switch {
	case s == nil && compact:
		return append(dst, 0)
	case s == nil:
		return append(dst, 0xff, 0xff)
	case compact:
		dst = binary.AppendUvarint(dst, uint64(len(*s))+1)
	default:
		dst = binary.BigEndian.AppendUint16(dst, uint16(len(*s)))
	}
	return append(dst, *s...)
}
