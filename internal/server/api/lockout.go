package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/scram"
)

// noteController remembers whether the last UpdateMetadata was denied.
func (h *Handlers) noteController(r *wire.Request, allowed bool) {
	switch {
	case r.Key != kmsg.UpdateMetadata.Int16():
	case allowed:
		h.deniedController.Store(nil)
	default:
		h.deniedController.Store(new(r.Conn.Principal()))
	}
}

// ControllerDenial returns the reason if the authorizer has denied the controller's last UpdateMetadata.
func (h *Handlers) ControllerDenial() error {
	if principal := h.deniedController.Load(); principal != nil {
		return fmt.Errorf("the authorizer denies its requests, because %s is not in super.users and lacks CLUSTER_ACTION",
			*principal)
	}
	return nil
}

// checkBrokersLogin refuses a change of a user's credentials after which running brokers could not log in to each
// other. Their open connections would hide that until the next restart.
func (h *Handlers) checkBrokersLogin(ctx context.Context, user string, set map[string]string) cluster.APIError {
	own := h.d.Config.Broker().ScramLogin()
	text, changes := set[own.Mechanism]
	if !changes {
		return cluster.APIError{}
	}
	m, _ := scram.ByName(own.Mechanism)
	if next, err := m.ParseCredential(text); err == nil && user == own.User && m.Matches(next, own.Password) {
		return cluster.APIError{}
	}
	users, err := h.brokersLoggingInAs(ctx, user)
	if err != nil || len(users) == 0 {
		return coord.APIError(err)
	}
	if user != own.User {
		// A broker that was started before its user exists is locked out already, and the creation ends that.
		found, e := h.settings.Credentials(ctx, []string{user})
		if e.Failed() || found[0][m.Name].StoredKey == nil {
			return e
		}
	}
	return cluster.Errorf(cluster.PolicyViolation, "this would lock out %s, whose inter-broker principal is this user. "+
		"Let the brokers authenticate as another user first, as in docs/guide/certificates.md#the-brokers-password", users.Named())
}

// brokersLoggingInAs returns the registered klamm brokers with a SCRAM user.
func (h *Handlers) brokersLoggingInAs(ctx context.Context, user string) (ids klammapi.Brokers, err error) {
	for _, b := range h.d.Cache.Image().Brokers() {
		noted, err := coord.ReadKlammBroker(ctx, h.d.Store, b.ID)
		if err != nil {
			return nil, err
		}
		if noted.User == user {
			ids = append(ids, int32(b.ID))
		}
	}
	return ids, nil
}
