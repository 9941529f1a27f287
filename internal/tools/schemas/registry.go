// Package schemas converts records in Avro or Protobuf to JSON and back, with the schemas of a schema registry.
//
// Such a record begins with a zero byte and the id of its schema, or has the id in a header, as Confluent's serializers
// write it. Brokers run this code for the console, and clients choose both records and schemas. So all sizes are
// limited.
package schemas

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"klamm/internal/base/lru"
)

const (
	maxAnswer = 8 << 20  // the bytes of a response with one schema, in which JSON can write six bytes for one
	maxList   = 32 << 20 // the bytes of a response that lists subjects or schemas
	maxKnown  = 10_000   // ids, and subjects, that a Registry remembers
	entryCost = 400      // the memory for one of them

	requestTimeout = 5 * time.Second // shorter than that of a page, which can then still show the bytes
	fetchTimeout   = time.Minute     // for a schema with all its references
	// Other binary data can look like a schema id. After maxFailures, the registry is not asked until failuresKept has
	// passed since the first one.
	maxFailures  = 20
	failuresKept = 10 * time.Second
)

// Registry is a client of a schema registry, with a cache. It is safe for concurrent use.
type Registry struct {
	client   *sr.Client // for records, with tight limits
	api      *sr.Client
	name     string // for messages
	builtIn  bool
	compiled *Cache
	known    *lru.Cache[reference, *Schema]
	subjects *lru.Cache[reference, bool] // those that exist; see hasSubject
	entries  atomic.Int32                // of failed

	busy        chan struct{} // a lock for the fields below; it is held during IO
	failed      map[reference]error
	failures    map[string]int // see flooder
	paused      error          // the reason why the registry is not asked now
	failedSince time.Time
}

func newRegistry(name string, compiled *Cache, transport http.RoundTripper, timeout time.Duration,
	opts ...sr.ClientOpt) *Registry {
	open := func(limit int64, timeout time.Duration) *sr.Client {
		web := &http.Client{Transport: limitedAnswers{transport, limit}, Timeout: timeout}
		client, _ := sr.NewClient(append(slices.Clip(opts), sr.UserAgent("klamm"), sr.HTTPClient(web))...) // it has a URL
		return client
	}
	return &Registry{client: open(maxAnswer, timeout), api: open(maxList, 0), name: name, compiled: compiled,
		busy: make(chan struct{}, 1), known: lru.New[reference, *Schema](maxKnown * entryCost),
		subjects: lru.New[reference, bool](maxKnown * entryCost),
		failed:   map[reference]error{}, failures: map[string]int{}}
}

// API returns a client for all routes of the registry. Only their contexts limit the time of its requests.
func (r *Registry) API() *sr.Client { return r.api }

// String names the registry in a sentence.
func (r *Registry) String() string { return r.name }

// Cached returns the approximate bytes that r keeps, without those of its Cache.
func (r *Registry) Cached() int {
	return r.known.Bytes() + r.subjects.Bytes() + int(r.entries.Load())*entryCost
}

// NewRegistry returns a client for an address, which may have a user and a password. It returns nil for "".
func NewRegistry(address string, transport http.RoundTripper, compiled *Cache) (*Registry, error) {
	if address == "" {
		return nil, nil
	}
	u, err := url.Parse(address)
	switch {
	case strings.Count(address, "://") > 1:
		return nil, errors.New("the schema registry has several addresses; give one, such as that of its load balancer")
	case strings.Contains(address, "://") && strings.Contains(address, "@") && (err != nil || u.User == nil):
		return nil, errors.New("the password in the address of the schema registry needs escapes: " +
			"write %2F for /, %3F for ?, %23 for # and %25 for %")
	}
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("the address of the schema registry must look like http://registry:8081") // err may have the password
	}
	var opts []sr.ClientOpt
	if password, ok := u.User.Password(); ok {
		opts = append(opts, sr.BasicAuth(u.User.Username(), password))
	}
	if u.User = nil; u.Path == "/" {
		u.Path = ""
	}
	return newRegistry("the registry at "+u.Host, compiled, transport, requestTimeout,
		append(opts, sr.URLs(u.String()))...), nil
}

type limitedAnswers struct {
	next  http.RoundTripper
	limit int64
}

func (l limitedAnswers) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := l.next.RoundTrip(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, l.limit)
	}
	return resp, err
}

// lock waits for r.busy, and forgets old failures.
func (r *Registry) lock(ctx context.Context) error {
	select {
	case r.busy <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if len(r.failed) > 0 && time.Since(r.failedSince) > failuresKept {
		clear(r.failed)
		clear(r.failures)
		r.paused = nil
	}
	return nil
}

func (r *Registry) unlock() {
	r.entries.Store(int32(len(r.failed)))
	<-r.busy
}

var errFlooded = errors.New("many other schemas have just failed; try again in some seconds")

// schema returns a schema from the cache or the registry. The schema of an id never changes.
func (r *Registry) schema(ctx context.Context, id reference) (*Schema, codec, error) {
	if s, c := r.cached(id); c != nil {
		return s, c, nil
	}
	if err := r.lock(ctx); err != nil {
		return nil, nil, err
	}
	defer r.unlock()
	if s, c := r.cached(id); c != nil {
		return s, c, nil
	}
	if err := cmp.Or(r.failed[id], r.paused); err != nil {
		return nil, nil, err
	}
	if r.failures[r.flooder(id)] >= maxFailures {
		return nil, nil, errFlooded
	}
	s, c, err := r.fetch(ctx, id)
	if err != nil {
		if ctx.Err() == nil {
			r.noteFailure(id, err)
		}
		return nil, nil, err
	}
	r.known.Add(id, s, entryCost)
	return s, c, nil
}

// cached returns a nil codec for a schema that is not in the caches.
func (r *Registry) cached(id reference) (*Schema, codec) {
	switch s, ok := r.known.Get(id); {
	case !ok:
		return nil, nil
	case s.Format == JSON:
		return s, jsonCodec{title: s.title}
	default:
		return s, r.compiled.get(s.key)
	}
}

// flooder returns the key under which the failure of an id counts. In the built-in registry, binary keys must not keep
// the values from being decoded.
func (r *Registry) flooder(id reference) string {
	if r.builtIn {
		return id.subject()
	}
	return ""
}

func (r *Registry) noteFailure(id reference, err error) {
	if len(r.failed) == 0 {
		r.failedSince = time.Now()
	}
	r.failed[id] = err
	r.failures[r.flooder(id)]++
	if IsUnavailable(err) {
		r.paused = err
	}
}

// IsUnavailable reports whether other requests would fail in the same way.
func IsUnavailable(err error) bool {
	_, unreachable := errors.AsType[*url.Error](err)
	return unreachable || statusOf(err) == http.StatusServiceUnavailable
}

// statusOf returns the HTTP status of a refusal, or 0.
func statusOf(err error) int {
	if refused, ok := errors.AsType[*sr.ResponseError](err); ok {
		return refused.StatusCode
	}
	return 0
}
