// Package users keeps the SCRAM credentials of the cluster in memory, by user and mechanism (Kafka: CredentialProvider,
// UserConfigHandler). It does no IO: other code reads the nodes of users and calls Apply.
package users

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"klamm/internal/security/scram"
)

// Store holds credentials. It is safe for concurrent use.
type Store struct {
	mu struct {
		sync.RWMutex
		byUser map[string]map[string]scram.Credential // user, mechanism
		usual  map[string]scram.Credential            // the last one that was applied, by mechanism
		// deleted has a flag for each credential that exists. Connections keep it, so they also end if the user is created
		// again before they look. A new password keeps the flag.
		deleted   map[login]*atomic.Bool
		onDeleted func(user string)
	}
}

type login struct{ user, mechanism string }

// New returns a store without users.
func New() *Store {
	s := &Store{}
	s.mu.byUser, s.mu.usual = map[string]map[string]scram.Credential{}, map[string]scram.Credential{}
	s.mu.deleted, s.mu.onDeleted = map[login]*atomic.Bool{}, func(string) {}
	return s
}

// OnDeleted sets the function that Apply calls when a user has lost its last credential. It must not call the Store.
func (s *Store) OnDeleted(fn func(user string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.onDeleted = fn
}

// Withdrawal returns a function that has an error once the user's present credential for a mechanism is deleted. It
// returns nil if the user has none.
func (s *Store) Withdrawal(m *scram.Mechanism, user string) func() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	deleted := s.mu.deleted[login{user, m.Name}]
	if deleted == nil {
		return nil
	}
	return func() error {
		if deleted.Load() {
			return fmt.Errorf("the %s credential of user %q was deleted", m.Name, user)
		}
		return nil
	}
}

// noteDeletionsLocked goes by the keys, because a credential that cannot be parsed is unknown, and not deleted.
func (s *Store) noteDeletionsLocked(user string, settings map[string]string) {
	had, has := false, false
	for _, m := range scram.Mechanisms() {
		key := login{user, m.Name}
		deleted := s.mu.deleted[key]
		_, isSet := settings[m.Name]
		had, has = had || deleted != nil, has || isSet
		switch {
		case isSet && deleted == nil:
			s.mu.deleted[key] = new(atomic.Bool)
		case !isSet && deleted != nil:
			deleted.Store(true)
			delete(s.mu.deleted, key)
		}
	}
	if had && !has {
		s.mu.onDeleted(user)
	}
}

// Apply replaces the credentials of a user by those in the settings of its node. Without settings the user has none.
// The error names credentials that cannot be parsed; they are left out.
func (s *Store) Apply(user string, settings map[string]string) error {
	credentials, err := Parse(settings)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteDeletionsLocked(user, settings)
	for name, c := range credentials {
		s.mu.usual[name] = c
	}
	if len(credentials) == 0 {
		delete(s.mu.byUser, user)
	} else {
		s.mu.byUser[user] = credentials
	}
	return err
}

// Parse returns the credentials in the settings of a user's node, by mechanism.
func Parse(settings map[string]string) (map[string]scram.Credential, error) {
	out := map[string]scram.Credential{}
	var errs []error
	for _, m := range scram.Mechanisms() {
		text, ok := settings[m.Name]
		if !ok {
			continue
		}
		c, err := m.ParseCredential(text)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		out[m.Name] = c
	}
	return out, errors.Join(errs...)
}

// Credential returns a user's credential for a mechanism. If the user does not exist, it returns false and the
// credential of another user. Otherwise salt and iterations would show a client which users exist.
func (s *Store) Credential(m *scram.Mechanism, user string) (scram.Credential, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c, ok := s.mu.byUser[user][m.Name]
	if !ok {
		c = s.mu.usual[m.Name]
	}
	return c, ok
}
