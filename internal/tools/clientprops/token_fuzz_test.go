package clientprops

import (
	"encoding/base64"
	"io"
	"net/http"
	"strings"
	"testing"

	"klamm/internal/config"
	"klamm/internal/testkit/fuzz"
)

// fixedAnswer is a provider without a network.
type fixedAnswer struct {
	status int
	body   string
}

func (a fixedAnswer) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: a.status, Body: io.NopCloser(strings.NewReader(a.body))}, nil
}

// FuzzProviderAnswers passes its input to a client as a provider's answer, a token and the claims of a token.
func FuzzProviderAnswers(f *testing.F) {
	f.Add(http.StatusOK, `{"access_token":"a.b.c","expires_in":300,"exp":1.7e9}`)
	f.Add(http.StatusBadRequest, `{"error":"invalid_scope","error_description":"\u001b[2J"}`)
	f.Fuzz(func(t *testing.T, status int, text string) {
		fuzz.LimitAllocations(t, fuzz.Small, len(text))
		s := &tokenSource{login: &config.TokenLogin{URL: "http://provider.invalid"}, client: &http.Client{Transport: fixedAnswer{status, text}}}
		switch token, err := s.token(t.Context()); {
		case err == nil && (status != http.StatusOK || token == "" || strings.ContainsAny(token, "\x01, \n")):
			t.Errorf("status %d gives the token %q", status, token)
		case err != nil && strings.ContainsAny(err.Error(), "\x1b\n"):
			t.Errorf("control characters in %q", err)
		}
		expiry(text)
		expiry("a." + base64.RawURLEncoding.EncodeToString([]byte(text)) + ".c")
	})
}
