package internaltopic

import (
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/protocol/cluster"
)

// Change is one of the types in this file.
type Change interface {
	check(name string, t Topic) cluster.APIError
}

// Growth adds partitions.
type Growth struct{}

func (Growth) check(_ string, t Topic) cluster.APIError {
	return cluster.Errorf(cluster.InvalidPartitions, "Its number of partitions cannot change, because that decides "+
		"where brokers look for each %s. To spread the load, reassign its partitions.", t.Key)
}

// Settings replaces the topic's own settings. Before is nil for a new topic.
type Settings struct{ Before, After map[string]string }

// check lets other changes pass even if the retention is wrong already, so that a reassignment can set its throttle.
// The required settings must stay stored, because Kafka's brokers and older releases would use their defaults.
func (s Settings) check(_ string, t Topic) cluster.APIError {
	changes := func(key string) bool {
		before, had := s.Before[key]
		after, has := s.After[key]
		return before != after || had != has
	}
	lacks := t.Lacks(s.After)
	if lacks == nil || !slices.ContainsFunc([]string{"cleanup.policy", "retention.ms", "retention.bytes"}, changes) {
		return cluster.APIError{}
	}
	return cluster.Errorf(cluster.InvalidConfig, "Its settings must include %s, or it loses records that are still needed.",
		strings.Join(lacks, " and "))
}

// Deletion deletes the topic. An internal topic is Protected by default.
type Deletion struct{ Protected bool }

func (d Deletion) check(name string, _ Topic) cluster.APIError {
	if !d.Protected {
		return cluster.APIError{}
	}
	return cluster.Errorf(cluster.PolicyViolation, "So it is protected against deletion. To give all of that up, run "+
		"\"%s\" first.", shell.Command("klamm topic unprotect", name, shell.Option("--for", "10m")))
}

// Records writes or deletes records. Trusted is set for the coordinator, and for an administrator who repairs them.
type Records struct{ Trusted bool }

func (r Records) check(string, Topic) cluster.APIError {
	if r.Trusted {
		return cluster.APIError{}
	}
	return cluster.Errorf(cluster.InvalidTopicException, "Only brokers write and delete its records.")
}

// Restoration gives the name to a topic from the trash.
type Restoration struct{ Of string }

func (r Restoration) check(name string, _ Topic) cluster.APIError {
	if r.Of == name {
		return cluster.APIError{}
	}
	return cluster.Errorf(cluster.InvalidRequest, "Another topic cannot be restored under this name, because only "+
		"brokers write to it. Choose another name.")
}

// Download restores a single topic from the backup, which has this name there or gets it here.
type Download struct{}

func (Download) check(string, Topic) cluster.APIError {
	return cluster.Errorf(cluster.InvalidRequest, "An internal topic only returns with its cluster, by "+
		"`klamm cluster restore URL`.")
}
