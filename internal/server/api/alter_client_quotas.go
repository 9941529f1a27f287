package api

import (
	"context"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/quota"
	"klamm/internal/broker/settings"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// AlterClientQuotas, key 49, versions 0-1. It sets and removes quotas of users, client ids, combinations of both, and
// addresses. A null name is the default for all without their own quota. Any broker serves it, and the brokers apply
// the change shortly after the answer. It needs ALTER_CONFIGS on the cluster.
//
// Kafka's ZooKeeper mode accepts limits that are not positive, and then throttles no client. klamm refuses them, as
// Kafka's KRaft mode does.
func (h *Handlers) handleAlterClientQuotas(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.AlterClientQuotasRequest)
	resp := req.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	mayAlter := h.allowedOnCluster(r, acl.AlterConfigs)
	for i := range req.Entries {
		entry := &req.Entries[i]
		out := kmsg.NewAlterClientQuotasResponseEntry()
		for _, e := range entry.Entity {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: e.Type, Name: e.Name})
		}
		e := clusterDenied
		if mayAlter {
			e = h.alterClientQuota(ctx, entry, req.ValidateOnly)
		}
		out.ErrorCode, out.ErrorMessage = int16(e.Code), nullable(e.Message)
		resp.Entries = append(resp.Entries, out)
	}
	r.Respond(resp, 0)
}

// alterClientQuota changes the quotas of one entity.
func (h *Handlers) alterClientQuota(ctx context.Context, entry *kmsg.AlterClientQuotasRequestEntry, validateOnly bool) cluster.APIError {
	owner, e := quotaOwnerAsked(entry.Entity)
	if e.Failed() {
		return e
	}
	changes := make([]settings.QuotaChange, len(entry.Ops))
	for i, op := range entry.Ops {
		changes[i] = settings.QuotaChange{Key: op.Key, Value: op.Value, Remove: op.Remove}
	}
	return h.settings.AlterQuotas(ctx, owner, changes, validateOnly)
}

// The types of the parts of an entity in quota requests (Kafka: ClientQuotaEntity).
const (
	userPart     = "user"
	clientIDPart = "client-id"
	ipPart       = "ip"
)

// quotaOwnerAsked checks the parts of an entity (Kafka: ZkAdminManager.parseAndSanitizeQuotaEntity).
func quotaOwnerAsked(parts []kmsg.AlterClientQuotasRequestEntryEntity) (owner settings.QuotaOwner, e cluster.APIError) {
	if len(parts) == 0 {
		return owner, cluster.Errorf(cluster.InvalidRequest, "Invalid empty client quota entity")
	}
	for _, p := range parts {
		part := quota.DefaultPart()
		if p.Name != nil {
			part = quota.NamedPart(*p.Name)
		}
		switch {
		case part.Is == quota.Named && part.Name == "":
			return owner, cluster.Errorf(cluster.InvalidRequest, "Empty %s not supported", p.Type)
		case p.Type == userPart:
			owner.User = part
		case p.Type == clientIDPart:
			owner.Client = part
		case p.Type == ipPart:
			owner.IP = part
		default:
			return owner, cluster.Errorf(cluster.InvalidRequest, "Unhandled client quota entity type: %s", p.Type)
		}
		if part.Name == "." || part.Name == ".." {
			return owner, cluster.Errorf(cluster.InvalidRequest, "%q cannot be a %s with quotas: the name is not valid for a node", part.Name, p.Type)
		}
	}
	switch {
	case owner.IP.Is == quota.Absent:
	case owner.Entity != quota.Entity{}:
		return owner, cluster.Errorf(cluster.InvalidRequest, "Invalid quota entity combination, IP entity should not be used with user/client ID entity.")
	case owner.IP.Is == quota.Named && !isAddress(owner.IP.Name):
		return owner, cluster.Errorf(cluster.InvalidRequest, "%s is not a valid IP or resolvable host.", owner.IP.Name)
	}
	return owner, cluster.APIError{}
}

// isAddress reports whether s is an IP address. Kafka also accepts host names, which then match no connection.
func isAddress(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}
