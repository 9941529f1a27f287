package api

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/quota"
	"klamm/internal/broker/settings"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// DescribeClientQuotas, key 48, versions 0-1. It finds the quotas of entities by their parts: a name, the default, or
// any. A strict filter leaves out entities with other parts. Addresses cannot be combined with users and client ids. It
// needs DESCRIBE_CONFIGS on the cluster. The quotas are read from the store, so every broker returns the result of the
// last AlterClientQuotas.
func (h *Handlers) handleDescribeClientQuotas(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.DescribeClientQuotasRequest)
	resp := req.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
	filter, e := quotaFilterAsked(req)
	if !h.allowedOnCluster(r, acl.DescribeConfigs) {
		e = clusterDenied
	}
	if !e.Failed() {
		resp.Entries, e = h.describeClientQuotas(ctx, filter)
	}
	resp.ErrorCode, resp.ErrorMessage = int16(e.Code), nullable(e.Message)
	r.Respond(resp, 0)
}

func (h *Handlers) describeClientQuotas(ctx context.Context, filter *quotaFilter) ([]kmsg.DescribeClientQuotasResponseEntry, cluster.APIError) {
	found, e := h.settings.Quotas(ctx, filter.matches)
	if e.Failed() {
		return nil, e
	}
	out := []kmsg.DescribeClientQuotasResponseEntry{} // null means an error
	for _, f := range found {
		entry := kmsg.NewDescribeClientQuotasResponseEntry()
		for _, p := range quotaParts(f.Owner) {
			entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: p.kind, Name: p.name()})
		}
		for _, q := range f.Quotas {
			entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: q.Key, Value: q.Value})
		}
		out = append(out, entry)
	}
	return out, cluster.APIError{}
}

// quotaPart is one part of an entity in requests and answers.
type quotaPart struct {
	kind string
	part quota.Part
}

// name returns the name of the part; nil for the default.
func (p quotaPart) name() *string {
	if p.part.Is == quota.Default {
		return nil
	}
	return &p.part.Name
}

func quotaParts(o settings.QuotaOwner) []quotaPart {
	all := []quotaPart{{userPart, o.User}, {clientIDPart, o.Client}, {ipPart, o.IP}}
	return slices.DeleteFunc(all, func(p quotaPart) bool { return p.part.Is == quota.Absent })
}

// quotaFilter is the filter of a request. It has a component for each type of part, nil for any part of that type.
type quotaFilter struct {
	components map[string]*quota.Part
	strict     bool
}

// matches reports whether an entity has all parts of the filter and, if strict, no others.
func (f *quotaFilter) matches(o settings.QuotaOwner) bool {
	found := 0
	for _, p := range quotaParts(o) {
		want, asked := f.components[p.kind]
		switch {
		case !asked && f.strict:
			return false
		case asked && want != nil && *want != p.part:
			return false
		case asked:
			found++
		}
	}
	return found == len(f.components)
}

func quotaFilterAsked(req *kmsg.DescribeClientQuotasRequest) (*quotaFilter, cluster.APIError) {
	f := &quotaFilter{components: map[string]*quota.Part{}, strict: req.Strict}
	for _, c := range req.Components {
		switch c.EntityType {
		case userPart, clientIDPart, ipPart:
		case "":
			return nil, cluster.Errorf(cluster.InvalidRequest, "Unexpected empty filter component entity type")
		default:
			return nil, cluster.Errorf(cluster.UnsupportedVersion, "Custom entity type '%s' not supported", c.EntityType)
		}
		if _, twice := f.components[c.EntityType]; twice {
			return nil, cluster.Errorf(cluster.InvalidRequest, "Duplicate %s filter component entity type", strings.TrimSuffix(c.EntityType, "-id"))
		}
		switch c.MatchType {
		case kmsg.QuotasMatchTypeExact:
			if c.Match == nil {
				return nil, cluster.Errorf(cluster.InvalidRequest, "Request specified MATCH_TYPE_EXACT, but no match string.")
			}
			p := quota.NamedPart(*c.Match)
			f.components[c.EntityType] = &p
		case kmsg.QuotasMatchTypeDefault:
			p := quota.DefaultPart()
			f.components[c.EntityType] = &p
		case kmsg.QuotasMatchTypeAny:
			f.components[c.EntityType] = nil
		default:
			return nil, cluster.Errorf(cluster.InvalidRequest, "Unknown match type %d", c.MatchType)
		}
	}
	if _, ip := f.components[ipPart]; ip && len(f.components) > 1 {
		return nil, cluster.Errorf(cluster.InvalidRequest, "Invalid entity filter component combination, IP filter component should not be used with user or clientId filter component.")
	}
	return f, cluster.APIError{}
}
