package topics

import (
	"context"

	"klamm/internal/protocol/cluster"
)

// Recovery is all that a Manager asks of the packages in internal/recovery. A nil function answers as in a cluster with
// an empty trash and without merges.
type Recovery struct {
	// StayingPartitions is asked before partitions are created. It returns the part of klamm.partitions.max that the
	// topics in the trash take, and do not give up to new partitions. It must not block.
	StayingPartitions func() int

	// MakeRoom is called when the metadata has new partitions of a topic, so that the rest of the trash can give way. It
	// must not block.
	MakeRoom func(topic string, limit int)

	// ChosenPartitions is asked before topics are auto-created. It returns, by name, the numbers of partitions that
	// somebody had chosen for topics in the trash.
	ChosenPartitions func(ctx context.Context, names []string) (map[string]int, error)

	// IsLastOfName is asked at a restore. It reports whether it is certain that no other topic has had the name since.
	IsLastOfName func(name string, id cluster.TopicID) bool

	// Merges reports whether all brokers take part in a merge. Kafka's do not.
	Merges func() bool

	// CheckCopy is called before a merge begins. It returns an error unless the replicas can take the records.
	CheckCopy func(context.Context, Copy) cluster.APIError

	// Withhold is called before a restored topic takes its name from another one. It makes all groups give up the topic,
	// and returns those that have not done so yet.
	Withhold func(ctx context.Context, topic string) (groups []string, _ error)
}

// complete returns r without nil functions.
func (r Recovery) complete() Recovery {
	if r.StayingPartitions == nil {
		r.StayingPartitions = func() int { return 0 }
	}
	if r.MakeRoom == nil {
		r.MakeRoom = func(string, int) {}
	}
	if r.ChosenPartitions == nil {
		r.ChosenPartitions = func(context.Context, []string) (map[string]int, error) { return nil, nil }
	}
	if r.IsLastOfName == nil {
		r.IsLastOfName = func(string, cluster.TopicID) bool { return false }
	}
	if r.Merges == nil {
		r.Merges = func() bool { return false }
	}
	if r.CheckCopy == nil {
		r.CheckCopy = func(context.Context, Copy) cluster.APIError { return cluster.APIError{} }
	}
	if r.Withhold == nil {
		r.Withhold = func(context.Context, string) ([]string, error) { return nil, nil }
	}
	return r
}
