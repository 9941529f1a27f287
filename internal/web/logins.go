package web

import (
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/sasl"
)

const (
	// loginKept is the time for which a password or a token is not checked again. SCRAM takes milliseconds.
	loginKept = 10 * time.Second
	loginsMax = 4096
	// loginLogPause is the time between two lines about failed logins.
	loginLogPause = 10 * time.Second
)

// logins checks the header Authorization with the mechanisms of a listener.
type logins struct {
	server *wire.SASL
	log    *slog.Logger
	turns  *wait.Turns

	mu     sync.Mutex
	valid  map[[sha256.Size]byte]wire.Identity // by the header; Expires is the end of the entry
	logged time.Time
}

func newLogins(server *wire.SASL, log *slog.Logger) *logins {
	return &logins{server: server, log: log, turns: wait.NewTurns(2), valid: map[[sha256.Size]byte]wire.Identity{}}
}

// check returns the principal of a request.
func (l *logins) check(req *http.Request) (string, error) {
	header, host := req.Header.Get("Authorization"), hostOf(req.RemoteAddr)
	if header == "" {
		return "", refusal(http.StatusUnauthorized, "this needs a login. Send the user and the password that you have for "+
			"Kafka, as with curl -u or basic.auth.user.info, or your token")
	}
	key := sha256.Sum256([]byte(header))
	l.mu.Lock()
	known := l.valid[key]
	l.mu.Unlock()
	if time.Now().Before(known.Expires) && (known.Withdrawn == nil || known.Withdrawn() == nil) {
		return known.Principal, nil
	}
	who, err := l.verify(req, host)
	if err != nil {
		return "", l.refuse(req.Context(), host, err)
	}
	if end := time.Now().Add(loginKept); who.Expires.IsZero() || who.Expires.After(end) {
		who.Expires = end
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.valid) >= loginsMax {
		clear(l.valid)
	}
	l.valid[key] = *who
	return who.Principal, nil
}

func (l *logins) verify(req *http.Request, host string) (*wire.Identity, error) {
	if !l.turns.Take(req.Context(), host) {
		return nil, req.Context().Err()
	}
	defer l.turns.Give()
	if user, password, ok := req.BasicAuth(); ok {
		return sasl.CheckPassword(l.server, user, password)
	}
	if scheme, token, _ := strings.Cut(req.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return sasl.CheckToken(l.server, strings.TrimSpace(token))
	}
	return nil, sasl.ErrNoMechanism
}

// refuse logs a failed login, slows down guessing, and returns the error for the client.
func (l *logins) refuse(ctx context.Context, host string, cause error) error {
	if refusal, ok := errors.AsType[*sasl.Refusal](cause); ok {
		cause = refusal.Cause
	}
	l.mu.Lock()
	isDue := time.Since(l.logged) >= loginLogPause
	if isDue {
		l.logged = time.Now()
	}
	l.mu.Unlock()
	if isDue {
		l.log.Warn("a login over HTTP has failed", "remote", host, "err", cause)
	}
	wait.Sleep(ctx, l.server.FailureDelay)
	if errors.Is(cause, sasl.ErrNoMechanism) {
		return refusal(http.StatusUnauthorized, "this kind of login is not accepted. The broker offers %s",
			strings.Join(l.server.Mechanisms, ", "))
	}
	return failedLogin{refusal(http.StatusUnauthorized, "the user, the password or the token is wrong"), cause}
}

// failedLogin is a refusal whose text keeps its cause from the client.
type failedLogin struct {
	error
	cause error
}

// Unwrap returns both.
func (f failedLogin) Unwrap() []error { return []error{f.error, f.cause} }
