package ops

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/tools/schemas"
)

const (
	// registryWait is how long a broker may work on a request of the registry, which can wait for a new leader.
	registryWait = 10 * time.Second
	// offKept is how long a registry that is off is not asked again. The start of any broker can turn it on.
	offKept = 10 * time.Second
)

// registryTransport carries the REST API of klamm's own schema registry over a client's connections, with its login.
type registryTransport struct {
	client *Client
	broker atomic.Pointer[kgo.Broker] // that has answered last
	offAt  atomic.Pointer[time.Time]  // when the registry was found to be off; nil if it was not
}

// undoKey is the key of a *string in the context of a request, which gets the id of the request's undo entry.
type undoKey struct{}

// RoundTrip implements http.RoundTripper.
func (t *registryTransport) RoundTrip(req *http.Request) (_ *http.Response, err error) {
	asked := klammapi.RegistryRequest{Method: req.Method, URI: req.URL.RequestURI()}
	if req.Body != nil {
		defer req.Body.Close()
		if asked.Body, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
		// The library escapes <, > and & for HTML, which can make a legal schema too long.
		_ = (*jsontext.Value)(&asked.Body).Format() // an empty body stays as it is
	}
	// A broker closes the connection at a request that it cannot hold, which would not tell the reason.
	if len(asked.Body) > klammapi.RegistryBodyMax {
		return nil, &Error{Kind: Failed, Next: "Make the schema smaller.", Text: fmt.Sprintf(
			"the request has %d bytes, but the schema registry takes at most %d MiB, with a schema of at most %d MiB",
			len(asked.Body), klammapi.RegistryBodyMax>>20, klammapi.SchemaMax>>20)}
	}
	offAt := t.offAt.Load()
	if offAt != nil && time.Since(*offAt) < offKept {
		return nil, schemas.ErrOff
	}
	answer, lost, err := t.ask(req.Context(), asked)
	if lost && req.Method == http.MethodGet && req.Context().Err() == nil { // a read may be repeated, a change may not
		answer, _, err = t.ask(req.Context(), asked)
	}
	switch {
	case IsRegistryOff(err), err != nil && offAt != nil: // a lost request must not bother those who have no registry
		t.offAt.Store(new(time.Now()))
		return nil, schemas.ErrOff
	case err != nil:
		return nil, err
	}
	t.offAt.Store(nil)
	if undo, ok := req.Context().Value(undoKey{}).(*string); ok {
		*undo = answer.Undo
	}
	return &http.Response{StatusCode: answer.Status, Header: http.Header{}, Request: req,
		Body: io.NopCloser(bytes.NewReader(answer.Body)), ContentLength: int64(len(answer.Body))}, nil
}

// ask sends one request. lost reports that a broker has not answered it.
func (t *registryTransport) ask(ctx context.Context, asked klammapi.RegistryRequest) (
	answer klammapi.RegistryResponse, lost bool, err error) {
	broker := t.broker.Load()
	if broker == nil {
		if broker, err = t.choose(ctx); err != nil {
			return answer, false, err
		}
		t.broker.Store(broker)
	}
	body, _ := json.Marshal(asked) // it has only strings and bytes
	resp, err := broker.Request(ctx, &wire.OwnRequest{Path: klammapi.SchemaRegistryPath, Body: body,
		WaitMs: int32(registryWait.Milliseconds())})
	if err != nil {
		t.broker.Store(nil)
		return answer, true, t.client.Conn.Failed("ask the schema registry", err)
	}
	if resp.(*wire.OwnResponse).Status == http.StatusNotFound {
		return answer, false, schemas.ErrOff
	}
	err = decodeOwn(resp, "the broker", &answer)
	return answer, false, err
}

// choose returns a broker that answers. It begins with the named one that has answered last, whose connection is open.
func (t *registryTransport) choose(ctx context.Context) (*kgo.Broker, error) {
	c := t.client
	seeds, last := c.Conn.Kafka.SeedBrokers(), int(c.Conn.lastSeed.Load())
	var first error
	for _, broker := range slices.Concat(seeds[last:], seeds[:last], c.Conn.Kafka.DiscoveredBrokers()) {
		limited, cancel := context.WithTimeout(ctx, seedTimeout)
		served, err := newHello().RequestWith(limited, broker)
		cancel()
		if err != nil {
			first = cmp.Or(first, err)
			continue
		}
		if !slices.ContainsFunc(served.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == wire.OwnAPIKey }) {
			return nil, schemas.ErrOff
		}
		return broker, nil
	}
	return nil, c.Conn.Failed("ask the schema registry", first)
}
