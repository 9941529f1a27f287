package settings

import (
	"context"
	"slices"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// This file has what the settings of groups, subscriptions to client metrics and rules for topics share. Any text can
// be their name, and their node only exists while they have settings.

var namedKinds = []string{coord.GroupConfigs, coord.SubscriptionConfigs, coord.TopicRuleConfigs}

func isNamedKind(kind string) bool { return slices.Contains(namedKinds, kind) }

// named returns the entity of a group, a subscription or a rule.
func named(kind, name string) Entity { return Entity{kind, coord.NameElement(name)} }

func listNamed(ctx context.Context, store coord.Store, kind string) ([]Entity, error) {
	names, err := coord.List(ctx, store, coord.ConfigTypePath(kind))
	out := make([]Entity, len(names))
	for i, name := range names {
		out[i] = Entity{kind, name}
	}
	return out, err
}

// names returns the names of a kind that have settings, sorted.
func (m *Manager) names(ctx context.Context, kind string) ([]string, cluster.APIError) {
	entities, err := listNamed(ctx, m.Store, kind)
	if err != nil {
		m.Log.Error("cannot list settings in the metadata store", "kind", kind, "err", err)
		return nil, coord.APIError(err)
	}
	var names []string
	for _, e := range entities {
		if name, err := coord.DesanitizeEntity(e.Name); err == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, cluster.APIError{}
}

// settingsOf returns the stored settings by name. Those that cannot be read are missing.
func (m *Manager) settingsOf(ctx context.Context, kind string, names []string) map[string]map[string]string {
	out := map[string]map[string]string{}
	for some := range slices.Chunk(names, coord.NamesPerRead) {
		var reads coord.Reads
		nodes := make([]*coord.Found[map[string]string], len(some))
		for i, name := range some {
			nodes[i] = named(kind, name).read(&reads)
		}
		if err := reads.Do(ctx, m.Store); err != nil {
			m.Log.Error("cannot read settings in the metadata store", "kind", kind, "err", err)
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

// alterNamed stores what alter makes of the present settings, or with replace of none.
func (m *Manager) alterNamed(ctx context.Context, e Entity, changes []config.Change, replace, validateOnly bool,
	alter func(map[string]string, []config.Change) (map[string]string, *config.Error)) cluster.APIError {
	return m.alterEntity(ctx, e, validateOnly, func(current map[string]string) (map[string]string, cluster.APIError) {
		if replace {
			current = nil
		}
		settings, err := alter(current, changes)
		if err != nil {
			return nil, cluster.APIError{Code: err.Code, Message: err.Message}
		}
		return settings, cluster.APIError{}
	})
}

func (f *Follower) applyNamed(e Entity, settings map[string]string) []config.Warning {
	name, err := coord.DesanitizeEntity(e.Name)
	switch {
	case err != nil:
		return []config.Warning{{Message: err.Error()}}
	case e.Kind == coord.SubscriptionConfigs:
		return f.o.Config.ApplySubscription(name, settings)
	case e.Kind == coord.TopicRuleConfigs:
		return f.o.Config.ApplyTopicRule(name, settings)
	}
	return f.o.Config.ApplyGroup(name, settings)
}
