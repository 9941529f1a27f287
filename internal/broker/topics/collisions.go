package topics

import (
	"context"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const (
	// fewSpellings is the number of nodes that are read whatever the number of topics.
	fewSpellings = 16
	// namesPerSpelling is the number of names in a list that cost as much as reading one node.
	namesPerSpelling = 8
)

// collisionCandidates returns at least the topics that collide with one of the names, by the name that they have in
// metrics. It returns nil if none of the names can collide.
func (m *Manager) collisionCandidates(ctx context.Context, names []string) (map[string][]string, error) {
	if !slices.ContainsFunc(names, cluster.HasCollidingChars) {
		return nil, nil
	}
	var all []string
	var err error
	if wanted, ok := spellings(names, max(fewSpellings, m.Cache.Image().TopicCount()/namesPerSpelling)); ok {
		all, err = m.existing(ctx, wanted)
	} else {
		all, err = coord.List(ctx, m.Store, coord.TopicsPath)
	}
	if err != nil {
		return nil, err
	}
	existing := make(map[string][]string, len(all))
	for _, name := range all {
		metric := cluster.TopicMetricName(name)
		existing[metric] = append(existing[metric], name)
	}
	return existing, nil
}

// spellings returns the legal names that differ from one of the names only in dots and underscores, and those
// themselves. ok is false if they are more than the limit.
func spellings(names []string, limit int) (all []string, ok bool) {
	for _, name := range names {
		if !cluster.HasCollidingChars(name) || cluster.ValidateTopicName(name) != nil {
			continue
		}
		first, metric := len(all), cluster.TopicMetricName(name)
		all = append(all, metric)
		for i := range len(metric) {
			if metric[i] != '_' {
				continue
			}
			for _, s := range all[first:] {
				all = append(all, s[:i]+"."+s[i+1:])
			}
			if len(all) > limit {
				return nil, false
			}
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(s string) bool { return cluster.ValidateTopicName(s) != nil }), true
}

// existing returns the names that have a node.
func (m *Manager) existing(ctx context.Context, names []string) (found []string, _ error) {
	var reads coord.Reads
	nodes := make([]*coord.Found[struct{}], len(names))
	for i, name := range names {
		nodes[i] = reads.Presence(coord.TopicPath(name))
	}
	if err := reads.Do(ctx, m.Store); err != nil {
		return nil, err
	}
	for i, n := range nodes {
		if n.Exists() {
			found = append(found, names[i])
		}
	}
	return found, nil
}
