// Package web serves a broker's web address: probes, metrics, a read-only API and the console.
package web

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"net/url"
	"os"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"klamm/internal/base/budget"
	"klamm/internal/base/openfiles"
	"klamm/internal/base/panics"
	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/server/admin"
	"klamm/internal/tools/console"
)

// Options configures a Server.
type Options struct {
	Address *Address
	Log     *slog.Logger
	Hosts   []string // additional host names of the address; "*" for all
	Pprof   bool     // serve Go's profiles, on a loopback address only
	// Allows reports whether a principal may see a resource; nil without access rules.
	Allows Authorizer
	// Health and CaughtUp answer /readyz and /insyncz.
	Health, CaughtUp func() admin.Health
	Metrics          prometheus.Gatherer
	Admin            *admin.Server
	Console          Console
	Memory           *budget.Budget // of all clients
	MetricsToken     string         // web.metrics.token
	Open             []string       // web.open
	WithoutTLS       bool           // web.without.tls
}

// Server serves the web address of one broker. Only people who use the console can change the cluster through it.
type Server struct {
	o      Options
	access access
	gate   gate
	// Console is nil if it is off. It has to run while the Server runs.
	Console *console.Server
}

// New returns a server for an open address, which has all routes from now on, and so before the broker is ready.
func New(o Options) (*Server, error) {
	at := o.Address.o.Listener.Addr().(*net.TCPAddr)
	s := &Server{o: o, access: access{allows: o.Allows, hosts: o.Hosts, own: ownNames(o.Admin.Broker), loopback: at.IP.IsLoopback()}}
	if o.Pprof && !s.access.loopback {
		return nil, fmt.Errorf("--pprof exposes the memory of the process, so web.listen must be a loopback address, not %s", at)
	}
	s.gate = newGate(o.Console.Listeners, at.AddrPort().Addr().Unmap(), o.Log)
	o.Address.gate.Store(&s.gate)
	if !s.access.loopback && len(o.Open) > 0 {
		o.Log.Warn("web.open is set: everybody who can connect reads what User:ANONYMOUS may describe, such as the names of topics",
			"address", at.String(), "open", strings.Join(o.Open, ","))
	}
	if public, err := url.Parse(o.Console.URL); err == nil {
		s.access.proxy = hostOf(public.Host)
	}
	var err error
	if s.Console, err = s.newConsole(); err != nil {
		return nil, err
	}
	routes := recovering(o.Log, s.routes())
	o.Address.routes.Store(&routes)
	return s, nil
}

// ownNames returns the names of this machine and of the broker's listeners.
func ownNames(b admin.Broker) (names []string) {
	if name, err := os.Hostname(); err == nil {
		names = append(names, name)
	}
	for _, l := range b.Listeners {
		names = append(names, hostOf(l.Advertised))
	}
	return names
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	answers, lists := newAnswers(s.o.Memory), wait.NewTurns(busyMax)
	limited := func(build http.HandlerFunc) http.HandlerFunc { return answers.limited(lists, build) }
	for path, probe := range s.probes() { // also below the path of web.url
		mux.HandleFunc("GET "+path, probe)
	}
	mux.HandleFunc("GET /metrics", s.forScrapers(answers.limited(wait.NewTurns(1), s.serveMetrics)))
	for _, route := range s.o.Admin.Routes() {
		mux.HandleFunc("GET "+apiRoot+route.Path, s.forVisitors(limited(s.json(route))))
	}
	mux.HandleFunc("GET /api/v1/{$}", s.serveIndex)
	var all http.Handler = mux
	if s.Console == nil {
		mux.HandleFunc("GET /{$}", s.serveIndex)
	} else {
		pages := formsOnly(s.Console)
		if !s.gate.used.SASL {
			pages = s.access.forOurHosts(pages)
		}
		if s.o.Address.certificate != nil || s.gate.used.TLS != nil && !s.o.WithoutTLS {
			pages = withTLSOnly(pages)
		}
		if !s.o.Console.Open {
			pages = s.gate.forClients(pages)
		}
		all = withNotFoundPage(mux, pages)
		streams := newStreams(openfiles.Own().Web).limited(pages)
		for _, pattern := range s.Console.Patterns() {
			if console.IsStream(pattern) {
				mux.Handle(pattern, streams)
			} else {
				mux.Handle(pattern, pages)
			}
		}
	}
	if s.o.Pprof {
		mux.HandleFunc("GET /debug/pprof/", s.forOperators(untimed(pprof.Index)))
		mux.HandleFunc("GET /debug/pprof/profile", s.forOperators(untimed(pprof.Profile)))
		mux.HandleFunc("GET /debug/pprof/symbol", s.forOperators(pprof.Symbol))
		mux.HandleFunc("GET /debug/pprof/trace", s.forOperators(untimed(pprof.Trace)))
	}
	if s.Console != nil && s.Console.Path() != "" {
		all = withoutPath(s.Console.Path(), mux, all)
	}
	return s.withProbes(s.access.forHosts(all))
}

// withNotFoundPage lets the console tell a browser that an address is wrong. A pattern for all paths would hide from
// withoutPath which ones exist.
func withNotFoundPage(mux *http.ServeMux, pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, pattern := mux.Handler(r)
		isBrowser := r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html")
		if pattern == "" && isBrowser && !strings.HasPrefix(r.URL.Path, apiRoot) {
			pages.ServeHTTP(w, r)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// withoutPath removes the path of web.url from requests. A proxy may have done that already, and probes do not have it.
func withoutPath(path string, mux *http.ServeMux, next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if rest, ok := strings.CutPrefix(r.URL.EscapedPath(), path); ok && (rest == "" || rest[0] == '/') {
			inner, at := *r, *r.URL
			inner.URL, at.Path, at.RawPath = &at, cmp.Or(strings.TrimPrefix(at.Path, path), "/"), rest
			if _, pattern := mux.Handler(&inner); pattern != "" { // the path may also be a page's own, such as /console
				r = &inner
			}
		}
		next.ServeHTTP(rw, r)
	})
}

// recovering logs the panic of a handler in the broker's log, and closes its connection.
func recovering(log *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		defer func() {
			p := recover()
			if p == nil {
				return
			}
			if p != http.ErrAbortHandler {
				log.Error("a page caused a panic. Please report this bug", "path", r.URL.Path, "panic", fmt.Sprint(p), "stack", panics.Recovered(p))
			}
			panic(http.ErrAbortHandler)
		}()
		next.ServeHTTP(rw, r)
	})
}

// secured adds headers that keep other pages in a browser from using this address.
func secured(next http.Handler) http.Handler {
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		h := rw.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Frame-Options", "DENY")
		h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(rw, r)
	})
}

// serveIndex lists the pages of the web API.
func (s *Server) serveIndex(rw http.ResponseWriter, r *http.Request) {
	// The links are relative, because a proxy may serve this page below the path of web.url.
	root := "." + strings.Repeat("/..", strings.Count(r.URL.Path, "/")-1)
	var pages strings.Builder
	for _, route := range s.o.Admin.Routes() {
		if path := apiRoot + route.Path; !strings.Contains(path, "{") {
			fmt.Fprintf(&pages, "<li><a href=%q>%s</a> %s\n", root+path, path, route.About)
		}
	}
	var note string
	if s.Console == nil {
		note = "\n<p>The console is off: " + html.EscapeString(s.whyNoConsole()) + "."
	}
	rw.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprintf(rw, `<!doctype html><html lang="en"><meta charset="utf-8"><title>klamm broker %d</title>
<style>body{font:16px/1.5 system-ui,sans-serif;max-width:42em;margin:3em auto;padding:0 1em}code{background:#eee;padding:.1em .3em}</style>
<h1>klamm broker %d</h1>%s
<ul>
%s<li><a href="%[5]s/metrics">/metrics</a> for Prometheus
<li><a href="%[5]s/healthz">/healthz</a>, <a href="%[5]s/readyz">/readyz</a>, <a href="%[5]s/insyncz">/insyncz</a> for probes
</ul></html>
`, s.o.Admin.Broker.ID, s.o.Admin.Broker.ID, note, pages.String(), root)
}

// apiRoot begins the paths of the web API.
const apiRoot = "/api/v1"

func (s *Server) json(route admin.Route) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		status := http.StatusOK
		v, err := route.Get(r.Context(), s.access.call(r))
		if err != nil {
			status, v = errorAnswer(err)
		}
		text, err := json.MarshalIndent(v, "", "  ")
		if err != nil {
			http.Error(rw, "cannot encode the answer: "+err.Error(), http.StatusInternalServerError)
			return
		}
		countBuilt(rw, jsonCopies*len(text))
		rw.Header().Set("Content-Type", "application/json")
		rw.WriteHeader(status)
		_, _ = rw.Write(append(text, '\n')) // into memory
	}
}

// jsonCopies covers a value, its JSON, and the indented JSON.
const jsonCopies = 3

// errorAnswer returns the status and the JSON value for an error.
func errorAnswer(err error) (status int, v any) {
	return klammapi.StatusOf(err), map[string]string{"error": err.Error()}
}
