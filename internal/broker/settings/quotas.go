package settings

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strconv"

	"klamm/internal/base/quota"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// QuotaChange sets or removes one quota.
type QuotaChange struct {
	Key    string
	Value  float64
	Remove bool
}

// AlterQuotas changes the quotas of an owner. An owner without settings loses its node, and the node's empty parents.
func (m *Manager) AlterQuotas(ctx context.Context, o QuotaOwner, changes []QuotaChange, validateOnly bool) cluster.APIError {
	return m.alterEntity(ctx, o.entity(), validateOnly, func(current map[string]string) (map[string]string, cluster.APIError) {
		return alteredQuotas(o, current, changes)
	})
}

// alteredQuotas applies the changes to the stored settings.
func alteredQuotas(o QuotaOwner, current map[string]string, changes []QuotaChange) (map[string]string, cluster.APIError) {
	settings := maps.Clone(current)
	for _, c := range changes {
		switch {
		case c.Remove:
			delete(settings, c.Key)
			continue
		case !o.hasQuota(c.Key):
			return nil, cluster.Errorf(cluster.InvalidRequest, "Invalid configuration key %s", c.Key)
		case math.IsNaN(c.Value) || c.Value < 0 || c.Value == 0 && !o.isAddress():
			return nil, cluster.Errorf(cluster.InvalidRequest, "Quota %s must be greater than 0", c.Key)
		}
		text, e := quotaText(o, c.Key, c.Value)
		if e.Failed() {
			return nil, e
		}
		settings[c.Key] = text
	}
	return settings, cluster.APIError{}
}

// quotaText formats the value as Kafka stores it.
func quotaText(o QuotaOwner, key string, v float64) (string, cluster.APIError) {
	typeName, most := "LONG", float64(math.MaxInt64)
	switch {
	case o.isAddress():
		typeName, most = "INT", math.MaxInt32
	case key != quota.Produce.Key() && key != quota.Fetch.Key():
		return config.RenderDouble(v), cluster.APIError{}
	}
	const epsilon = 1e-6
	whole := int64(most)
	if v+epsilon < most {
		whole = int64(v + epsilon)
	}
	if math.Abs(float64(whole)-v) > epsilon {
		return "", cluster.Errorf(cluster.InvalidRequest, "Configuration %s must be a %s value", key, typeName)
	}
	return strconv.FormatInt(whole, 10), cluster.APIError{}
}

// OwnedQuotas are the quotas of one owner, sorted by key.
type OwnedQuotas struct {
	Owner  QuotaOwner
	Quotas []Quota
}

// Quota is one quota as it is stored.
type Quota struct {
	Key   string
	Value float64
}

// Quotas reads the quotas of the owners that match (Kafka: ZkAdminManager.describeClientQuotas).
func (m *Manager) Quotas(ctx context.Context, match func(QuotaOwner) bool) ([]OwnedQuotas, cluster.APIError) {
	entities, err := listQuotaEntities(ctx, m.Store)
	if err != nil {
		m.Log.Error("cannot list quotas in the metadata store", "err", err)
		return nil, coord.APIError(err)
	}
	var owners []QuotaOwner
	var matching []Entity
	for _, e := range entities {
		o, err := ownerOf(e)
		if err != nil {
			m.Log.Warn("ignoring quotas with an invalid name in the metadata store", "entity", e.String(), "err", err)
			continue
		}
		if match(o) {
			owners, matching = append(owners, o), append(matching, e)
		}
	}
	return m.readQuotas(ctx, owners, matching)
}

// QuotasOf returns the quotas of some owners, without listing all.
func (m *Manager) QuotasOf(ctx context.Context, owners []QuotaOwner) ([]OwnedQuotas, cluster.APIError) {
	entities := make([]Entity, len(owners))
	for i, o := range owners {
		entities[i] = o.entity()
	}
	return m.readQuotas(ctx, owners, entities)
}

// readQuotas reads the quotas of each owner from the node of its entity.
func (m *Manager) readQuotas(ctx context.Context, owners []QuotaOwner, entities []Entity) ([]OwnedQuotas, cluster.APIError) {
	var reads coord.Reads
	nodes := make([]*coord.Found[map[string]string], len(entities))
	for i, e := range entities {
		nodes[i] = e.read(&reads)
	}
	if err := reads.Do(ctx, m.Store); err != nil {
		m.Log.Error("cannot read quotas in the metadata store", "err", err)
		return nil, coord.APIError(err)
	}
	var out []OwnedQuotas
	for i, n := range nodes {
		if !n.WasRead() { // deleted meanwhile
			continue
		}
		quotas, err := quotasOf(owners[i], n.Value)
		if err = cmp.Or(n.Err, err); err != nil {
			m.Log.Error("cannot decode quotas in the metadata store", "path", n.Path, "err", err)
			return nil, cluster.APIError{Code: cluster.UnknownServerError}
		}
		if len(quotas) > 0 {
			out = append(out, OwnedQuotas{owners[i], quotas})
		}
	}
	return out, cluster.APIError{}
}

// quotasOf returns the quotas among the settings of a node. The node may also contain credentials.
func quotasOf(o QuotaOwner, settings map[string]string) ([]Quota, error) {
	var out []Quota
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if !o.hasQuota(key) {
			continue
		}
		v, err := quotaValue(key, settings[key])
		if err != nil {
			return nil, err
		}
		out = append(out, Quota{key, v})
	}
	return out, nil
}
