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
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

const (
	maxSchemaBytes = 1 << 20 // of the text of a schema with its references, and of all schemas in the cache
	minSchemaBytes = 1 << 10 // that an entry of the cache counts as
	maxReferences  = 100
	maxAnswer      = 8 << 20  // the bytes of a response with one schema, in which JSON can write six bytes for one
	maxList        = 32 << 20 // the bytes of a response that lists subjects or schemas
	maxKnown       = 256      // ids, and subjects, that a Registry remembers
	entryCost      = 400      // the memory for one of them
	maxDecoded     = 32 << 20 // the estimated memory for one record
	valueCost      = 64       // the estimated memory for one decoded value, without its name

	requestTimeout = 5 * time.Second // shorter than that of a page, which can then still show the bytes
	fetchTimeout   = time.Minute     // for a schema with all its references
	// Other binary data can look like a schema id. After maxFailures, the registry is not asked until failuresKept has
	// passed since the first one.
	maxFailures  = 20
	failuresKept = 10 * time.Second
)

// schema decodes the records of one schema id.
type schema struct {
	format string
	growth int                                          // the most memory that one byte of a record needs when it is decoded, apart from defaults
	toJSON func(data []byte, limit int) ([]byte, error) // errTooLong if it needs more bytes than limit
}

// Registry is a client of a schema registry, with a cache. It is safe for concurrent use.
type Registry struct {
	client   *sr.Client // for records, with tight limits
	api      *sr.Client
	name     string // for messages
	builtIn  bool
	compiled *Cache
	entries  atomic.Int32 // of the maps below

	busy        chan struct{} // a lock for the fields below; it is held during IO
	known       map[reference]digest
	subjects    map[string]bool // whether they exist; see hasSubject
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
		busy: make(chan struct{}, 1), known: map[reference]digest{}, subjects: map[string]bool{},
		failed: map[reference]error{}, failures: map[string]int{}}
}

// API returns a client for all routes of the registry. Only their contexts limit the time of its requests.
func (r *Registry) API() *sr.Client { return r.api }

// String names the registry in a sentence.
func (r *Registry) String() string { return r.name }

// Cached returns the approximate bytes that r keeps, without those of its Cache.
func (r *Registry) Cached() int { return int(r.entries.Load()) * entryCost }

// NewRegistry returns a client for an address, which may have a user and a password. It returns nil for "".
func NewRegistry(address string, transport http.RoundTripper) (*Registry, error) {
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
	return newRegistry("the registry at "+u.Host, NewCache(), transport, requestTimeout, append(opts, sr.URLs(u.String()))...), nil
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

// Decode returns a key or a value as JSON, and a description of its schema. It returns the data unchanged if that names
// no schema, if r is nil, and with an error.
func (r *Registry) Decode(ctx context.Context, f Field) (decoded []byte, description string, err error) {
	return r.DecodeWithin(ctx, f, func(int) error { return nil })
}

// DecodeWithin is like Decode. It calls reserve with the estimated memory before it decodes, and stops at its error.
func (r *Registry) DecodeWithin(ctx context.Context, f Field, reserve func(bytes int) error) (decoded []byte, description string, err error) {
	if r == nil {
		return f.data, "", nil
	}
	if _, _, ok := f.split(); !ok {
		return f.data, "", nil
	}
	if r.builtIn {
		return r.decodeUnasked(ctx, f, reserve)
	}
	return r.decode(ctx, f, reserve)
}

// decode decodes a field that names a schema.
func (r *Registry) decode(ctx context.Context, f Field, reserve func(int) error) (decoded []byte, description string, err error) {
	data := f.data
	id, rest, _ := f.split()
	defer func() {
		if p := recover(); p != nil { // a mistake in a parser must not end a broker
			decoded, description, err = data, "", fmt.Errorf("cannot decode with schema %s: %v", id, p)
		}
	}()
	s, err := r.schema(ctx, id)
	if err != nil {
		return data, "", fmt.Errorf("cannot use schema %s of %s: %w", id, r.name, r.Reason(err))
	}
	description = fmt.Sprintf("%s schema %s", s.format, id)
	if most := maxDecoded / s.growth; len(data) > most {
		return data, "", fmt.Errorf("klamm decodes at most %d bytes with %s", most, description)
	}
	memory := max(len(data), 1) * s.growth
	if err := reserve(memory); err != nil {
		return data, "", err
	}
	if s.format == protobufFormat {
		rest = f.withPosition(rest)
	}
	decoded, err = s.toJSON(rest, memory)
	// The defaults of Protobuf take no bytes in a record. Their worst case would rule out most records of a wide message.
	for errors.Is(err, errTooLong) && memory <= maxDecoded/4 {
		if err := reserve(memory); err != nil {
			return data, "", err
		}
		memory *= 2
		decoded, err = s.toJSON(rest, memory)
	}
	if err != nil {
		return data, "", fmt.Errorf("cannot decode with %s: %w", description, err)
	}
	return decoded, description, nil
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
	r.entries.Store(int32(len(r.known) + len(r.subjects) + len(r.failed)))
	<-r.busy
}

var errFlooded = errors.New("many other schemas have just failed; try again in some seconds")

// schema returns a schema from the cache or the registry. The schema of an id never changes.
func (r *Registry) schema(ctx context.Context, id reference) (*schema, error) {
	if err := r.lock(ctx); err != nil {
		return nil, err
	}
	defer r.unlock()
	if s := r.compiled.get(r.known[id]); s != nil {
		return s, nil
	}
	if err := cmp.Or(r.failed[id], r.paused); err != nil {
		return nil, err
	}
	if r.failures[r.flooder(id)] >= maxFailures {
		return nil, errFlooded
	}
	s, sum, err := r.fetch(ctx, id)
	if err != nil {
		if ctx.Err() == nil {
			r.noteFailure(id, err)
		}
		return nil, err
	}
	if len(r.known) >= maxKnown {
		clear(r.known)
	}
	r.known[id] = sum
	return s, nil
}

// flooder returns the key under which the failure of an id counts. In the built-in registry, binary keys must not keep
// the values from being decoded.
func (r *Registry) flooder(id reference) string {
	if r.builtIn {
		return id.subject
	}
	return ""
}

func (r *Registry) noteFailure(id reference, err error) {
	if len(r.failed) == 0 {
		r.failedSince = time.Now()
	}
	r.failed[id] = err
	r.failures[r.flooder(id)]++
	if isUnavailable(err) {
		r.paused = err
	}
}

// isUnavailable reports whether other requests would fail in the same way.
func isUnavailable(err error) bool {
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

// source is the text of a schema, and the name by which others refer to it.
type source struct{ name, text string }

// fetch reads and compiles a schema. It also returns its key in the cache.
func (r *Registry) fetch(ctx context.Context, id reference) (*schema, digest, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	found, err := r.find(ctx, id)
	if err != nil {
		return nil, digest{}, err
	}
	if found.Type == sr.TypeJSON { // its records are JSON already
		return r.compiled.compile(ctx, found.Type, nil)
	}
	c, within := collector{client: r.client, seen: map[string]bool{}}, ""
	if len(found.References) > 0 && !r.builtIn {
		within = r.contextOf(ctx, id)
	}
	if err := c.add(ctx, fmt.Sprint("schema-", id), within, found); err != nil {
		return nil, digest{}, err
	}
	return r.compiled.compile(ctx, found.Type, c.sources)
}

// find reads the text of a schema.
func (r *Registry) find(ctx context.Context, ref reference) (sr.Schema, error) {
	if ref.guid != "" {
		found, err := r.client.SchemaByGUID(ctx, ref.guid)
		return found.Schema, err
	}
	if r.builtIn { // it has no contexts
		return r.client.SchemaByID(ctx, ref.id)
	}
	found, err := r.client.SchemaByID(sr.WithParams(ctx, sr.Subject(ref.subject)), ref.id)
	// Producers may name subjects in other ways. Some registries then do not know the id under this one, or refuse it.
	if refused, ok := errors.AsType[*sr.ResponseError](err); ok && refused.StatusCode < http.StatusInternalServerError && ref.subject != "" {
		return r.client.SchemaByID(ctx, ref.id)
	}
	return found, err
}

// contextOf returns the context of a schema as the prefix of subjects, such as ":.eu:". It returns "" for the default
// context, and for registries without contexts.
func (r *Registry) contextOf(ctx context.Context, ref reference) string {
	if ref.guid != "" {
		ids, _ := r.client.SchemaIDsByGUID(ctx, ref.guid)
		if len(ids) == 0 || slices.ContainsFunc(ids, func(id sr.ContextID) bool { return id.Context == "." }) {
			return ""
		}
		return ":" + ids[0].Context + ":"
	}
	versions, _ := r.client.SchemaVersionsByID(sr.WithParams(ctx, sr.Subject(ref.subject)), ref.id)
	if len(versions) == 0 {
		return ""
	}
	return contextPrefix(versions[0].Subject)
}

func contextPrefix(subject string) string {
	if rest, ok := strings.CutPrefix(subject, ":."); ok {
		name, _, _ := strings.Cut(rest, ":")
		return ":." + name + ":"
	}
	return ""
}

// collector reads the references of a schema.
type collector struct {
	client  *sr.Client
	seen    map[string]bool
	sources []source // each after its references
	size    int
}

// add adds a schema of the context within. Its references belong to that, too, unless they name another.
func (c *collector) add(ctx context.Context, name, within string, s sr.Schema) error {
	c.seen[name] = true
	if c.size += len(s.Schema); c.size > maxSchemaBytes || len(c.seen) > maxReferences {
		return fmt.Errorf("it has more than %d bytes or %d references", maxSchemaBytes, maxReferences)
	}
	for _, ref := range s.References {
		if c.seen[ref.Name] {
			continue
		}
		if contextPrefix(ref.Subject) == "" {
			ref.Subject = within + ref.Subject
		}
		// Records outlive the versions that their schemas refer to.
		found, err := c.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
		if err != nil {
			return err
		}
		if err := c.add(ctx, ref.Name, contextPrefix(ref.Subject), found.Schema); err != nil {
			return err
		}
	}
	c.sources = append(c.sources, source{name, s.Schema})
	return nil
}
