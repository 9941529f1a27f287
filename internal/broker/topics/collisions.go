package topics

import (
	"context"
	"slices"
	"strings"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

const (
	// fewSpellings is the number of nodes that are read whatever the number of topics.
	fewSpellings = 16
	// namesPerSpelling is the number of names in a list that cost as much as reading one node.
	namesPerSpelling = 8
)

// collisionCandidates returns at least the topics that collide with one of the names, by their collisionKey.
// It returns nil if the log dirs are case-sensitive and no name contains a dot or an underscore.
func (m *Manager) collisionCandidates(ctx context.Context, names []string) (map[string][]string, error) {
	if !m.IgnoresCase && !slices.ContainsFunc(names, cluster.HasCollidingChars) {
		return nil, nil
	}
	var all []string
	var err error
	if wanted, ok := spellings(names, max(fewSpellings, m.Cache.Image().TopicCount()/namesPerSpelling)); ok && !m.IgnoresCase {
		all, err = m.existing(ctx, wanted)
	} else {
		all, err = coord.List(ctx, m.Store, coord.TopicsPath)
	}
	if err != nil {
		return nil, err
	}
	existing := make(map[string][]string, len(all))
	for _, name := range all {
		key := collisionKey(name)
		existing[key] = append(existing[key], name)
	}
	return existing, nil
}

// collisionKey is the same for all names that can collide, in metrics or on disk.
func collisionKey(name string) string { return strings.ToLower(cluster.TopicMetricName(name)) }

// checkCollisions refuses a name that collides with one of some existing ones.
func (m *Manager) checkCollisions(name string, existing []string) cluster.APIError {
	var colliding []string
	for _, other := range existing {
		switch {
		case other == name: // it was created after its own node was read
			return topicExists(name)
		case cluster.TopicMetricName(other) == cluster.TopicMetricName(name):
			colliding = append(colliding, other)
		case m.IgnoresCase && strings.EqualFold(other, name):
			return cluster.Errorf(cluster.InvalidTopicException, "Topic '%s' collides with the existing topic '%s', "+
				"because the file names in log.dirs ignore case. Choose another name.", name, other)
		}
	}
	if colliding == nil || !cluster.HasCollidingChars(name) {
		return cluster.APIError{}
	}
	slices.Sort(colliding)
	return cluster.Errorf(cluster.InvalidTopicException, "Topic '%s' collides with existing topics: %s",
		name, strings.Join(colliding, ", "))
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
