package coord

import (
	"context"
	"fmt"
	"slices"

	"klamm/internal/protocol/cluster"
)

// FormatsPath is the parent of an empty node for each fact about the logs that decides which Kafka can read them. The
// nodes are never removed. Releases before 0.4.0 did not write them.
const FormatsPath = KlammPath + "/formats"

// The names below FormatsPath.
const (
	// NewGroupsWritten says that the offsets topic has had records of consumer groups or share groups.
	NewGroupsWritten = "new-groups"
	// StartedOnEtcd says that a broker has run with the transaction records of version 1.
	StartedOnEtcd = "started-on-etcd"
)

// SearchedBy returns the name which says that a broker has searched its logs for what NewGroupsWritten stands for.
func SearchedBy(id cluster.BrokerID) string { return fmt.Sprint("searched-by-", id) }

// NoteFormat creates a node below FormatsPath. It waits for the store until ctx ends.
func NoteFormat(ctx context.Context, s Store, name string) error {
	return Retry(ctx, func() error { return EnsurePath(ctx, s, FormatsPath+"/"+name, nil) })
}

// The first releases of Kafka that skip unknown records in the offsets topic (KIP-915), and that read transaction
// records of version 1. Earlier ones fail to load the whole partition.
const (
	KafkaForNewGroups    = "3.5"
	KafkaForTransactions = "3.8"
)

// Formats describes the records in a cluster's internal topics.
type Formats struct {
	Names                          []string // below FormatsPath
	HasShareState, HasTransactions bool     // these topics exist
}

// HasNewGroups reports whether consumer groups or share groups have been used.
func (f Formats) HasNewGroups() bool {
	return f.HasShareState || slices.Contains(f.Names, NewGroupsWritten)
}

// OldestKafka returns the first release of Kafka that reads the records, and those that need it. It returns "" if only
// inter.broker.protocol.version decides.
func (f Formats) OldestKafka() (release, records string) {
	switch {
	case f.HasTransactions && slices.Contains(f.Names, StartedOnEtcd):
		return KafkaForTransactions, "transactions from the time on etcd"
	case f.HasNewGroups():
		return KafkaForNewGroups, "consumer groups or share groups"
	}
	return "", ""
}
