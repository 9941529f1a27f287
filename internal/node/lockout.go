package node

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
	"klamm/internal/security/scram"
	"klamm/internal/server/admin"
)

// This file finds out why a broker is, or would be, locked out of its cluster.

// loginCheck is the result of comparing the broker's password with a credential, which takes milliseconds.
type loginCheck struct {
	storedKey []byte
	matches   bool
}

func (a *access) status() klammapi.Security {
	return klammapi.Security{Certificates: a.watch.Certificates(), StaleLogin: a.staleLogin()}
}

// staleLogin returns the SCRAM user of this broker if the cluster has another password for it, and otherwise "".
func (a *access) staleLogin() string {
	own := a.cfg.ScramLogin()
	m, ok := scram.ByName(own.Mechanism)
	if !ok {
		return ""
	}
	stored, exists := a.users.Credential(m, own.User)
	if !exists {
		return ""
	}
	last := a.login.Load()
	if last == nil || !bytes.Equal(last.storedKey, stored.StoredKey) {
		last = &loginCheck{stored.StoredKey, m.Matches(stored, own.Password)}
		a.login.Store(last)
	}
	if last.matches {
		return ""
	}
	return own.User
}

// whyUnannounced returns the last error that may keep the controller's requests from this broker, or nil. The
// controller's own error is on another machine, so the broker connects to itself in the same way.
func (b *storage) whyUnannounced(ctx context.Context) error {
	if err := b.later.controllerDenial(); err != nil {
		return err
	}
	listener := b.cfg.ControllerListener()
	at := b.bound[slices.IndexFunc(b.bound, func(l boundListener) bool { return l.name == listener })].advertised.Addr()
	conn, err := b.dialer(listener)(ctx, at)
	if err != nil {
		return fmt.Errorf("it cannot connect to itself at its advertised address %s: %w", at, err)
	}
	_ = conn.Close() // nothing was sent
	return b.later.lastRefusal()
}

// explainingWait returns a context whose waits add their reasons to the present step of the start, see nowDoing.
func (b *base) explainingWait(ctx context.Context) context.Context {
	step := b.doing.Load()
	return wait.WithListener(ctx, func(reason string) {
		step.reason.Store(&reason)
		if b.opts.Starting != nil && b.doing.Load() == step {
			b.opts.Starting(step.Problem+": "+reason, true)
		}
	})
}

// startStep is what a broker does before it has all its parts.
type startStep struct {
	admin.Health
	reason atomic.Pointer[string] // of the last attempt that has failed
}

// starting answers the probes until the broker has all its parts.
func (b *entrance) starting() admin.Health {
	step := b.doing.Load()
	h := step.Health
	if reason := step.reason.Load(); reason != nil {
		h.Problem += ": " + *reason
		if finding.IsTLSError(*reason) {
			h.Next = finding.CheckStoreTLS
		}
	}
	return h.Blaming(b.access.watch.Certificates())
}
