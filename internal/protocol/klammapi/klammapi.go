// Package klammapi is klamm's own request on the Kafka protocol. It carries information that Kafka's protocol cannot,
// such as the reason why the deletion of a topic waits. It uses the connection and the login that a client already has.
//
// Brokers list its key in ApiVersions only for clients whose software is called klamm, so no other client sees it.
package klammapi

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Key is the API key, far above those that Kafka assigns.
	Key int16 = 20100
	// Software is the name that klamm's clients send in ApiVersions.
	Software = "klamm"
	// ToolVersion is the version that klamm's tools send with that name. Brokers send the same name, but no version.
	ToolVersion = "1"
)

// The limits for the bodies that clients send.
const (
	// BodyMax limits the body of a Request.
	BodyMax = 1 << 20
	// RegistryBodyMax limits the body of a RegistryRequest, as over HTTP. The Request around it may be larger.
	RegistryBodyMax = 4 << 20
	// SchemaMax limits the text of a schema in that body.
	SchemaMax = 1 << 20
)

// Request asks for the resource at a path. Version 0: the path as a string, the body as bytes.
type Request struct {
	Version int16
	Path    string
	Body    []byte // JSON; empty if the resource needs none
	// WaitMs is the time that the client gives a slow request, besides the usual one. It is not sent.
	WaitMs int32
}

// Timeout implements kmsg.TimeoutRequest.
func (r *Request) Timeout() int32 { return r.WaitMs }

// Response answers a Request. Version 0: the status as an int16, the body as bytes.
type Response struct {
	Version int16
	Status  int16  // as in HTTP
	Body    []byte // JSON; an object with the field error unless Status is 200
}

// Key returns Key.
func (*Request) Key() int16 { return Key }

// MaxVersion returns 0.
func (*Request) MaxVersion() int16 { return 0 }

// SetVersion sets the version.
func (r *Request) SetVersion(v int16) { r.Version = v }

// GetVersion returns the version.
func (r *Request) GetVersion() int16 { return r.Version }

// IsFlexible returns false: there are no tagged fields.
func (*Request) IsFlexible() bool { return false }

// ResponseKind returns an empty Response.
func (r *Request) ResponseKind() kmsg.Response { return &Response{Version: r.Version} }

// AppendTo appends the encoded request.
func (r *Request) AppendTo(dst []byte) []byte {
	return kbin.AppendBytes(kbin.AppendString(dst, r.Path), r.Body)
}

// ReadFrom decodes a request. Body aliases src.
func (r *Request) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.Path, r.Body = b.String(), b.Bytes()
	return b.Complete()
}

// Key returns Key.
func (*Response) Key() int16 { return Key }

// MaxVersion returns 0.
func (*Response) MaxVersion() int16 { return 0 }

// SetVersion sets the version.
func (r *Response) SetVersion(v int16) { r.Version = v }

// GetVersion returns the version.
func (r *Response) GetVersion() int16 { return r.Version }

// IsFlexible returns false: there are no tagged fields.
func (*Response) IsFlexible() bool { return false }

// RequestKind returns an empty Request.
func (r *Response) RequestKind() kmsg.Request { return &Request{Version: r.Version} }

// AppendTo appends the encoded response.
func (r *Response) AppendTo(dst []byte) []byte {
	return kbin.AppendBytes(kbin.AppendInt16(dst, r.Status), r.Body)
}

// ReadFrom decodes a response. Body aliases src.
func (r *Response) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.Status, r.Body = b.Int16(), b.Bytes()
	return b.Complete()
}
