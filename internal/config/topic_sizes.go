package config

import (
	"maps"
	"math"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Every broker keeps the settings of all topics, and a valid value can have any length, for example with spaces or
// repeated entries. So these limits apply to the values of clients. Kafka has only the limit of a ZooKeeper node.
const (
	topicValueMax = 100
	// throttledPerPartition and throttledEntryBytes limit a list of throttled replicas.
	throttledPerPartition = 16
	throttledEntryBytes   = 10
)

// CheckTopicSizes refuses values that are too long for a topic with this number of partitions. A value may always be as
// long as the present one.
func CheckTopicSizes(values, present map[string]string, partitions int) *Error {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		v := values[key]
		switch most := throttledPerPartition * (partitions + 1); {
		case topicIndex[key] == nil: // the validation refuses it
		case strings.HasSuffix(key, ".throttled.replicas"):
			size := min(most*throttledEntryBytes, math.MaxInt16) // Kafka's protocol has no longer strings
			if len(v) > max(size, len(present[key])) || strings.Count(v, ",") > max(most-1, strings.Count(present[key], ",")) {
				return refuse(cluster.InvalidConfig, "%s may have %d entries and %d bytes for this topic. List each replica once, or use * for all.",
					key, most, size)
			}
		case len(v) > max(topicValueMax, len(present[key])):
			return refuse(cluster.InvalidConfig, "The value of %s has %d bytes. Use at most %d.", key, len(v), topicValueMax)
		}
	}
	return nil
}

// ValuesOf returns the values of the changes by key.
func ValuesOf(changes []Change) map[string]string {
	values := map[string]string{}
	for _, c := range changes {
		if c.Value != nil && c.Op != Delete {
			values[c.Name] = *c.Value
		}
	}
	return values
}
