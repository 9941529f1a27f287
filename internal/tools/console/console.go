// Package console is the web console: pages with the problems of a cluster and their next steps. The server renders
// whole pages, and a small script updates them. All data comes over Kafka's protocol with the permissions of the user,
// so the authorizer decides as for every client.
package console

import (
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/base/httpclient"
	"klamm/internal/base/lazy"
	turns "klamm/internal/base/wait" // the templates have a function wait
	"klamm/internal/klammapi"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

//go:embed assets pages
var files embed.FS

// Options are the settings of the console.
type Options struct {
	// Connect opens a client of the cluster with a user's login. If NeedsLogin is false, the login is empty.
	Connect    func(ctx context.Context, l Login) (*ops.Client, error)
	NeedsLogin bool // clients must log in, so users of the console must, too
	// Changes allows changes. Without it, the console refuses every request that changes something.
	Changes bool
	// URL is web.url, or "".
	URL string
	// Masks are the entries of web.mask.
	Masks []string
	// Registry is the address of another schema registry than the cluster's own, or "".
	Registry string
	// HasACLs reports whether the brokers have an authorizer.
	HasACLs bool
	// Provider is where people can sign in instead; nil for none.
	Provider *Provider
	// Outside carries the requests to Registry and Provider; nil for one with the system's CAs.
	Outside http.RoundTripper
	// Audit records a change that brokers do not record themselves; nil for no audit.
	Audit func(klammapi.Change)
	// Memory counts sessions, lists, records and pages; nil for no limit.
	Memory    *budget.Budget
	Engine    func() string // the metadata store that is in use, in readable form; it may be nil
	Cluster   string        // its name, or ""
	ClusterID string
	Version   string
	Log       *slog.Logger
	Now       func() time.Time
}

// Login is how a person logs in to the brokers: with a password, or with tokens.
type Login struct {
	User, Password string
	Token          func(ctx context.Context) (string, error) // nil for a password
}

// Server serves the console. It is an http.Handler.
type Server struct {
	o         Options
	site      site
	mux       *http.ServeMux
	patterns  []string // of mux
	sessions  sessions
	links     links
	registry  *ops.Registry // of Options.Registry; nil for none
	builtIn   registryProbe
	masks     []mask
	tails     atomic.Int32 // open ones
	downloads atomic.Int32 // running ones
	logins    *turns.Turns // see logIn
	pages     *pageTurns
	provider  *signIn // nil without an identity provider
	assets    map[string][]byte
	stamp     string // changes with the assets, so that browsers can cache them
}

// New returns a console. Run must run while the console serves.
func New(o Options) (*Server, error) {
	if o.Outside == nil {
		o.Outside = httpclient.Outside(nil)
	}
	s := &Server{o: o, assets: map[string][]byte{}, logins: turns.NewTurns(loginsMax), pages: newPageTurns()}
	s.sessions.init(o)
	var err error
	if s.site, err = parseSite(o); err != nil {
		return nil, err
	}
	if o.Provider != nil && o.NeedsLogin {
		s.provider = &signIn{transport: o.Outside, Provider: o.Provider, site: s.site}
	}
	if s.registry, err = ops.RegistryAt(o.Registry, o.Outside, schemas.NewBrokerCache()); err != nil {
		return nil, fmt.Errorf("web.schema.registry.url: %w", err)
	}
	if s.masks, err = parseMasks(o.Masks); err != nil {
		return nil, err
	}
	sum := sha256.New()
	err = fs.WalkDir(files, "assets", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := files.ReadFile(path)
		s.assets[strings.TrimPrefix(path, "assets/")] = text
		sum.Write(text)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.stamp = hex.EncodeToString(sum.Sum(nil))[:12]
	s.routes()
	return s, nil
}

// Run calls Tidy every minute. When ctx ends, it ends all sessions and returns.
func (s *Server) Run(ctx context.Context) error {
	defer s.sessions.endAll()
	for turns.Sleep(ctx, time.Minute) {
		s.Tidy(ctx, time.Now())
	}
	return nil
}

// Tidy ends sessions that are old or whose login is no longer valid, and forgets old previews and results.
func (s *Server) Tidy(ctx context.Context, now time.Time) {
	s.sessions.endOld(now)
	s.sessions.forgetOldIntents(now)
	s.sessions.endRefused(ctx)
}

// policy prevents a page from loading anything from other addresses.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'"

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("Referrer-Policy", "same-origin")
	if s.site.path != "" {
		w = &belowPath{ResponseWriter: w, site: s.site}
	}
	s.mux.ServeHTTP(w, r)
}

// Path returns the path below which browsers see the console, such as /kafka, or "". ServeHTTP wants requests without
// it.
func (s *Server) Path() string { return s.site.path }

// The patterns of the requests that last as long as a page is open or a download runs.
const (
	livePattern     = "GET /live"
	tailPattern     = "GET /topics/{topic}/tail"
	downloadPattern = "GET /topics/{topic}/download"
)

// IsStream reports whether the requests of a pattern last as long as a page is open or a download runs.
func IsStream(pattern string) bool {
	return pattern == livePattern || pattern == tailPattern || pattern == downloadPattern
}

func (s *Server) routes() {
	s.mux = http.NewServeMux()
	handle := func(pattern string, h http.Handler) {
		s.patterns = append(s.patterns, pattern)
		s.mux.Handle(pattern, h)
	}
	handle("GET /console/{file}", http.HandlerFunc(s.serveAsset))
	handle(manualImagePattern, http.HandlerFunc(serveManualImage))
	handle("GET /login", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.loginPage(w, r, http.StatusOK, r.FormValue("to"), "") }))
	handle("POST /login", s.site.sameSite(http.HandlerFunc(s.login)))
	handle("POST "+linkPath, s.site.sameSite(http.HandlerFunc(s.makeLink)))
	handle("GET "+linkPath, http.HandlerFunc(s.followLink))
	if s.provider != nil {
		handle("GET "+providerStart, http.HandlerFunc(s.toProvider))
		handle("GET "+providerReturn, http.HandlerFunc(s.fromProvider))
	}
	handle("POST /logout", s.site.sameSite(http.HandlerFunc(s.logout)))
	handle(livePattern, http.HandlerFunc(s.live))
	handle(tailPattern, http.HandlerFunc(s.serveTail))
	handle(downloadPattern, http.HandlerFunc(s.serveDownload))
	handle("GET /find", http.HandlerFunc(s.serveFind))
	for path, p := range views {
		handle("GET "+path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.page(w, r, p) }))
	}
	// It is not among the patterns, because only browsers should get a page for a wrong address.
	s.mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) { s.page(w, r, view{"manual", "", whole(noPage)}) })
	for path, kind := range changeForms {
		handle("GET "+path, s.servePreview(kind))
		handle("POST "+path, s.posted(false, sendForm))
	}
	handle(carryOutPattern, s.posted(true, confirm))
	handle("GET "+undoPath, s.servePreview(changeForm{"deletions", undoForm}))
	handle("POST "+undoPath, s.posted(true, undoNow))
}

// Patterns returns the patterns of the console's requests, for the mux of the whole web address.
func (s *Server) Patterns() []string { return s.patterns }

func (s *Server) serveAsset(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	text, ok := s.assets[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	kind := map[string]string{"css": "text/css; charset=utf-8", "js": "text/javascript; charset=utf-8", "svg": "image/svg+xml"}[name[strings.LastIndexByte(name, '.')+1:]]
	w.Header().Set("Content-Type", kind)
	if r.URL.RawQuery == s.stamp {
		w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	}
	_, _ = w.Write(text) // the browser has disconnected
}

// view is a page: a template, and the function that asks for its data.
type view struct {
	template string
	nav      string
	show     func(*request) builder
}

// request is one request for a page.
type request struct {
	context.Context
	*Server
	session  *session
	visitor  string // see visitorOf
	client   *ops.Client
	part     context.Context // for optional parts of the page; it ends earlier
	url      *url.URL
	path     func(string) string // values of the path's placeholders
	stars    []string            // see starsCookie
	from     string              // the address of the browser
	referrer string              // the page with the form, if one was posted

	parts *parts // of a page
	// The frame needs these parts, so each page has them.
	counts    *part[*klammapi.PartitionCounts]
	deletions *part[[]klammapi.Deletion]
}

func (r *request) query(name string) string { return r.url.Query().Get(name) }

// brokerID returns the broker in the path.
func (r *request) brokerID() (int32, error) {
	id, err := strconv.ParseInt(r.path("broker"), 10, 32)
	if err != nil {
		return 0, &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("%q is not a broker id", r.path("broker")), Next: "The Brokers page lists them."}
	}
	return int32(id), nil
}

// frame has the data around the page.
type frame struct {
	Page        any
	Nav         string
	Title       string
	Cluster     ops.Cluster
	ClusterName string // "" if it has none
	ClusterID   string
	Engine      string
	Version     string
	User        string
	CanChange   bool
	HasRegistry bool
	Waiting     int                       // deletions that wait
	counts      *klammapi.PartitionCounts // nil if unknown
	lists       *memory.Hold              // the answers of brokers that Page refers to
	Now         time.Time
	Note        *note
	Stamp       string
	Live        string // the address of this page for updates
	Failed      *failed
	Typed       url.Values       // the parameters of the address
	Begun       bool             // an early version was sent
	Silent      klammapi.Brokers // the page lacks their answers
	Dev         devBrokers

	// These fields are for the early versions of a late page.
	Awaits string          // names the brokers that have not answered; "" in the complete page
	Late   map[string]bool // the names of the missing parts
	Blank  bool            // not even this broker has answered
}

// Current returns the attribute of a link in the navigation if the page belongs to it.
func (f *frame) Current(nav string) template.HTMLAttr {
	if f.Nav == nav {
		return `aria-current="page"`
	}
	return ""
}

// Health returns the CSS class for the state of the cluster.
func (f *frame) Health() string {
	switch {
	case f.counts == nil:
		return "off"
	case f.counts.Leaderless > 0:
		return "bad"
	case f.counts.NotInSync > 0 || f.Waiting > 0 || len(f.Silent) > 0:
		return "warn"
	case f.Late["deletions"]:
		return "off"
	}
	return ""
}

// Brokers returns the number of brokers, and how many of them are up if some with copies are away.
func (f *frame) Brokers() string {
	up, all := len(f.Cluster.Brokers), len(f.Cluster.Brokers)
	if f.counts != nil {
		for id := range f.counts.Brokers {
			if !slices.Contains(f.Cluster.Brokers, id) {
				all++
			}
		}
	}
	if all = max(all, len(f.Dev)); up < all { // a broker without replicas is in no count
		return fmt.Sprintf("%d of %d brokers up", up, all)
	}
	return klammapi.Plural(all, "broker")
}

// Needs returns why the user cannot make a change that needs an operation on a topic, or "".
func (f *frame) Needs(t *ops.TopicReport, operation string) string {
	switch {
	case !f.CanChange:
		return "This console is read-only."
	case !t.Allows(operation):
		return fmt.Sprintf("Needs the permission %s on topic %s.", operation, t.Name)
	}
	return ""
}

// failed is the data of an error page.
type failed struct {
	Title, Text string
	Status      int
	Back        string // the page to return to; "" for none
	Ways        string // the page with the ways back of a deleted topic or group; "" for none
	cause       error
}

const (
	pageTimeout = 10 * time.Second // how long a page waits for brokers
	partTimeout = 2 * time.Second  // how long it waits for an optional part
)

// stuckDeletions returns the deletions that wait, to a builder. The page about deletions shows the error.
func (r *request) stuckDeletions() []klammapi.Deletion {
	return slices.DeleteFunc(slices.Clone(r.deletions.value()), func(d klammapi.Deletion) bool { return !d.IsStuck(r.o.Now()) })
}

func (s *Server) page(w http.ResponseWriter, r *http.Request, v view) {
	se := s.sessions.of(r)
	if se == nil {
		if s.o.NeedsLogin {
			http.Redirect(w, r, "/login?to="+url.QueryEscape(r.URL.RequestURI()), http.StatusSeeOther)
			return
		}
		s.broken(w, s.sessions.whyNoBroker())
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	asked := request{session: se, visitor: visitorOf(se, r), url: r.URL, path: r.PathValue, stars: starsOf(r),
		from: hostOf(r), parts: new(parts)}
	f := s.newFrame(v, asked)
	defer f.release()
	out := newPageBuffer(r.Context(), se)
	defer out.close()
	empty := *f
	early := func() *frame { return earlyFrame(empty, asked.parts, se.client.Conn.Awaited(versionsEvery/2)) }
	collect := func() { s.fill(ctx, v, asked, f) }
	if !isNavigation(r) {
		collect()
	} else if withPlaceholders(w, out, v.template, early, collect) {
		f.Begun = true
	}
	if out := se.intents.finished(r.URL.Query().Get(noteParameter)); out != nil {
		f.Note = &out.note
	}
	switch p, _ := f.Page.(topicPage); {
	case v.template == "preview": // the button must make the change that the person has read
		f.Live = ""
	case p.isStill(), v.template == "manual", v.template == "undo": // the last one reads logs and the bucket
		f.Live = ""
	case v.nav == "schemas": // they change rarely, and another registry may charge for requests
		f.Live = ""
	}
	s.send(w, r, out, v, f)
}

// send writes a page, or the rest of it after an early version.
func (s *Server) send(w http.ResponseWriter, r *http.Request, out *pageBuffer, v view, f *frame) {
	status := http.StatusOK
	text, err := out.renderOrRefuse(v.template, "frame.html", f)
	if err != nil && r.Context().Err() == nil {
		s.o.Log.Error("cannot render a page of the console", "page", r.URL.Path, "err", err)
	}
	if err != nil {
		text, status = []byte("<p>This page cannot be shown. The broker's log has the reason.</p>"), http.StatusInternalServerError
	} else if f.Failed != nil {
		status = f.Failed.Status
	} else if p, ok := f.Page.(*previewPage); ok {
		status = p.status
	}
	if !f.Begun {
		w.Header().Set("Content-Length", strconv.Itoa(len(text))) // chunks would need more writes
		w.WriteHeader(status)
	}
	_, _ = w.Write(text) // the browser has disconnected
}

// withQuery puts parameters before those of an address, so that they take precedence.
func withQuery(address, query string) string {
	path, rest, _ := strings.Cut(address, "?")
	return path + "?" + strings.Trim(query+"&"+rest, "&")
}

// newFrame returns a frame without the answers of brokers.
func (s *Server) newFrame(v view, asked request) *frame {
	engine := ""
	if s.o.Engine != nil {
		engine = s.o.Engine()
	}
	return &frame{Nav: v.nav, Engine: engine, Version: s.o.Version, User: asked.session.user, CanChange: s.o.Changes, Now: s.o.Now(), Stamp: s.stamp,
		ClusterName: s.o.Cluster, ClusterID: s.o.ClusterID, Live: asked.url.RequestURI(), Typed: asked.url.Query(),
		HasRegistry: s.hasRegistry()}
}

// fill collects the data of a page and its frame. asked has the session, the visitor, the address, the stars and empty
// parts. The caller must release the frame.
func (s *Server) fill(ctx context.Context, v view, asked request, f *frame) {
	defer s.sessions.weigh(asked.session)
	f.Dev = devBrokersOf(ctx)
	busy := s.pages.run(ctx, asked.visitor, func() {
		ctx, f.lists = asked.session.answers.Hold(ctx)
		s.fillNow(ctx, v, asked, f)
	})
	if busy != nil {
		f.Failed = &failed{Title: "The console is busy", Text: sentence(busy), Status: http.StatusServiceUnavailable}
	} else if err := f.lists.Seal(); err != nil {
		f.Page, f.Silent, f.Failed = nil, nil, failure(err)
	}
}

func (f *frame) release() { f.lists.Release() }

func (s *Server) fillNow(ctx context.Context, v view, asked request, f *frame) {
	r := &asked
	r.Context, r.Server, r.client = ctx, s, asked.session.client
	began := time.Now()
	var cancel context.CancelFunc
	r.part, cancel = context.WithTimeout(ctx, partTimeout)
	defer cancel()
	cluster, err := r.client.Conn.Cluster(ctx)
	if err != nil {
		f.Failed = failure(err)
		return
	}
	r.counts = begin(r, "counts", func() (*klammapi.PartitionCounts, error) { return r.client.Counts(r) })
	r.deletions = begin(r, "deletions", func() ([]klammapi.Deletion, error) { return r.client.Deletions(r.part) })
	r.beginProbe()
	build := v.show(r)
	r.parts.complete(f, func(f *frame) {
		f.Cluster, f.Waiting, f.HasRegistry = *cluster, len(r.stuckDeletions()), s.hasRegistry()
		if counts, err := r.counts.get(); err == nil {
			f.counts = counts
		}
		var err error
		if f.Page, err = build(); err != nil {
			f.Failed = failure(err)
		}
	})
	switch {
	case f.Failed == nil:
	case ops.NotFound.Is(f.Failed.cause):
		f.Failed = failure(r.client.ExplainMissing(r, f.Failed.cause))
	case ops.Denied.Is(f.Failed.cause):
		f.Failed = failure(r.client.ExplainRefusal(r, f.Failed.cause))
	}
	f.Silent = r.client.Conn.Silent(began)
}

func failure(err error) *failed {
	if ops.LacksMemory(err) {
		return &failed{Title: "There is not enough memory for this page", Text: sentence(err), Status: http.StatusServiceUnavailable}
	}
	out := &failed{Title: "This did not work", Text: sentence(err), Status: http.StatusBadGateway, cause: err}
	var e *ops.Error
	if errors.As(err, &e) {
		switch e.Kind {
		case ops.NotFound:
			out.Title, out.Status = "There is nothing here", http.StatusNotFound
			if e.Deleted {
				out.Title, out.Ways = e.Asked+" was deleted", waysAddress(e.Asked)
			}
		case ops.Denied:
			out.Title, out.Status = "You do not have the permission for this", http.StatusForbidden
		case ops.TimedOut:
			out.Title, out.Status = "The brokers do not answer", http.StatusGatewayTimeout
		case ops.Usage:
			out.Status = http.StatusBadRequest
		}
	}
	return out
}

var errNoBroker = errors.New("the console cannot connect to its broker")

func (s *Server) broken(w http.ResponseWriter, err error) {
	w.Header().Set("Refresh", "1")
	http.Error(w, capital(err.Error())+". This page retries by itself.", http.StatusServiceUnavailable)
}

// sentence returns the text of an error and its next step for a page.
func sentence(err error) string {
	var e *ops.Error
	if !errors.As(err, &e) {
		return capital(err.Error()) + "."
	}
	next := e.Next
	if isUnanswered(e) {
		next = "This page retries by itself."
	}
	return strings.TrimSpace(capital(e.Text) + ". " + next)
}

// isUnanswered reports whether a broker did not answer in time. The next step then names a flag, which a page lacks.
func isUnanswered(e *ops.Error) bool { return strings.Contains(e.Next, "--timeout") }

// opening matches the words with which klamm's messages begin.
var opening = lazy.Regexp(`^(?:an?|all|broker|brokers|cannot|compaction|could|entry|field|group|it|log|name|no|nothing|offset|` +
	`only|partition|schema|subject|that|the|there|these|this|too|topic|user|version|with|without|you|your) `)

// capital begins a message with a capital letter, unless it may begin with a name, whose spelling must not change.
func capital(s string) string {
	if !opening().MatchString(s) {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}
