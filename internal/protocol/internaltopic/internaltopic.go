// Package internaltopic guards what coordinators assume of their topics: that the number of partitions never changes,
// that only they write records, and that no record goes which they still need. Every request that changes a topic asks
// Check. Changes that can be taken back, such as those of replicas or of min.insync.replicas, are not its concern.
package internaltopic

import (
	"maps"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Topic is what a coordinator assumes of its topic.
type Topic struct {
	State string // what the topic holds, for messages
	Key   string // the thing whose hash chooses the partition
	// Required has the settings without which the topic loses state. The caller must not change it.
	Required map[string]string
}

var compacted = map[string]string{"cleanup.policy": "compact"}

var topics = map[string]Topic{
	cluster.GroupOffsetsTopic:     {"the committed offsets of groups", "group", compacted},
	cluster.TransactionStateTopic: {"the state of transactions", "transactional id", compacted},
	// Its records build on earlier ones with the same key. The coordinator deletes those before its checkpoints.
	cluster.ShareStateTopic: {"the progress of share groups", "share partition",
		map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}},
	cluster.AuditTopic: {"the audit log", "entry", map[string]string{"cleanup.policy": "delete"}},
}

// Names returns the internal topics, sorted.
func Names() []string { return slices.Sorted(maps.Keys(topics)) }

// Of returns the zero value if a topic is not internal.
func Of(name string) Topic { return topics[name] }

// Check returns an error if the change would break the coordinator of the topic. _schemas only has one while
// hasRegistry returns true, because people may also use it for a registry of their own. hasRegistry may be nil.
func Check[C Change](topic string, c C, hasRegistry func() bool) cluster.APIError {
	var t Topic
	var e cluster.APIError
	switch { // each produce request gets here
	case cluster.IsInternalTopic(topic):
		t = topics[topic]
		e = c.check(topic, t)
	case topic == cluster.SchemasTopic && hasRegistry != nil && hasRegistry():
		t, e = schemas, checkSchemas(c)
	}
	if e.Failed() {
		e.Message = "Topic '" + topic + "' holds " + t.State + ". " + e.Message
	}
	return e
}

var schemas = Topic{State: "the schemas of klamm's registry", Required: compacted}

// checkSchemas is stricter than the checks of internal topics, because there is a simple way out.
func checkSchemas(c Change) cluster.APIError {
	const wayOut = "remove schema.registry.listen from all brokers."
	switch c := c.(type) {
	case Settings:
		return c.check(cluster.SchemasTopic, schemas)
	case Records:
		if c.Trusted {
			return cluster.APIError{}
		}
		return cluster.Errorf(cluster.InvalidTopicException, "Only that registry writes and deletes its records. To use "+
			"another one, "+wayOut)
	}
	return cluster.Errorf(cluster.PolicyViolation, "It cannot be deleted, replaced or given more partitions while that "+
		"runs. First "+wayOut)
}

// Complete returns a topic's own settings with the required ones that they lack.
func (t Topic) Complete(own map[string]string) map[string]string {
	if t.Required == nil {
		return own
	}
	all := maps.Clone(t.Required)
	maps.Copy(all, own)
	return all
}

// Lacks returns the required settings that are missing or have another value, as sorted KEY=VALUE.
func (t Topic) Lacks(settings map[string]string) (lacks []string) {
	for _, key := range slices.Sorted(maps.Keys(t.Required)) {
		differs := func(item string) bool { return strings.TrimSpace(item) != t.Required[key] }
		if slices.ContainsFunc(strings.Split(settings[key], ","), differs) {
			lacks = append(lacks, key+"="+t.Required[key])
		}
	}
	return lacks
}
