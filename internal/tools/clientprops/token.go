package clientprops

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"klamm/internal/base/httpclient"
	"klamm/internal/base/textfile"
	"klamm/internal/config"
	"klamm/internal/security/certs"
)

const (
	tokenBytesMax = 32 << 10 // real tokens have a few kilobytes
	tokenTimeout  = 10 * time.Second
	renewTimeout  = 2 * time.Second // while the last token is still valid
)

// LoginError is the reason why a client has no token or ticket, and the next step.
type LoginError struct{ Text, Next string }

// Error implements error.
func (e *LoginError) Error() string { return e.Text + ". " + e.Next }

// Explain returns the parts of the message.
func (e *LoginError) Explain() (text, next string) { return e.Text, e.Next }

// tokenSource gets the tokens of OAUTHBEARER: from a file, or from a provider with client credentials (RFC 6749,
// section 4.4). It is safe for concurrent use.
type tokenSource struct {
	login  *config.TokenLogin
	client *http.Client
	log    *slog.Logger

	mu struct {
		sync.Mutex
		token   string
		until   time.Time // when the next token is requested
		expires time.Time
	}
}

// Tokens returns the function that gets a token for each login. It logs failed renewals that do not fail a login.
func Tokens(l *config.TokenLogin, log *slog.Logger) (func(context.Context) (string, error), error) {
	s, err := newTokenSource(l)
	if err != nil {
		return nil, err
	}
	s.log = log
	return s.token, nil
}

func newTokenSource(l *config.TokenLogin) (*tokenSource, error) {
	trust := certs.Outside(func(string) {}) // a handshake that needs what was left out reports it
	if l.TLS != nil {
		var err error
		if trust, err = certs.Client(l.TLS); err != nil {
			return nil, fmt.Errorf("the ssl.* options of sasl.jaas.config: %w", err)
		}
	}
	return &tokenSource{login: l, log: slog.New(slog.DiscardHandler), client: &http.Client{
		Transport: httpclient.Outside(trust), Timeout: tokenTimeout,
		// A redirect could send the secret to an address that the user did not choose.
		CheckRedirect: func(*http.Request, []*http.Request) error { return errors.New("it redirects to another address") },
	}}, nil
}

// authenticate returns the content of one login.
func (s *tokenSource) authenticate(ctx context.Context) (oauth.Auth, error) {
	token, err := s.token(ctx)
	return oauth.Auth{Token: token, Extensions: s.login.Extensions}, err
}

// token returns a token that is valid now. A token of a provider is renewed after half its lifetime. A file is read
// each time, because another program replaces its token.
func (s *tokenSource) token(ctx context.Context) (string, error) {
	from, err := url.Parse(s.login.URL)
	if err != nil {
		return "", &LoginError{"the address of the token endpoint is not a URL", "Check sasl.oauthbearer.token.endpoint.url."}
	}
	if from.Scheme == "file" {
		return readToken(from.Path)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !time.Now().Before(s.mu.until) {
		if err := s.renewLocked(ctx); err != nil {
			return "", err
		}
	}
	return s.mu.token, nil
}

// renewLocked requests a new token. If that fails, it keeps the last token until it expires, so that a short outage of
// the provider does not stop replication.
func (s *tokenSource) renewLocked(ctx context.Context) error {
	if time.Now().Before(s.mu.expires) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, renewTimeout)
		defer cancel()
	}
	token, life, err := s.request(ctx)
	now := time.Now()
	switch {
	case err == nil:
		s.mu.token, s.mu.expires = token, now.Add(life)
	case now.Before(s.mu.expires):
		s.log.Warn("cannot renew the token. Logins will fail when it has expired", "expires", s.mu.expires, "err", err)
	default:
		return err
	}
	s.mu.until = now.Add(s.mu.expires.Sub(now) / 2)
	return nil
}

func readToken(file string) (string, error) {
	const next = "Write a new token to the file that sasl.oauthbearer.token.endpoint.url names."
	text, err := textfile.Read(file)
	if err != nil {
		return "", &LoginError{"could not read the token: " + err.Error(), "Check sasl.oauthbearer.token.endpoint.url."}
	}
	token := strings.TrimSpace(text)
	if !isToken(token) {
		return "", &LoginError{file + " does not have a token: one line of letters, digits and -._~+/= is needed", next}
	}
	if expires := expiry(token); !expires.IsZero() && !expires.After(time.Now()) {
		return "", &LoginError{fmt.Sprintf("the token in %s expired at %s", file, expires.UTC().Format(time.RFC3339)), next}
	}
	return token, nil
}

// request gets a token from the provider, with the seconds that it is valid; 0 if the provider does not report them.
func (s *tokenSource) request(ctx context.Context) (string, time.Duration, error) {
	failed := func(reason, next string) (string, time.Duration, error) {
		return "", 0, &LoginError{fmt.Sprintf("could not get a token from %s: %s", s.login.URL, reason), next}
	}
	const checkURL = "Check sasl.oauthbearer.token.endpoint.url."
	form := url.Values{"grant_type": {"client_credentials"}}
	if s.login.Scope != "" {
		form.Set("scope", s.login.Scope)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.login.URL, strings.NewReader(form.Encode()))
	if err != nil {
		return failed("the address is not valid", checkURL)
	}
	id, secret := s.login.ClientID, s.login.ClientSecret
	if s.login.EncodeHeader {
		id, secret = url.QueryEscape(id), url.QueryEscape(secret)
	}
	req.SetBasicAuth(id, secret)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", "application/json")
	resp, err := s.client.Do(req)
	if err != nil {
		var at *url.Error
		if errors.As(err, &at) {
			err = at.Err // the address is in the text already
		}
		return failed(err.Error(), checkURL)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 2*tokenBytesMax))
	if err != nil {
		return failed(err.Error(), "Try again.")
	}
	var answer struct {
		AccessToken string `json:"access_token"`
		IDToken     string `json:"id_token"`
		ExpiresIn   any    `json:"expires_in"` // a number, which Entra ID puts in quotes
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}
	parsed := json.Unmarshal(body, &answer)
	answer.AccessToken = cmp.Or(answer.AccessToken, answer.IDToken) // as in Kafka
	switch {
	case resp.StatusCode != http.StatusOK:
		reason := "status " + resp.Status
		if answer.Error != "" {
			reason += fmt.Sprintf(", %.200q", strings.TrimSpace(answer.Error+" "+answer.Description))
		}
		switch {
		case answer.Error == "invalid_scope":
			return failed(reason, "Check sasl.oauthbearer.scope.")
		case resp.StatusCode == http.StatusUnauthorized, resp.StatusCode == http.StatusBadRequest, resp.StatusCode == http.StatusForbidden:
			return failed(reason, "Check sasl.oauthbearer.client.credentials.client.id and .client.secret.")
		case resp.StatusCode >= http.StatusInternalServerError:
			return failed(reason, "Try again, or look at the provider's log.")
		}
		return failed(reason, checkURL)
	case parsed != nil || !isToken(answer.AccessToken):
		return failed("the answer has no access_token", checkURL)
	}
	seconds, err := strconv.ParseFloat(strings.TrimSpace(fmt.Sprint(answer.ExpiresIn)), 64)
	if err != nil { // the field is optional, and Kafka only looks into the token
		return answer.AccessToken, max(0, time.Until(expiry(answer.AccessToken))), nil
	}
	return answer.AccessToken, time.Duration(seconds * float64(time.Second)), nil
}

// isToken reports whether a text has the characters of a bearer token (RFC 6750, section 2.1). Others could change the
// meaning of the message that has the token.
func isToken(text string) bool {
	return text != "" && len(text) <= tokenBytesMax && strings.IndexFunc(text, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("-._~+/=", r)
	}) < 0
}

// expiry returns when a JWT expires, without a check of its signature. It returns the zero time for other tokens.
func expiry(token string) time.Time {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	var claims struct {
		Expires float64 `json:"exp"`
	}
	if err != nil || json.Unmarshal(text, &claims) != nil || claims.Expires <= 0 {
		return time.Time{}
	}
	return time.Unix(int64(claims.Expires), 0)
}
