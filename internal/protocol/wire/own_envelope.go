package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// OwnAPIKey is the API key of klamm's own request, far above those that Kafka assigns. Package klammapi has its
	// paths and bodies.
	OwnAPIKey int16 = 20100
	// OwnSoftware is the name that klamm's clients send in ApiVersions. Only they are told of OwnAPIKey.
	OwnSoftware = "klamm"
)

// OwnRequest asks for the resource at a path. Version 0: the path as a string, the body as bytes.
type OwnRequest struct {
	Version int16
	Path    string
	Body    []byte // JSON; empty if the resource needs none
	// WaitMs is the time that the client gives a slow request, besides the usual one. It is not sent.
	WaitMs int32
}

// Timeout implements kmsg.TimeoutRequest.
func (r *OwnRequest) Timeout() int32 { return r.WaitMs }

// OwnResponse answers an OwnRequest. Version 0: the status as an int16, the body as bytes.
type OwnResponse struct {
	Version int16
	Status  int16  // as in HTTP
	Body    []byte // JSON; an object with the field error unless Status is 200
}

// Key returns OwnAPIKey.
func (*OwnRequest) Key() int16 { return OwnAPIKey }

// MaxVersion returns 0.
func (*OwnRequest) MaxVersion() int16 { return 0 }

// SetVersion sets the version.
func (r *OwnRequest) SetVersion(v int16) { r.Version = v }

// GetVersion returns the version.
func (r *OwnRequest) GetVersion() int16 { return r.Version }

// IsFlexible returns false: there are no tagged fields.
func (*OwnRequest) IsFlexible() bool { return false }

// ResponseKind returns an empty OwnResponse.
func (r *OwnRequest) ResponseKind() kmsg.Response { return &OwnResponse{Version: r.Version} }

// AppendTo appends the encoded request.
func (r *OwnRequest) AppendTo(dst []byte) []byte {
	return kbin.AppendBytes(kbin.AppendString(dst, r.Path), r.Body)
}

// ReadFrom decodes a request. Body aliases src.
func (r *OwnRequest) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.Path, r.Body = b.String(), b.Bytes()
	return b.Complete()
}

// Key returns OwnAPIKey.
func (*OwnResponse) Key() int16 { return OwnAPIKey }

// MaxVersion returns 0.
func (*OwnResponse) MaxVersion() int16 { return 0 }

// SetVersion sets the version.
func (r *OwnResponse) SetVersion(v int16) { r.Version = v }

// GetVersion returns the version.
func (r *OwnResponse) GetVersion() int16 { return r.Version }

// IsFlexible returns false: there are no tagged fields.
func (*OwnResponse) IsFlexible() bool { return false }

// RequestKind returns an empty OwnRequest.
func (r *OwnResponse) RequestKind() kmsg.Request { return &OwnRequest{Version: r.Version} }

// AppendTo appends the encoded response.
func (r *OwnResponse) AppendTo(dst []byte) []byte {
	return kbin.AppendBytes(kbin.AppendInt16(dst, r.Status), r.Body)
}

// ReadFrom decodes a response. Body aliases src.
func (r *OwnResponse) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.Status, r.Body = b.Int16(), b.Bytes()
	return b.Complete()
}
