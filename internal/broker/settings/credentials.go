package settings

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/scram"
	"klamm/internal/security/users"
)

// Users returns the names of all users that have a config node, whether it has credentials or only quotas.
func (m *Manager) Users(ctx context.Context) ([]string, cluster.APIError) {
	nodes, err := coord.List(ctx, m.Store, coord.ConfigTypePath(coord.UserConfigs))
	if err != nil {
		m.Log.Error("cannot list users in the metadata store", "err", err)
		return nil, coord.APIError(err)
	}
	var names []string
	for _, node := range nodes {
		if name, err := coord.DesanitizeEntity(node); err == nil && node != coord.DefaultEntity {
			names = append(names, name)
		}
	}
	return names, cluster.APIError{}
}

// Credentials returns the SCRAM credentials of users, by mechanism. The result is parallel to names.
func (m *Manager) Credentials(ctx context.Context, names []string) ([]map[string]scram.Credential, cluster.APIError) {
	var reads coord.Reads
	nodes := make([]*coord.Found[map[string]string], len(names))
	for i, name := range names {
		nodes[i] = user(name).read(&reads)
	}
	if err := reads.Do(ctx, m.Store); err != nil {
		m.Log.Error("cannot read users in the metadata store", "err", err)
		return nil, coord.APIError(err)
	}
	out := make([]map[string]scram.Credential, len(names))
	for i, node := range nodes {
		if !node.WasRead() {
			continue
		}
		err := node.Err
		if err == nil {
			out[i], err = users.Parse(node.Value)
		}
		if err != nil {
			m.Log.Warn("cannot decode the credentials of a user in the metadata store, ignoring them", "path", node.Path, "err", err)
		}
	}
	return out, cluster.APIError{}
}

// AlterCredentials sets the SCRAM credentials of a user. set has them by mechanism, in the form of the config node; an
// empty value deletes the credential. The user's quotas, which are in the same node, stay.
func (m *Manager) AlterCredentials(ctx context.Context, name string, set map[string]string) cluster.APIError {
	return m.alterEntity(ctx, user(name), false, func(current map[string]string) (map[string]string, cluster.APIError) {
		settings := maps.Clone(current)
		for _, mechanism := range slices.Sorted(maps.Keys(set)) {
			if set[mechanism] != "" {
				settings[mechanism] = set[mechanism]
				continue
			}
			if settings[mechanism] == "" {
				return nil, cluster.Errorf(cluster.ResourceNotFound, "Attempt to delete a user credential that does not exist")
			}
			delete(settings, mechanism)
		}
		return settings, cluster.APIError{}
	})
}

// CreateUsers creates users from their credentials, all or none. It does nothing if one of them exists.
func CreateUsers(ctx context.Context, store coord.Store, m *scram.Mechanism, credentials map[string]string) error {
	group := &coord.AtomicGroup{}
	for name, text := range credentials {
		if _, err := m.ParseCredential(text); err != nil {
			return fmt.Errorf("user %s: %w", name, err)
		}
		node, err := readOwnerNode(ctx, store, user(name))
		if err != nil || len(node.settings) > 0 {
			return err
		}
		group.Ops = append(group.Ops, node.writes(map[string]string{m.Name: text})...)
	}
	coord.WriteGroups(ctx, store, []*coord.AtomicGroup{group})
	if coord.IsConflict(group.Err) { // another broker was faster
		return nil
	}
	return group.Err
}
