package oauth

import (
	"context"
	"crypto/rsa"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/httpclient"
	"klamm/internal/base/textfile"
	"klamm/internal/base/wait"
)

const (
	keysBytesMax = 1 << 20
	fetchTimeout = 10 * time.Second
	// unknownKeyPause is the shortest time between two fetches because of a token with an unknown key. Anyone can send
	// such tokens.
	unknownKeyPause = 10 * time.Second
)

// keySet keeps the public keys of a token provider and reads them again from time to time.
type keySet struct {
	o      *Options
	log    *slog.Logger
	client *http.Client
	logged map[string]bool // notes about keys; owned by the running attempt to read them

	mu struct {
		sync.Mutex
		keys     []key
		read     time.Time     // of the last attempt
		fetching chan struct{} // closed when the running attempt has ended; nil for none
	}
}

func newKeySet(o *Options) *keySet {
	return &keySet{o: o, log: o.Log, client: &http.Client{
		Transport: httpclient.Outside(o.TLS), Timeout: fetchTimeout,
		// A redirect could lead to an address that the operator did not choose.
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return errors.New("the address of the keys redirects to another one")
		},
	}}
}

var refreshTask = background.Task{Name: "JWKS refresh", Effect: "Tokens that are signed with a new key are refused."}

// run reads the keys now and after each refresh interval, until ctx ends. A failed attempt is repeated with growing
// pauses; the keys that were read before stay in use.
func (s *keySet) run(ctx context.Context) {
	pause := s.o.RetryBackoff
	for {
		next := s.o.Refresh
		err := s.refresh(ctx)
		s.o.Failures.Note(refreshTask.Of("listener "+s.o.Listener, ""), err)
		if err != nil && ctx.Err() == nil {
			s.log.Error("cannot read the keys that sign tokens: clients with new keys cannot authenticate", "url", s.o.JWKS, "err", err, "retry", pause)
			next, pause = pause, min(2*pause, s.o.RetryBackoffMax)
		} else {
			pause = s.o.RetryBackoff
		}
		if !wait.Sleep(ctx, next) {
			return
		}
	}
}

// find returns the keys with the given key ID, or all keys if id is empty. If none is usable and the cached JWKS is old
// enough, it fetches the JWKS again first.
func (s *keySet) find(ctx context.Context, id string) []key {
	found, isOld := s.known(id)
	if slices.ContainsFunc(found, key.isUsable) || !isOld {
		return found
	}
	if err := s.refresh(ctx); err != nil {
		s.log.Warn("cannot read the keys that sign tokens", "url", s.o.JWKS, "err", err)
	}
	found, _ = s.known(id)
	return found
}

// known returns the keys with an id. isOld reports whether the last attempt to read keys was long enough ago for
// another one.
func (s *keySet) known(id string) (found []key, isOld bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.mu.keys {
		if id == "" || k.id == id {
			found = append(found, k)
		}
	}
	return found, s.mu.fetching != nil || time.Since(s.mu.read) >= unknownKeyPause
}

// refresh reads the keys. If another goroutine reads them already it waits for that one.
func (s *keySet) refresh(ctx context.Context) error {
	s.mu.Lock()
	if running := s.mu.fetching; running != nil {
		s.mu.Unlock()
		select {
		case <-running:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	done := make(chan struct{})
	s.mu.fetching = done
	s.mu.Unlock()
	keys, err := s.read(ctx)
	if err == nil {
		s.logChanges(keys)
	}
	if err == nil && !slices.ContainsFunc(keys, key.isUsable) {
		err = noUsableKey(keys)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.read, s.mu.fetching = time.Now(), nil
	if err == nil {
		s.mu.keys = keys
	}
	close(done)
	return err
}

// logChanges logs the keys that are skipped or weak, unless it did so for the last key set.
func (s *keySet) logChanges(keys []key) {
	logged := map[string]bool{}
	for _, k := range keys {
		level, message, reason := slog.LevelWarn, "skipping a key of the JWKS, so its tokens are refused", k.skipped
		switch public, isRSA := k.public.(*rsa.PublicKey); {
		case isRSA && public.N.BitLen() < rsaBitsMinKafka:
			message = "using a weak key of the JWKS, which Kafka refuses. Replace it at the provider"
			reason = fmt.Errorf("it has only %d bits", public.N.BitLen())
		case reason == nil:
			continue
		case errors.Is(reason, errNotForSignatures):
			level = slog.LevelInfo
		}
		note := k.id + ": " + reason.Error()
		if !s.logged[note] && !logged[note] {
			s.log.Log(context.Background(), level, message, "url", s.o.JWKS, "kid", k.id, "reason", reason)
		}
		logged[note] = true
	}
	s.logged = logged
}

func noUsableKey(keys []key) error {
	if len(keys) == 0 {
		return errors.New("the key set has no public key for signatures")
	}
	return fmt.Errorf("the key set has no public key for signatures: key %q is skipped, because %w",
		keys[0].id, keys[0].skipped)
}

func (s *keySet) read(ctx context.Context) ([]key, error) {
	from, err := url.Parse(s.o.JWKS)
	if err != nil {
		return nil, err
	}
	if from.Scheme == "file" {
		text, err := textfile.Read(from.Path)
		if err != nil {
			return nil, err
		}
		return parseKeys([]byte(text))
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.o.JWKS, nil)
	if err != nil {
		return nil, err
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the answer has status %s", resp.Status)
	}
	text, err := io.ReadAll(io.LimitReader(resp.Body, keysBytesMax+1))
	if err != nil {
		return nil, err
	}
	if len(text) > keysBytesMax {
		return nil, fmt.Errorf("the answer has more than %d bytes", keysBytesMax)
	}
	return parseKeys(text)
}
