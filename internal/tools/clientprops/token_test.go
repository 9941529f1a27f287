package clientprops

import (
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/config"
)

func TestTokensOfAProvider(t *testing.T) {
	var asked atomic.Int64
	life := 3600
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if id != "app" || secret != "a b" || r.FormValue("grant_type") != "client_credentials" {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `{"error":"invalid_client","error_description":"no such \u001b[2Jclient"}`)
			return
		}
		if r.FormValue("scope") != "kafka" {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error":"invalid_scope"}`)
			return
		}
		fmt.Fprintf(w, `{"access_token":"token-%d","expires_in":%d}`, asked.Add(1), life)
	}))
	defer provider.Close()
	good := config.TokenLogin{URL: provider.URL, ClientID: "app", ClientSecret: "a b", Scope: "kafka"}
	s := source(t, good)
	for range 2 {
		if token, err := s.token(t.Context()); token != "token-1" || err != nil {
			t.Errorf("token %q, %v, want the first one", token, err)
		}
	}
	life = 0
	s = source(t, good)
	for _, want := range []string{"token-2", "token-3"} {
		if token, err := s.token(t.Context()); token != want || err != nil {
			t.Errorf("token %q, %v, want %s: nobody knows how long the last one is valid", token, err, want)
		}
	}
	moved := httptest.NewServer(http.RedirectHandler(provider.URL, http.StatusTemporaryRedirect))
	defer moved.Close()
	for _, c := range []struct {
		change func(*config.TokenLogin)
		want   []string
	}{
		{func(l *config.TokenLogin) { l.ClientSecret = "wrong" }, []string{"401", "invalid_client", "client.credentials.client.id"}},
		{func(l *config.TokenLogin) { l.Scope = "" }, []string{"invalid_scope", "Check sasl.oauthbearer.scope"}},
		{func(l *config.TokenLogin) { l.EncodeHeader = true }, []string{"401"}},
		{func(l *config.TokenLogin) { l.URL = moved.URL }, []string{"redirects", "token.endpoint.url"}},
	} {
		l := good
		c.change(&l)
		_, err := source(t, l).token(t.Context())
		refused(t, err, c.want...)
		if strings.ContainsAny(err.Error(), "\x1b\n") || strings.Contains(err.Error(), l.ClientSecret) {
			t.Errorf("the error has control characters or the secret: %q", err)
		}
	}
}

func TestAnIDTokenIsUsedIfTheProviderHasNoOther(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"id_token":"token"}`)
	}))
	defer provider.Close()
	if token, err := source(t, config.TokenLogin{URL: provider.URL}).token(t.Context()); token != "token" || err != nil {
		t.Errorf("token %q, %v", token, err)
	}
}

// fadingProvider returns tokens for an hour, unless it is silent.
type fadingProvider struct {
	silent bool
	issued int
}

func (p *fadingProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	if p.silent {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	p.issued++
	w := httptest.NewRecorder()
	fmt.Fprintf(w, `{"access_token":"token-%d","expires_in":"3600"}`, p.issued) // in quotes, as Entra ID sends it
	return w.Result(), nil
}

func TestAValidTokenIsUsedWhileTheProviderIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, provider := source(t, config.TokenLogin{URL: "http://provider.test"}), &fadingProvider{}
		var logged strings.Builder
		s.client.Transport, s.log = provider, slog.New(slog.NewTextHandler(&logged, nil))
		for i, step := range []struct {
			after  time.Duration
			silent bool
			token  string // "" for an error
			waits  time.Duration
		}{
			{0, false, "token-1", 0},
			{31 * time.Minute, true, "token-1", 2 * time.Second},
			{time.Second, true, "token-1", 0},
			{15 * time.Minute, false, "token-2", 0},
			{time.Hour - time.Second, true, "", 2 * time.Second},
			{0, true, "", tokenTimeout},
		} {
			time.Sleep(step.after) // of the bubble's clock
			provider.silent = step.silent
			began := time.Now()
			token, err := s.token(t.Context())
			if waited := time.Since(began); token != step.token || (err != nil) != (token == "") || waited != step.waits {
				t.Errorf("step %d: %q, %v after %v, want %q after %v", i, token, err, waited, step.token, step.waits)
			}
		}
		if strings.Count(logged.String(), "cannot renew the token") != 1 {
			t.Errorf("want one warning, for the failure that no login has reported: %s", &logged)
		}
	})
}

func TestTokensOfAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	s := source(t, config.TokenLogin{URL: "file://" + file})
	_, err := s.token(t.Context())
	refused(t, err, file, "Check sasl.oauthbearer.token.endpoint.url")
	jwt := func(expires time.Time) string {
		return "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, expires.Unix())) + ".c2ln"
	}
	valid := jwt(time.Now().Add(time.Hour))
	for _, c := range []struct{ text, token, err string }{
		{valid + "\n", valid, ""},
		{"opaque", "opaque", ""}, // the file is read again
		{jwt(time.Unix(1_000_000_000, 0)), "", "expired at 2001-09-09T01:46:40Z"},
		{"", "", "does not have a token"},
		{"a\x01auth=Bearer b", "", "does not have a token"},
	} {
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		token, err := s.token(t.Context())
		if c.err != "" {
			refused(t, err, file, c.err, "Write a new token")
		} else if token != c.token || err != nil {
			t.Errorf("%q: token %q, %v", c.text, token, err)
		}
	}
}

func source(t *testing.T, l config.TokenLogin) *tokenSource {
	t.Helper()
	s, err := newTokenSource(&l)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func refused(t *testing.T, err error, want ...string) {
	t.Helper()
	var e *LoginError
	if !errors.As(err, &e) || e.Next == "" {
		t.Fatalf("error %v, want a reason and the next step", err)
	}
	for _, w := range want {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("error %q does not have %q", err, w)
		}
	}
}
