package settings

import (
	"context"
	"slices"
	"strings"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
)

// group returns the entity of a group.
func group(id string) Entity {
	if id == "." || id == ".." { // no names of nodes
		return Entity{coord.GroupConfigs, strings.Repeat("%2E", len(id))}
	}
	return Entity{coord.GroupConfigs, coord.SanitizeName(id)}
}

func listGroupEntities(ctx context.Context, store coord.Store) ([]Entity, error) {
	names, err := coord.List(ctx, store, coord.ConfigTypePath(coord.GroupConfigs))
	out := make([]Entity, len(names))
	for i, name := range names {
		out[i] = Entity{coord.GroupConfigs, name}
	}
	return out, err
}

// Groups returns the ids of the groups with settings of their own, sorted.
func (m *Manager) Groups(ctx context.Context) ([]string, cluster.APIError) {
	entities, err := listGroupEntities(ctx, m.Store)
	if err != nil {
		m.Log.Error("cannot list the settings of groups in the coordination store", "err", err)
		return nil, coord.APIError(err)
	}
	var ids []string
	for _, e := range entities {
		if id, err := coord.DesanitizeEntity(e.Name); err == nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, cluster.APIError{}
}

// GroupSettings returns the own settings of groups, by id. Groups whose settings cannot be read are missing.
func (m *Manager) GroupSettings(ctx context.Context, ids []string) map[string]map[string]string {
	out := map[string]map[string]string{}
	for some := range slices.Chunk(ids, coord.NamesPerRead) {
		var reads coord.Reads
		nodes := make([]*coord.Found[map[string]string], len(some))
		for i, id := range some {
			nodes[i] = group(id).read(&reads)
		}
		if err := reads.Do(ctx, m.Store); err != nil {
			m.Log.Error("cannot read the settings of groups in the coordination store", "err", err)
			break
		}
		for i, n := range nodes {
			if !n.Exists() || n.Err == nil {
				out[some[i]] = n.Value
			}
		}
	}
	return out
}

// AlterGroup changes the settings of a group, or with replace gives it only those in changes.
func (m *Manager) AlterGroup(ctx context.Context, id string, changes []config.Change, replace, validateOnly bool) cluster.APIError {
	if e := requireSettings(ctx, &coord.VersionGate{Store: m.Store}, changes); e.Failed() {
		return e
	}
	return m.alterEntity(ctx, group(id), validateOnly, func(current map[string]string) (map[string]string, cluster.APIError) {
		if replace {
			current = nil
		}
		settings, err := m.Config.AlterGroup(current, changes)
		if err != nil {
			return nil, cluster.APIError{Code: err.Code, Message: err.Message}
		}
		return settings, cluster.APIError{}
	})
}

func (f *Follower) applyGroup(e Entity, settings map[string]string) []config.Warning {
	id, err := coord.DesanitizeEntity(e.Name)
	if err != nil {
		return []config.Warning{{Message: err.Error()}}
	}
	return f.o.Config.ApplyGroup(id, settings)
}
