package node

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
)

// The store can lose the secret: somebody deletes its node, or restores a backup without it. Brokers that run meanwhile
// or start afterwards must recognize each other.
func TestBrokersRecognizeEachOtherWhenTheirSecretIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New().Client()
		remove := func() {
			t.Helper()
			if _, err := store.Multi(t.Context(), coord.Delete(coord.SecretPath, coord.AnyVersion)); err != nil {
				t.Fatal(err)
			}
		}
		running := accessTo(t, store)
		former := running.proof()
		remove()
		if err := running.loadSecret(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(running.proof(), former) {
			t.Error("a running broker does not write its secret back")
		}

		remove()
		started := accessTo(t, store)
		if bytes.Equal(started.proof(), former) {
			t.Fatal("the secret is the former one")
		}
		time.Sleep(proofReadInterval) // of the bubble's clock
		if !running.isProof(started.proof()) {
			t.Error("a running broker does not accept the new secret")
		}
		if !running.isProof(former) || !running.isProof(running.proof()) {
			t.Error("a running broker does not accept both secrets")
		}
		if !started.isProof(running.proof()) {
			t.Error("a broker that has read the new secret is refused")
		}
		if started.isProof([]byte("guessed")) {
			t.Error("any proof is accepted")
		}
	})
}

// Replication does not need the store, so followers must be able to connect without it.
func TestProofsAreCheckedWhileTheStoreIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New().Client()
		a := accessTo(t, store)
		never := make(chan struct{})
		store.SetHook(func(memstore.Call) memstore.Fault { return memstore.Fault{Wait: never} })
		go func() { _ = a.followSecret(t.Context()) }()
		time.Sleep(secretInterval) // of the bubble's clock
		synctest.Wait()
		began := time.Now()
		if !a.isProof(a.proof()) || time.Since(began) != 0 {
			t.Errorf("a broker was refused, or it waited: %v", time.Since(began))
		}
		if a.isProof([]byte("guessed")) || time.Since(began) > proofReadTimeout {
			t.Errorf("a wrong proof was accepted, or it waited too long: %v", time.Since(began))
		}
	})
}

// accessTo returns the access of a broker that has started.
func accessTo(t *testing.T, store coord.Store) *access {
	t.Helper()
	a := &access{log: slog.New(slog.DiscardHandler)}
	a.proofs.store = store
	if err := errors.Join(coord.EnsurePersistentPaths(t.Context(), store), a.loadSecret(t.Context())); err != nil {
		t.Fatal(err)
	}
	return a
}
