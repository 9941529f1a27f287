package console

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/budget"
	"klamm/internal/base/connlimit"
	"klamm/internal/tools/connect"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/console/timeline"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemas"
)

const (
	cookieName  = "klamm_console"
	sessionLife = 12 * time.Hour
	idleLife    = 30 * time.Minute // a session without an open page
	maxSessions = 1000
)

// session is one user, or everyone if clients need no login.
type session struct {
	user     string
	client   *ops.Client
	budget   *budget.Budget                        // of the broker's clients; nil for no limit
	answers  *memory.Answers                       // counts what client receives
	cache    *ops.Cache                            // has the answers that client uses again
	token    func(context.Context) (string, error) // nil without tokens
	live     livePages
	records  *timeline.Counter
	registry *ops.Registry // the cluster's own, with the permissions of the user
	schemas  recentSchemas
	pace     movePace
	searches connect.Searches
	intents  *intents
	key      string // the value of its cookie; guarded by sessions.mu
	size     int    // as counted last; guarded by sessions.mu

	mu struct {
		sync.Mutex
		began, used time.Time
	}
}

// sessions has all sessions by the value of their cookie.
type sessions struct {
	o        Options
	done     chan struct{} // closed when the console ends
	compiled *schemas.Cache
	memory   *budget.Account // of all sessions; nil for no limit
	mu       struct {
		sync.Mutex
		byKey   map[string]*session
		shared  *session // of a cluster whose clients need no login
		failure error    // of the last attempt to open that
	}
}

func (s *sessions) init(o Options) {
	s.o, s.done, s.compiled = o, make(chan struct{}), schemas.NewBrokerCache()
	s.mu.byKey = map[string]*session{}
	if o.Memory != nil {
		s.memory = o.Memory.Sessions()
	}
}

func (s *sessions) open(ctx context.Context, l Login) (*session, error) {
	client, err := s.o.Connect(ctx, l)
	if err != nil {
		return nil, err
	}
	if _, err := client.Conn.Cluster(ctx); err != nil { // the first request logs in
		client.Close()
		return nil, err
	}
	se := &session{user: l.User, client: client, token: l.Token, records: timeline.NewCounter(client),
		registry: client.Registry(s.compiled), budget: s.o.Memory, intents: new(intents)}
	se.configureClient()
	se.mu.began, se.mu.used = time.Now(), time.Now()
	return se, nil
}

// loginsMax limits the logins at the same time. For each, the console is a client of the broker and derives a key from
// the password. That takes milliseconds of a processor, and needs no permission.
const loginsMax = 2

// logIn opens a session when it is the visitor's turn. Visitors take turns by their address.
func (s *Server) logIn(ctx context.Context, r *http.Request, l Login) (*session, error) {
	if !s.logins.Take(ctx, connlimit.Network(hostOf(r))) {
		return nil, context.Cause(ctx)
	}
	defer s.logins.Give()
	return s.sessions.open(ctx, l)
}

// hostOf returns the address of a browser.
func hostOf(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return host
}

// of returns the session of a request, or nil if the user must sign in.
func (s *sessions) of(r *http.Request) *session {
	se := s.find(r)
	if se == nil || se.token == nil {
		return se
	}
	if _, err := se.token(r.Context()); errors.Is(err, errSignInAgain) {
		s.o.Log.Info("ended a session of the console", "user", se.user, "reason", err)
		s.end(se)
		return nil
	}
	return se
}

func (s *sessions) find(r *http.Request) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	var se *session
	if s.o.NeedsLogin {
		if c, err := r.Cookie(cookieName); err == nil {
			se = s.mu.byKey[c.Value]
		}
	} else {
		if s.mu.shared == nil {
			ctx, cancel := context.WithTimeout(r.Context(), 2*time.Second)
			defer cancel()
			s.mu.shared, s.mu.failure = s.open(ctx, Login{})
		}
		se = s.mu.shared
	}
	if se != nil {
		se.mu.Lock()
		se.mu.used = time.Now()
		se.mu.Unlock()
	}
	return se
}

// add returns the key of a new session. If there are too many, it replaces one, which the caller must close.
func (s *sessions) add(se *session) (key string, replaced *session, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.byKey) >= maxSessions {
		spare, ok := s.spareLocked()
		if !ok {
			return "", nil, errors.New("too many people are signed in")
		}
		replaced = s.mu.byKey[spare]
		delete(s.mu.byKey, spare)
	}
	key = rand.Text() + rand.Text()
	s.mu.byKey[key], se.key = se, key
	return key, replaced, nil
}

// renew replaces a session by one with another login, and reports whether the brokers have accepted that. The browser
// keeps its cookie, and the person their previews and results.
func (s *sessions) renew(ctx context.Context, old *session, l Login) bool {
	se, err := s.open(ctx, l)
	if err != nil {
		return false
	}
	s.mu.Lock()
	se.intents, se.key, se.size = old.intents, old.key, old.size
	s.mu.byKey[se.key] = se // also if endRefused has just ended the old one
	s.mu.Unlock()
	old.client.Close()
	return true
}

// spareLocked returns the least recently used session of the users with the most sessions. It returns false if each
// user has only one.
func (s *sessions) spareLocked() (key string, ok bool) {
	counts, most := map[string]int{}, 0
	for _, se := range s.mu.byKey {
		counts[se.user]++
		most = max(most, counts[se.user])
	}
	var oldest time.Time
	for k, se := range s.mu.byKey {
		used := se.lastUse()
		if counts[se.user] == most && (key == "" || used.Before(oldest)) {
			key, oldest = k, used
		}
	}
	return key, most > 1
}

// end ends a session, but not one that has renewed it.
func (s *sessions) end(se *session) {
	s.mu.Lock()
	isOpen := s.mu.byKey[se.key] == se
	if isOpen {
		delete(s.mu.byKey, se.key)
		s.recountLocked()
	}
	s.mu.Unlock()
	if isOpen {
		se.client.Close()
	}
}

func (s *sessions) forgetOldIntents(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, se := range s.allLocked() {
		se.intents.forgetOld(now)
	}
}

// endAll ends all sessions, and their open pages.
func (s *sessions) endAll() {
	close(s.done)
	for _, se := range s.expired(func(*session) bool { return true }) {
		se.client.Close()
	}
}

// endOld ends the sessions that are too old or unused.
func (s *sessions) endOld(now time.Time) {
	for _, se := range s.expired(func(se *session) bool {
		se.mu.Lock()
		defer se.mu.Unlock()
		return now.Sub(se.mu.began) > sessionLife || now.Sub(se.mu.used) > idleLife
	}) {
		se.client.Close()
	}
}

// endRefused ends the sessions whose login the broker now refuses, for example after a change of the password. Their
// open connections would stay logged in.
func (s *sessions) endRefused(ctx context.Context) {
	s.mu.Lock()
	all := maps.Clone(s.mu.byKey)
	s.mu.Unlock()
	for _, se := range all {
		err := withNewClient(ctx, se.client, "console", func(ctx context.Context, c *ops.Client) error {
			_, err := c.Conn.Cluster(ctx)
			return err
		})
		if ops.Denied.Is(err) {
			s.o.Log.Info("ended a session of the console, because its login is no longer valid", "user", se.user)
			s.end(se)
		} else if ops.TimedOut.Is(err) || ctx.Err() != nil {
			return // the others would wait, too
		}
	}
}

// expired removes the sessions for which over returns true, and returns them.
func (s *sessions) expired(over func(*session) bool) []*session {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*session
	for key, se := range s.mu.byKey {
		if over(se) {
			delete(s.mu.byKey, key)
			out = append(out, se)
		}
	}
	if s.mu.shared != nil && over(s.mu.shared) {
		out = append(out, s.mu.shared)
		s.mu.shared = nil
	}
	s.recountLocked()
	return out
}

type loginView struct {
	Error, To, Stamp string
	User             string // of a refused form
	Provider         string // the host of the identity provider; "" for none
}

// loginPage shows the form, which leads to an address of the console. problem is the reason of a refusal; "" for none.
func (s *Server) loginPage(w http.ResponseWriter, r *http.Request, status int, to, problem string) {
	if !s.o.NeedsLogin {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	v := loginView{Error: problem, To: safeTarget(to), Stamp: s.stamp}
	if r.URL.Path == "/login" {
		v.User = r.PostForm.Get("user")
	}
	if s.provider != nil {
		v.Provider = s.provider.host()
	}
	var out bytes.Buffer
	if err := render(&out, "login", "login", v); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(out.Bytes()) // the browser has disconnected
}

// safeTarget returns an address of this console, and never one of another site.
func safeTarget(to string) string {
	// Browsers ignore tabs.
	if !strings.HasPrefix(to, "/") || strings.HasPrefix(to, "//") || strings.Contains(to, "\\") || strings.ContainsFunc(to, unicode.IsControl) {
		return "/"
	}
	return to
}

// login checks name and password: it logs in to the broker like any client.
func (s *Server) login(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 16<<10)
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	se, err := s.logIn(ctx, r, Login{User: strings.TrimSpace(r.PostFormValue("user")), Password: r.PostFormValue("password")})
	if err != nil {
		s.o.Log.Info("refused a login to the console", "user", r.PostFormValue("user"), "client", r.RemoteAddr, "err", err)
		status, reason := loginFailure(err, "The name or the password is wrong.")
		s.loginPage(w, r, status, r.PostFormValue("to"), reason)
		return
	}
	if err := s.enter(w, r, se); err != nil {
		s.loginPage(w, r, http.StatusServiceUnavailable, r.PostFormValue("to"), capital(err.Error())+".")
		return
	}
	http.Redirect(w, r, safeTarget(r.PostFormValue("to")), http.StatusSeeOther)
}

// loginFailure returns the response to a login that has failed. It only has the text refused if a broker has checked
// the credentials.
func loginFailure(err error, refused string) (status int, text string) {
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		return http.StatusForbidden, refused
	}
	return http.StatusServiceUnavailable, "The console cannot authenticate with its broker: " + withoutNext(err) + "."
}

// withoutNext returns the text of an error without the advice for the command line.
func withoutNext(err error) string {
	if e, ok := errors.AsType[*ops.Error](err); ok {
		return e.Text
	}
	return err.Error()
}

// whyNoBroker returns the reason why there is no shared session.
func (s *sessions) whyNoBroker() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.failure == nil {
		return errNoBroker
	}
	return fmt.Errorf("%w: %s", errNoBroker, withoutNext(s.mu.failure))
}

// enter gives the browser the cookie of a new session. It closes the session if there are too many.
func (s *Server) enter(w http.ResponseWriter, r *http.Request, se *session) error {
	key, replaced, err := s.sessions.add(se)
	if err != nil {
		se.client.Close()
		return err
	}
	if replaced != nil {
		replaced.client.Close()
	}
	s.sessions.weigh(se)
	c := s.site.cookie(r, cookieName, "/")
	c.Value, c.SameSite, c.MaxAge = key, http.SameSiteStrictMode, int(sessionLife/time.Second)
	http.SetCookie(w, c)
	return nil
}

func (s *Server) logout(w http.ResponseWriter, r *http.Request) {
	if se := s.sessions.find(r); se != nil {
		s.sessions.end(se)
	}
	s.site.forget(w, cookieName, "/")
	http.Redirect(w, r, "/login", http.StatusSeeOther)
}
