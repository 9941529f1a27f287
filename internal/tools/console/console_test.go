package console

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"klamm/internal/tools/ops"
)

func newTestServer(t *testing.T, o Options) *Server {
	t.Helper()
	o.Log, o.Now = slog.New(slog.DiscardHandler), time.Now
	if o.Connect == nil {
		o.Connect = func(context.Context, Login) (*ops.Client, error) {
			return nil, errors.New("there is no broker")
		}
	}
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func filled(path string) string {
	return strings.NewReplacer("{topic}", "orders", "{group}", "billing", "{broker}", "1", "{$}", "").Replace(path)
}

// carryingOut are the only addresses at which a request changes the cluster.
var carryingOut = []string{strings.TrimPrefix(carryOutPattern, "POST "), undoPath}

// posted returns all addresses to which the console takes a form.
func posted(s *Server) (paths []string) {
	for _, pattern := range s.Patterns() {
		if path, ok := strings.CutPrefix(pattern, "POST "); ok {
			paths = append(paths, path)
		}
	}
	return paths
}

// A handler of its own could change something without a plan, or twice. A changeForm cannot.
func TestEveryFormLeadsToAPlan(t *testing.T) {
	for _, path := range posted(newTestServer(t, Options{NeedsLogin: true})) {
		_, isChange := changeForms[path]
		if !isChange && !slices.Contains(append([]string{"/login", "/logout", linkPath}, carryingOut...), path) {
			t.Errorf("POST %s is not among changeForms", path)
		}
	}
}

// The server refuses changes, even if a page has a form for them.
func TestAReadOnlyConsoleRefusesEveryChange(t *testing.T) {
	s := newTestServer(t, Options{})
	for _, path := range carryingOut {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "http://127.0.0.1"+filled(path), strings.NewReader("name=orders")))
		if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "read-only") {
			t.Errorf("POST %s: %d %s", path, w.Code, w.Body)
		}
	}
}

func TestChangesFromOtherSitesAreRefused(t *testing.T) {
	s := newTestServer(t, Options{Changes: true})
	for _, path := range posted(s) {
		r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1"+filled(path), http.NoBody)
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "cross-origin") {
			t.Errorf("POST %s from another site: %d %s", path, w.Code, w.Body)
		}
	}
}

// If clients must log in, pages and changes need a session.
func TestPagesNeedALoginWhereClientsDo(t *testing.T) {
	s := newTestServer(t, Options{NeedsLogin: true, Changes: true})
	for _, path := range slices.AppendSeq(slices.Collect(maps.Keys(views)), maps.Keys(changeForms)) {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, filled(path)+"?preview=x", http.NoBody))
		if w.Code != http.StatusSeeOther || !strings.HasPrefix(w.Header().Get("Location"), "/login") {
			t.Errorf("GET %s without a session: %d %s", path, w.Code, w.Header())
		}
	}
	for _, path := range slices.AppendSeq(slices.Clone(carryingOut), maps.Keys(changeForms)) {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodPost, filled(path), http.NoBody))
		if w.Code != http.StatusForbidden {
			t.Errorf("POST %s without a session: %d", path, w.Code)
		}
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/live?page=/", http.NoBody))
	if w.Code != http.StatusForbidden {
		t.Errorf("the stream without a session: %d", w.Code)
	}
}

func TestALoginLeadsToNoOtherSite(t *testing.T) {
	for to, want := range map[string]string{"/topics?filter=a": "/topics?filter=a", "//evil.example": "/", "/\t/evil.example": "/", "https://evil.example": "/", `/\evil.example`: "/", "": "/"} {
		if got := safeTarget(to); got != want {
			t.Errorf("%q leads to %q, want %q", to, got, want)
		}
	}
}

// The stream finds each page by its address, with the values in the address.
func TestTheStreamFindsEveryPage(t *testing.T) {
	s := newTestServer(t, Options{})
	for path, want := range views {
		at, err := url.Parse(filled(path) + "?tab=settings")
		if err != nil {
			t.Fatal(err)
		}
		v, value, ok := s.find(at)
		if !ok || v.template != want.template {
			t.Errorf("%s: found %q, %v", path, v.template, ok)
		}
		if strings.Contains(path, "{topic}") && value("topic") != "orders" {
			t.Errorf("%s: the topic is %q", path, value("topic"))
		}
	}
}

// A login costs the broker much more than the visitor, and anyone may try.
func TestLoginsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Int32
		finish := make(chan struct{})
		s := newTestServer(t, Options{NeedsLogin: true, Connect: func(context.Context, Login) (*ops.Client, error) {
			open.Add(1)
			<-finish
			return nil, errors.New("wrong password")
		}})
		for range 10 {
			go s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/login", strings.NewReader("user=a&password=b")))
		}
		synctest.Wait()
		if n := open.Load(); n != loginsMax {
			t.Errorf("%d logins run at the same time", n)
		}
		close(finish)
		synctest.Wait()
		if n := open.Load(); n != 10 {
			t.Errorf("%d of 10 visitors got an answer", n)
		}
	})
}

func TestEveryPageHasAValidTemplate(t *testing.T) {
	for address, v := range views {
		if _, err := parsePage(v.template); err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestTemplatesHaveLinesThatCanBeRead(t *testing.T) {
	names, err := fs.Glob(files, "pages/*.html")
	if err != nil || len(names) == 0 {
		t.Fatal(names, err)
	}
	for _, name := range names {
		text, _ := files.ReadFile(name) // it is embedded
		for i, line := range strings.Split(string(text), "\n") {
			if n := utf8.RuneCountInString(line); n > 120 {
				t.Errorf("%s:%d has %d columns", name, i+1, n)
			}
		}
	}
}
