package token

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

var errOrphan = errors.New("the owner of the token was deleted")

// orphanPause is the time between two attempts to remove the tokens of deleted users.
const orphanPause = time.Second

// withdrawn returns an error if a token has ended since a client logged in with it.
func (m *Manager) withdrawn(id string) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	switch e := m.mu.byID[id]; {
	case e == nil:
		return ErrNotFound
	case m.mu.orphans[id]:
		return errOrphan
	case e.expiredAt(time.Now().UnixMilli()):
		return ErrExpired
	}
	return nil
}

// EndOwnedBy ends the present tokens of a deleted user on this broker, and lets Run remove them from the store. It does
// no IO. Each broker does this, so it does not matter who has deleted the user, or which broker fails meanwhile.
//
// A login cannot check that the owner exists instead, because an owner may have a certificate, and no password.
func (m *Manager) EndOwnedBy(principal string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, e := range m.mu.byID {
		if e.Owner == principal {
			m.mu.orphans[id] = true
			m.orphaned.Set()
		}
	}
}

// removeOrphans reports whether none is left.
func (m *Manager) removeOrphans(ctx context.Context) bool {
	m.mu.RLock()
	ids := slices.Sorted(maps.Keys(m.mu.orphans))
	m.mu.RUnlock()
	for _, id := range ids {
		if err := m.remove(ctx, id); err != nil {
			m.o.Log.Debug("cannot remove a delegation token of a deleted user, retrying", "token", id, "err", err)
			return false
		}
		m.o.Log.Info("removed a delegation token of a deleted user", "token", id)
	}
	return true
}
