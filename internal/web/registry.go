package web

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/loglevel"
	"klamm/internal/broker/registry"
	"klamm/internal/broker/registry/coordinator"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// RegistryOptions configures a Registry.
type RegistryOptions struct {
	Log     *slog.Logger
	Do      func(context.Context, coordinator.Client, klammapi.RegistryRequest, coordinator.Receiver) klammapi.RegistryResponse
	Watcher RegistryWatcher
	// IsUp reports whether the broker can still reach the others.
	IsUp      func() bool
	At        netip.Addr // of schema.registry.listen
	Listeners []Listener
	// CertFile and KeyFile are web.tls.cert and web.tls.key; "" for none.
	CertFile, KeyFile string
	Open              bool           // schema.registry.open
	Hosts             []string       // web.hosts
	Memory            *budget.Budget // of all clients
}

// A RegistryWatcher follows the clients of a Registry; clients.Registry implements it.
type RegistryWatcher interface {
	// NoteSchemaStranger gets the clients that are not admitted, and NoteSchemaResponse the responses to the others.
	NoteSchemaStranger(coordinator.Client, klammapi.RegistryResponse, error)
	NoteSchemaResponse(coordinator.Client, klammapi.RegistryRequest, klammapi.RegistryResponse)
}

// Registry is a broker's end of the schema registry's REST API. Its gate admits clients as a Kafka listener does: with
// its users, tokens and certificates.
type Registry struct {
	o       RegistryOptions
	gate    gate
	tls     *tls.Config // nil without TLS
	handler http.Handler
}

// NewRegistry returns a Registry, which answers once it is added to a RegistryAddress.
func NewRegistry(o RegistryOptions) (*Registry, error) {
	r := &Registry{o: o, gate: newGate(o.Listeners, o.At, o.Log)}
	r.tls = r.gate.used.ServerTLS
	if o.CertFile != "" && !r.gate.used.NeedsCertificate {
		c, err := openCertificate(o.CertFile, o.KeyFile, o.Log)
		if err != nil {
			return nil, err
		}
		r.tls = c.config()
	}
	r.handler = recovering(o.Log, http.HandlerFunc(r.serve))
	switch {
	case o.At.IsLoopback(), !o.Open && r.gate.used.Bound.Addr().IsLoopback():
	case r.gate.used.isAnonymous():
		o.Log.Warn("the schema registry is open to the network without authentication: everybody who can connect has the "+
			"permissions of User:ANONYMOUS. It asks for logins if a listener has SASL", "address", o.At)
	case r.tls == nil:
		o.Log.Warn("the schema registry gets passwords and tokens in clear text; use SASL_SSL, or set web.tls.cert",
			"address", o.At)
	}
	return r, nil
}

func (r *Registry) serve(rw http.ResponseWriter, req *http.Request) {
	client, err := r.admit(req)
	if err != nil {
		resp := registry.ResponseOf(asRegistryError(err))
		r.o.Watcher.NoteSchemaStranger(client, resp, err)
		refuse(rw, req, resp)
		return
	}
	memory := r.o.Memory.Client(client.Name())
	defer memory.GiveAllAndClose()
	reserve := reserveFor(req, memory)
	q := klammapi.RegistryRequest{Method: req.Method, URI: req.URL.RequestURI()}
	if q.Method == http.MethodHead {
		q.Method = http.MethodGet
	}
	if q.Body, err = readRegistryBody(rw, req, reserve); err != nil {
		resp := registry.ResponseOf(err)
		r.o.Watcher.NoteSchemaResponse(client, q, resp)
		refuse(rw, req, resp)
		return
	}
	hasBegun := false
	resp := r.o.Do(req.Context(), client, q, coordinator.Receiver{
		Reserve: func(bytes int) error { return reserve(responseCost * bytes) },
		Piece: func(body []byte) error {
			hasBegun = true
			rw.Header().Set("Content-Type", registryMediaType)
			_, err := rw.Write(body)
			return err
		},
	})
	r.o.Watcher.NoteSchemaResponse(client, q, resp)
	switch {
	case !hasBegun:
		writeRegistryResponse(rw, resp)
	case resp.Status == http.StatusOK:
		_, _ = rw.Write(resp.Body) // the client has gone
	default:
		panic(http.ErrAbortHandler) // the client must not take the pieces for the whole
	}
}

// admit returns the client of a request.
func (r *Registry) admit(req *http.Request) (coordinator.Client, error) {
	from, _ := netip.ParseAddrPort(req.RemoteAddr)
	software := cmp.Or(req.Header.Get("Confluent-Client-Version"), req.UserAgent())
	client := coordinator.Client{Host: from.Addr().Unmap().String(), ID: loglevel.Clip(software, 100),
		IsApplication: software != wire.OwnSoftware && !isBrowser(req)}
	if err := r.gate.checkReach(req, "this schema registry", "schema.registry.open=true"); err != nil && !r.o.Open {
		return client, err
	}
	if r.tls != nil && isExposed(req) {
		return client, registry.Errorf(http.StatusForbidden, "This schema registry needs TLS. Use https:// in its URL.")
	}
	if err := r.checkBrowser(req); err != nil {
		return client, err
	}
	var err error
	client.Principal, err = r.gate.identify(req)
	return client, err
}

// asRegistryError turns a refusal of the gate into sentences.
func asRegistryError(err error) error {
	if refused, ok := errors.AsType[*klammapi.Refusal](err); ok {
		return registry.Errorf(registry.Code(refused.Status), "%s%s.", strings.ToUpper(refused.Text[:1]), refused.Text[1:])
	}
	return err
}

func isBrowser(req *http.Request) bool {
	return req.Header.Get("Origin") != "" || strings.HasPrefix(req.UserAgent(), "Mozilla/")
}

// checkBrowser keeps the pages of other sites from using the registry through a visitor's browser, directly or by DNS
// rebinding. Applications may use any name for it.
func (r *Registry) checkBrowser(req *http.Request) error {
	if err := new(http.CrossOriginProtection).Check(req); err != nil {
		return registry.Errorf(http.StatusForbidden, "Pages of other sites cannot change the schema registry.")
	}
	names := access{hosts: r.o.Hosts}
	isKnown := names.isOurs(req.Host) || len(names.hosts) > 0 && names.answersTo(req.Host)
	if isBrowser(req) && !isKnown && r.gate.used.isAnonymous() {
		return registry.Errorf(http.StatusMisdirectedRequest, "The schema registry needs no login, so it only answers browsers "+
			"for names that it knows. Use the address of the machine, or add %s to web.hosts.", hostOf(req.Host))
	}
	return nil
}

const (
	// smallBody is the size up to which the limit of connections also limits the memory.
	smallBody = coordinator.SmallResponse
	// bodyCost is the memory of a byte in a body, with its copies while it is decoded and forwarded.
	bodyCost = 8
	// responseCost is the same for a response, which may come from the leader in a frame.
	responseCost = 2
	// memoryWait is the time for which a request waits for memory.
	memoryWait = 15 * time.Second
)

// reserveFor returns the function with which a request waits for memory. One that needs more than any client may have
// takes the most, so that the limits of the registry hold on a small broker, too.
func reserveFor(req *http.Request, memory *budget.Account) func(bytes int) error {
	return func(bytes int) error {
		return memory.Wait(req.Context(), min(int64(bytes), memory.Most()-memory.Used()), memoryWait)
	}
}

// readRegistryBody reads a body of any media type, because people who use curl often leave that out. It reserves all
// memory at once: requests that had a part each would wait for each other.
func readRegistryBody(rw http.ResponseWriter, req *http.Request, reserve func(int) error) ([]byte, error) {
	if req.ContentLength > registry.BodyMax {
		return nil, registry.ErrBodyTooLarge
	}
	var body bytes.Buffer
	_, err := io.CopyN(&body, req.Body, smallBody)
	if err == nil {
		size := req.ContentLength
		if size < 0 {
			size = registry.BodyMax
		}
		refused := reserve(bodyCost * int(size))
		_ = http.NewResponseController(rw).SetReadDeadline(time.Now().Add(bodyTime)) // the wait is not the client's fault
		if refused != nil {
			return nil, refused
		}
		_, err = io.CopyN(&body, req.Body, registry.BodyMax+1-smallBody)
	}
	switch err {
	case nil:
		return nil, registry.ErrBodyTooLarge
	case io.EOF:
		return body.Bytes(), nil
	}
	return nil, registry.Errorf(http.StatusBadRequest, "Cannot read the body: %v.", err)
}

// discardMax limits what is read of a refused body.
const discardMax = 16 * registry.BodyMax

// refuse answers with an error. It reads the body first, because a client that is still sending would only see that its
// connection is reset.
func refuse(rw http.ResponseWriter, req *http.Request, resp klammapi.RegistryResponse) {
	_, _ = io.CopyN(io.Discard, req.Body, discardMax)
	challenge(rw, resp.Status)
	writeRegistryResponse(rw, resp)
}

const registryMediaType = "application/vnd.schemaregistry.v1+json"

func writeRegistryResponse(rw http.ResponseWriter, resp klammapi.RegistryResponse) {
	rw.Header().Set("Content-Type", registryMediaType)
	if resp.Undo != "" {
		rw.Header().Set("Klamm-Undo", resp.Undo)
	}
	rw.WriteHeader(resp.Status)
	_, _ = rw.Write(resp.Body) // the client has gone
}
