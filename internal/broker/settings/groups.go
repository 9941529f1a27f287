package settings

import (
	"context"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Groups returns the ids of the groups with settings of their own, sorted.
func (m *Manager) Groups(ctx context.Context) ([]string, cluster.APIError) {
	return m.names(ctx, coord.GroupConfigs)
}

// GroupSettings returns the own settings of groups, by id. Groups whose settings cannot be read are missing.
func (m *Manager) GroupSettings(ctx context.Context, ids []string) map[string]map[string]string {
	return m.settingsOf(ctx, coord.GroupConfigs, ids)
}

// AlterGroup changes the settings of a group, or with replace gives it only those in changes.
func (m *Manager) AlterGroup(ctx context.Context, id string, changes []config.Change, replace, validateOnly bool) cluster.APIError {
	if e := requireSettings(ctx, &coord.VersionGate{Store: m.Store}, changes); e.Failed() {
		return e
	}
	return m.alterNamed(ctx, named(coord.GroupConfigs, id), changes, replace, validateOnly, m.Config.AlterGroup)
}
