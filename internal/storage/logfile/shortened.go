package logfile

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Replica identifies a replica under any name of its topic.
type Replica struct {
	ID        cluster.TopicID
	Partition int32
}

// EncodeReplicas returns the content of Shortened: a line "<topic id> <partition>" for each replica, sorted.
func EncodeReplicas(replicas []Replica) []byte {
	lines := make([]string, len(replicas))
	for i, r := range replicas {
		lines[i] = fmt.Sprintf("%s %d\n", r.ID, r.Partition)
	}
	slices.Sort(lines)
	return []byte(strings.Join(lines, ""))
}

// DecodeReplicas parses Shortened. It skips damaged lines.
func DecodeReplicas(data []byte) (replicas []Replica) {
	for line := range strings.Lines(string(data)) {
		var r Replica
		var id string
		_, err := fmt.Sscan(line, &id, &r.Partition)
		if err == nil {
			r.ID, err = cluster.ParseTopicID(id)
		}
		if err == nil {
			replicas = append(replicas, r)
		}
	}
	return replicas
}
