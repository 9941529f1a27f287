package node

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"klamm/internal/base/wait"
	"klamm/internal/coord"
)

// Brokers recognize each other's connections by a proof that follows from a secret in the metadata store. The
// secret only changes if its node was deleted, or if an earlier state of the store was restored. Then brokers learn of
// the new one at different times. They must not refuse each other meanwhile: the controller does not repeat a refused
// request, and refused followers leave the ISR. So a broker writes its secret back if the node is missing, accepts the
// former secrets as well, and reads the store before it refuses a proof.

const (
	// secretInterval is the time between two reads of the secret.
	secretInterval = 10 * time.Second
	// proofReadInterval is the shortest time between two reads because of unknown proofs. Clients can send any number.
	proofReadInterval = 500 * time.Millisecond
	// proofReadTimeout limits the time that a request waits for such a read.
	proofReadTimeout = 2 * time.Second
	// secretsKept is the number of secrets whose proofs are accepted.
	secretsKept = 4
)

type proofs struct {
	store   coord.Store
	reading singleflight.Group

	mu       sync.Mutex // not held while the store is read, because brokers must be able to connect without the store
	accepted [][]byte   // proofs of the last secrets, newest first
	read     time.Time  // the end of the last refreshSecret
}

// loadSecret reads the secret that all brokers share. Calls must not overlap.
func (a *access) loadSecret(ctx context.Context) error {
	p := &a.proofs
	var last []byte
	if known := a.secret.Load(); known != nil {
		last = *known
	}
	secret, err := coord.SharedSecret(ctx, p.store, last)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	a.secret.Store(&secret)
	if proof := a.proof(); !p.acceptsLocked(proof) {
		p.accepted = slices.Insert(p.accepted, 0, proof)
		p.accepted = p.accepted[:min(len(p.accepted), secretsKept)]
	}
	return nil
}

// refreshSecret reads the secret again, or waits for a read that is in progress.
func (a *access) refreshSecret(ctx context.Context) {
	p := &a.proofs
	_, _, _ = p.reading.Do("", func() (any, error) {
		ctx, cancel := context.WithTimeout(ctx, proofReadTimeout)
		defer cancel()
		if err := a.loadSecret(ctx); err != nil {
			a.log.Debug("cannot read the secret that brokers share, using the last one", "err", err)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.read = time.Now()
		return nil, nil
	})
}

// followSecret reads the secret again from time to time, until ctx ends.
func (a *access) followSecret(ctx context.Context) error {
	for wait.Sleep(ctx, secretInterval) {
		a.refreshSecret(ctx)
	}
	return nil
}

// proof returns the bytes by which brokers recognize each other's connections. Anyone who can read the metadata
// store can compute them.
func (a *access) proof() []byte {
	h := hmac.New(sha256.New, *a.secret.Load())
	h.Write([]byte("connection between brokers"))
	return h.Sum(nil)
}

// isProof reports whether a proof is that of a broker of this cluster.
func (a *access) isProof(proof []byte) bool {
	accepted, age := a.proofs.check(proof)
	if !accepted && age >= proofReadInterval {
		a.refreshSecret(context.Background())
		accepted, _ = a.proofs.check(proof)
	}
	return accepted
}

// check reports whether a proof follows from a known secret, and returns the time since the last refresh.
func (p *proofs) check(proof []byte) (accepted bool, age time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.acceptsLocked(proof), time.Since(p.read)
}

func (p *proofs) acceptsLocked(proof []byte) bool {
	return slices.ContainsFunc(p.accepted, func(known []byte) bool { return hmac.Equal(known, proof) })
}
