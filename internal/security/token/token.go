// Package token keeps delegation tokens (KIP-48, KIP-373) in the metadata store and in memory. With a token's
// short-lived secret a client logs in as the owner of the token, by SCRAM (Kafka: DelegationTokenManagerZk). Nodes and
// notifications are the same as Kafka's. The secret of a token, its HMAC, is not stored: every broker computes it from
// the token's id and the secret that all brokers share.
package token

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/coord"
	"klamm/internal/coord/notify"
	"klamm/internal/security/sasl"
	"klamm/internal/security/scram"
)

// Options configures a Manager.
type Options struct {
	Log         *slog.Logger
	Secret      string        // delegation.token.secret.key
	MaxLifetime time.Duration // delegation.token.max.lifetime.ms
	RenewTime   time.Duration // delegation.token.expiry.time.ms
	CheckEvery  time.Duration // delegation.token.expiry.check.interval.ms
	// IsController reports whether this broker is the controller, which removes expired tokens.
	IsController func() bool
	// AgeMillis returns the time for that removal, which a clock that is ahead must not cause.
	AgeMillis func() int64
	// Failures records the background tasks that fail. It may be nil.
	Failures *background.Failures
}

// Errors of requests about tokens.
var (
	ErrNotFound   = errors.New("no such token")
	ErrNotAllowed = errors.New("only owner, requester and renewers may change a token")
	ErrExpired    = errors.New("the token is expired")
	ErrTooMany    = errors.New("the client has too many tokens, or the token too many renewers")
)

// Token is a delegation token with its secret.
type Token struct {
	coord.DelegationToken
	HMAC []byte
}

// OwnerOrRenewer reports whether a principal may see and renew the token.
func (t *Token) OwnerOrRenewer(principal string) bool {
	return principal == t.Owner || principal == t.Requester || slices.Contains(t.Renewers, principal)
}

func (t *Token) expiredAt(nowMs int64) bool {
	return t.MaxTimestampMs < nowMs || t.ExpiryTimestampMs < nowMs
}

// Manager keeps the tokens of a cluster. It is safe for concurrent use.
type Manager struct {
	o     Options
	store coord.Store

	mu struct {
		sync.RWMutex
		byID map[string]*entry
		// Any client can ask for these, so they need no search through all tokens.
		bySecret  map[[sha512.Size]byte]*entry // by digest, so that the time of a lookup reveals nothing
		requested map[string]int               // by requester
		orphans   map[string]bool              // the ids of tokens whose owner was deleted
	}
	orphaned wait.Signal // wakes Run for them
	// refreshing is a lock that is held while nodes are read and applied, so that older content never replaces newer
	// content. It is a channel because it is held during IO.
	refreshing chan struct{}
}

// entry is a token in memory, with the credentials that were computed so far.
type entry struct {
	Token
	credentials [2]func() scram.Credential // by mechanism's code less one
}

// New returns a manager without tokens. Load reads them.
func New(o Options, store coord.Store) *Manager {
	m := &Manager{o: o, store: store, refreshing: make(chan struct{}, 1), orphaned: wait.NewSignal()}
	m.mu.orphans = map[string]bool{}
	m.mu.byID, m.mu.bySecret, m.mu.requested = map[string]*entry{}, map[[sha512.Size]byte]*entry{}, map[string]int{}
	return m
}

// EnsureRoots creates the parent nodes of tokens and notifications if they are missing.
func (m *Manager) EnsureRoots(ctx context.Context) error {
	for _, path := range []string{coord.DelegationTokensPath, coord.DelegationTokenChangesPath} {
		if err := coord.EnsurePath(ctx, m.store, path, nil); err != nil {
			return err
		}
	}
	return nil
}

// Load reads all tokens and forgets those that were removed.
func (m *Manager) Load(ctx context.Context) error {
	ids, err := coord.List(ctx, m.store, coord.DelegationTokensPath)
	if err != nil {
		return fmt.Errorf("list delegation tokens: %w", err)
	}
	m.mu.RLock()
	ids = slices.AppendSeq(ids, maps.Keys(m.mu.byID))
	m.mu.RUnlock()
	slices.Sort(ids)
	refused, err := m.refresh(ctx, slices.Compact(ids))
	if refused != nil {
		m.o.Log.Error("no permission to read delegation tokens in the metadata store, using their last known state", "err", refused)
	}
	return err
}

// refresh reads the nodes of tokens and applies them. If a node cannot be read, the token stays as it was. refused
// lists the nodes that the store refuses to return.
func (m *Manager) refresh(ctx context.Context, ids []string) (refused, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	select {
	case m.refreshing <- struct{}{}:
		defer func() { <-m.refreshing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var reads coord.Reads
	nodes := make([]*coord.Found[coord.DelegationToken], len(ids))
	for i, id := range ids {
		nodes[i] = coord.Read(&reads, coord.DelegationTokenPath(id), decoderOf(id))
	}
	if err := reads.Do(ctx, m.store); err != nil {
		return nil, fmt.Errorf("read delegation tokens: %w", err)
	}
	for i, n := range nodes {
		var e *entry
		if n.Exists() {
			if n.Err != nil && !n.Malformed {
				refused = errors.Join(refused, fmt.Errorf("read %s: %w", n.Path, n.Err))
				continue
			}
			if n.Err != nil {
				m.o.Log.Error("cannot decode a delegation token in the metadata store, using its last known state. Repair the node", "path", n.Path, "err", n.Err)
				continue
			}
			e = m.entryOf(n.Value)
		}
		m.put(ids[i], e)
	}
	return refused, nil
}

// put replaces the token with an id, or removes it if e is nil.
func (m *Manager) put(id string, e *entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if old := m.mu.byID[id]; old != nil {
		delete(m.mu.byID, id)
		delete(m.mu.bySecret, sha512.Sum512(old.HMAC))
		if m.mu.requested[old.Requester]--; m.mu.requested[old.Requester] == 0 {
			delete(m.mu.requested, old.Requester)
		}
	}
	if e != nil {
		m.mu.byID[id], m.mu.bySecret[sha512.Sum512(e.HMAC)] = e, e
		m.mu.requested[e.Requester]++
	} else {
		delete(m.mu.orphans, id)
	}
}

// decoderOf returns the decoder for the node of a token.
func decoderOf(id string) func(data []byte) (coord.DelegationToken, error) {
	return func(data []byte) (coord.DelegationToken, error) {
		t, err := coord.DecodeDelegationToken(data)
		if err == nil && t.TokenID != id {
			err = fmt.Errorf("it holds token %q", t.TokenID)
		}
		return t, err
	}
}

func (m *Manager) entryOf(t coord.DelegationToken) *entry {
	e := &entry{Token: Token{t, m.hmacOf(t.TokenID)}}
	password := base64.StdEncoding.EncodeToString(e.HMAC)
	for i, mechanism := range scram.Mechanisms() {
		// The computation takes a millisecond, and most tokens are used with one mechanism on few brokers.
		e.credentials[i] = sync.OnceValue(func() scram.Credential { return mechanism.NewCredential(password, mechanism.MinIterations) })
	}
	return e
}

func (m *Manager) hmacOf(id string) []byte {
	h := hmac.New(sha512.New, []byte(m.o.Secret))
	h.Write([]byte(id))
	return h.Sum(nil)
}

// Lookup returns the token with an id. A nil Manager has no tokens.
func (m *Manager) Lookup(mechanism *scram.Mechanism, id string) (sasl.Token, bool) {
	if m == nil {
		return sasl.Token{}, false
	}
	m.mu.RLock()
	e, isOrphan := m.mu.byID[id], m.mu.orphans[id]
	m.mu.RUnlock()
	if e == nil || isOrphan {
		return sasl.Token{}, false
	}
	expires := min(e.ExpiryTimestampMs, e.MaxTimestampMs)
	return sasl.Token{Owner: e.Owner, Credential: e.credentials[mechanism.Code-1](), Expires: time.UnixMilli(expires),
		Withdrawn: func() error { return m.withdrawn(id) }}, true
}

// List returns the tokens that a function selects, sorted by id.
func (m *Manager) List(chosen func(*Token) bool) []Token {
	m.mu.RLock()
	all := make([]*entry, 0, len(m.mu.byID))
	for _, e := range m.mu.byID {
		all = append(all, e)
	}
	m.mu.RUnlock()
	var out []Token
	for _, e := range all {
		if chosen(&e.Token) {
			out = append(out, e.Token)
		}
	}
	slices.SortFunc(out, func(a, b Token) int { return strings.Compare(a.TokenID, b.TokenID) })
	return out
}

// The most live tokens that a client may have requested, and the most renewers of one, with the bytes of their names.
const (
	tokensMax    = 1000
	renewersMax  = 100
	nameBytesMax = 10_000
)

// Create creates a token. A lifetime of zero or less means the longest that is allowed.
//
// Every client that has logged in may create tokens, without any other right, and they stay in the metadata store
// for days. So the number of tokens that a client has, and the number and names of their renewers, are bounded.
func (m *Manager) Create(ctx context.Context, owner, requester string, renewers []string, lifetimeMs int64) (Token, error) {
	names := len(owner)
	for _, r := range renewers {
		names += len(r)
	}
	m.mu.RLock()
	requested := m.mu.requested[requester]
	m.mu.RUnlock()
	if len(renewers) > renewersMax || names > nameBytesMax || requested >= tokensMax {
		return Token{}, ErrTooMany
	}
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	now := time.Now().UnixMilli()
	life := m.o.MaxLifetime.Milliseconds()
	if lifetimeMs > 0 {
		life = min(life, lifetimeMs)
	}
	t := coord.DelegationToken{TokenID: base64.RawURLEncoding.EncodeToString(id[:]), Owner: owner, Requester: requester, Renewers: renewers,
		IssueTimestampMs: now, MaxTimestampMs: now + life, ExpiryTimestampMs: min(now+life, now+m.o.RenewTime.Milliseconds())}
	if err := m.write(ctx, coord.Create(coord.DelegationTokenPath(t.TokenID), coord.EncodeDelegationToken(t)), t.TokenID); err != nil {
		return Token{}, err
	}
	return Token{t, m.hmacOf(t.TokenID)}, nil
}

// Renew extends the token with this secret, at most to the end of its life. A negative time means the default.
func (m *Manager) Renew(ctx context.Context, principal string, secret []byte, renewMs int64) (expiryMs int64, err error) {
	if renewMs < 0 {
		renewMs = m.o.RenewTime.Milliseconds()
	}
	return m.moveEnd(ctx, principal, secret, renewMs)
}

// Expire lets the token with this secret end after a time. A negative time removes the token at once.
func (m *Manager) Expire(ctx context.Context, principal string, secret []byte, afterMs int64) (expiryMs int64, err error) {
	if afterMs >= 0 {
		return m.moveEnd(ctx, principal, secret, afterMs)
	}
	t, err := m.changeable(principal, secret)
	if err != nil {
		return 0, err
	}
	return time.Now().UnixMilli(), m.remove(ctx, t.TokenID)
}

func (m *Manager) moveEnd(ctx context.Context, principal string, secret []byte, fromNowMs int64) (int64, error) {
	t, err := m.changeable(principal, secret)
	if err != nil {
		return 0, err
	}
	end := time.Now().UnixMilli() + fromNowMs
	if end < fromNowMs || end > t.MaxTimestampMs { // the sum overflows if the time is meant to be for ever
		end = t.MaxTimestampMs
	}
	next := t.DelegationToken
	next.ExpiryTimestampMs = end
	err = m.write(ctx, coord.Set(coord.DelegationTokenPath(t.TokenID), coord.EncodeDelegationToken(next), coord.AnyVersion), t.TokenID)
	if errors.Is(err, coord.ErrNoNode) {
		err = ErrNotFound
	}
	return end, err
}

// changeable returns the token with a secret if the client may change it.
func (m *Manager) changeable(principal string, secret []byte) (*Token, error) {
	found := m.WithSecret(secret)
	switch {
	case found == nil:
		return nil, ErrNotFound
	case !found.OwnerOrRenewer(principal):
		return nil, ErrNotAllowed
	case found.expiredAt(time.Now().UnixMilli()):
		return nil, ErrExpired
	}
	return found, nil
}

// WithSecret returns the token with a secret, or nil. The caller must not change it.
func (m *Manager) WithSecret(secret []byte) *Token {
	digest := sha512.Sum512(secret)
	m.mu.RLock()
	defer m.mu.RUnlock()
	if found := m.mu.bySecret[digest]; found != nil {
		return &found.Token
	}
	return nil
}

func (m *Manager) remove(ctx context.Context, id string) error {
	err := m.write(ctx, coord.Delete(coord.DelegationTokenPath(id), coord.AnyVersion), id)
	if errors.Is(err, coord.ErrNoNode) {
		return errors.Join(m.refresh(ctx, []string{id})) // someone else was first
	}
	return err
}

// write changes a token's node and creates the notification in one transaction, and applies the change here.
func (m *Manager) write(ctx context.Context, op coord.Op, id string) error {
	if _, err := m.store.Multi(ctx, op, coord.CreateSequential(coord.TokenChangePrefix, []byte(id))); err != nil {
		return fmt.Errorf("write delegation token %s: %w", id, err)
	}
	return errors.Join(m.refresh(ctx, []string{id}))
}

// Run applies the changes of other brokers, and removes expired tokens while this broker is the controller. It returns
// nil when the context ends, and an error when the store is closed.
func (m *Manager) Run(ctx context.Context) error {
	changes := &notify.Consumer{Root: coord.DelegationTokenChangesPath, Log: m.o.Log, Failures: m.o.Failures, OnStart: m.Load,
		Handle: func(ctx context.Context, data []byte) error {
			if id := string(data); coord.ValidPath(coord.DelegationTokenPath(id)) && id != "" {
				return errors.Join(m.refresh(ctx, []string{id}))
			}
			return fmt.Errorf("token change of %q: not an id", data)
		}}
	ended := make(chan error, 1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { ended <- changes.Run(ctx, m.store) }()
	ticker := time.NewTicker(m.o.CheckEvery)
	defer ticker.Stop()
	var retry <-chan time.Time
	for {
		select {
		case <-retry:
			m.orphaned.Set()
		case <-m.orphaned:
			if !m.removeOrphans(ctx) {
				retry = time.After(orphanPause)
			}
		case err := <-ended:
			return err
		case <-ticker.C:
			m.removeExpired(ctx)
		}
	}
}

func (m *Manager) removeExpired(ctx context.Context) {
	now := m.o.AgeMillis()
	if !m.o.IsController() {
		return
	}
	for _, t := range m.List(func(t *Token) bool { return t.expiredAt(now) }) {
		if err := m.remove(ctx, t.TokenID); err != nil {
			m.o.Log.Warn("cannot remove an expired delegation token, retrying later", "token", t.TokenID, "err", err)
			return
		}
		m.o.Log.Info("removed an expired delegation token", "token", t.TokenID, "owner", t.Owner)
	}
}
