package api

import (
	"strings"
	"time"

	"klamm/internal/base/quota"
	"klamm/internal/broker/topics"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// mutationQuota returns the controller mutation quota of a request (KIP-599). From strictSince on, the version in which
// clients know the error, requests over the quota are refused. Older versions are throttled afterwards.
func (h *Handlers) mutationQuota(r *wire.Request, strictSince int16) *quota.Mutation {
	return h.d.Quotas.MutationQuota(clientOf(r), r.Version >= strictSince)
}

// charging returns a function that charges the quota topic by topic; nil if there is no limit.
func charging(m *quota.Mutation) topics.Charge {
	if m == nil {
		return nil
	}
	return func(partitions int) cluster.APIError {
		if m.Charge(partitions, time.Now()) {
			return cluster.APIError{}
		}
		return cluster.Errorf(cluster.ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
	}
}

// clientOf returns the client whose quotas apply to a request. Quotas know users by the name of the principal, without
// its type.
func clientOf(r *wire.Request) quota.Client {
	_, user, ok := strings.Cut(r.Conn.Principal(), ":")
	if !ok {
		user = r.Conn.Principal()
	}
	return quota.Client{User: user, ID: r.ClientID}
}

// RequestQuota returns the limit on the time of requests, for the wire server.
func (h *Handlers) RequestQuota() *wire.RequestQuota {
	return &wire.RequestQuota{
		Active: func() bool { return h.d.Quotas.Active(quota.Request) },
		Charge: func(r *wire.Request, busy time.Duration) time.Duration {
			client, now := clientOf(r), time.Now()
			throttle := h.d.Quotas.Charge(quota.Request, client, busy.Seconds()*100, now) // percent of one processor
			if throttle > 0 {
				h.d.Quotas.NoteThrottle(quota.Request, client, throttle, now)
			}
			return throttle
		},
	}
}
