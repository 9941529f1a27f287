package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// ErrOff is the error of the transport to klamm's own registry while that is off.
var ErrOff = errors.New("the schema registry is off")

// builtInTimeout is longer than a broker waits for the registry's next leader, and shorter than the time for a page.
const builtInTimeout = 8 * time.Second

// NewBuiltIn returns a client of klamm's own registry, for one login. The transport ignores the host of a request.
func NewBuiltIn(transport http.RoundTripper, compiled *Cache) *Registry {
	r := newRegistry("the schema registry", compiled, transport, builtInTimeout, sr.URLs("http://klamm.invalid"))
	r.builtIn = true
	return r
}

// IsBuiltIn reports whether r is klamm's own registry.
func (r *Registry) IsBuiltIn() bool { return r.builtIn }

// Reason returns the error of a request without its URL, if that is not a real one.
func (r *Registry) Reason(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok && r.builtIn {
		return unreached{failed}
	}
	return err
}

type unreached struct{ request *url.Error }

func (u unreached) Error() string { return u.request.Err.Error() }
func (u unreached) Unwrap() error { return u.request }

// Doubt is the reason why data was not decoded that may only look as if it had a schema. It is no failure.
type Doubt struct{ error }

// IsFailure reports whether an error of Decode is about data that certainly has a schema.
func IsFailure(err error) bool {
	_, isDoubt := errors.AsType[Doubt](err)
	return err != nil && !isDoubt
}

// decodeUnasked is decode for the built-in registry. Nobody has said that the topic has schemas, and other binary data
// can begin like an id. So only a topic with a subject is taken at its word. In others, a record must fit its schema.
func (r *Registry) decodeUnasked(ctx context.Context, f Field, ref reference, data []byte,
	reserve func(int) error) (Decoded, error) {
	stored := Decoded{Data: f.data}
	// A long between 2^24 and 2^56 begins like an id, and its last three bytes fit many small schemas.
	mayBeLong := f.header == nil && len(f.data) == 8
	expected, err := r.hasSubject(ctx, reference{topic: f.topic, part: f.part})
	switch {
	case errors.Is(err, ErrOff), mayBeLong && !expected:
		return stored, nil
	case err != nil:
		return stored, fmt.Errorf("cannot ask %s for subject %s: %w", r.name, f.part.Subject(f.topic), r.Reason(err))
	}
	decoded, err := r.decode(ctx, f, ref, data, reserve)
	_, lacksMemory := err.(noMemory)
	switch {
	// The registry only denies an id that it has.
	case err == nil, expected, f.header != nil, lacksMemory, IsUnavailable(err), statusOf(err) == http.StatusForbidden:
		return decoded, err
	case statusOf(err) == http.StatusNotFound, errors.Is(err, errFlooded):
		return stored, nil
	}
	return stored, Doubt{err}
}

var errNoSubject = errors.New("there is no such subject")

// hasSubject reports whether the subject of a topic's part has versions, even deleted ones. The lack of one is kept
// like a failure.
func (r *Registry) hasSubject(ctx context.Context, key reference) (bool, error) {
	if _, ok := r.subjects.Get(key); ok {
		return true, nil
	}
	if err := r.lock(ctx); err != nil {
		return false, err
	}
	defer r.unlock()
	if r.failed[key] == errNoSubject {
		return false, nil
	}
	if err := cmp.Or(r.failed[key], r.paused); err != nil {
		return false, err
	}
	_, err := r.client.SubjectVersions(sr.WithParams(ctx, sr.ShowDeleted), key.part.Subject(key.topic))
	switch status := statusOf(err); {
	case err == nil:
		r.subjects.Add(key, true, entryCost)
		return true, nil
	case status == http.StatusNotFound, status == http.StatusForbidden:
		r.noteFailure(key, errNoSubject)
		return false, nil
	case ctx.Err() == nil:
		r.noteFailure(key, err)
	}
	return false, err
}
