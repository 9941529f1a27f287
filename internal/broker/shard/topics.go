package shard

import (
	"context"

	"klamm/internal/protocol/cluster"
)

// Topics tells coordinators where a topic is in its life: live, deleted, purged, or replaced by another one of its
// name. The answers come from the metadata store, and an error means that they are unknown. All methods may block
// until ctx ends. lifecycle.Topics implements it.
type Topics interface {
	// Fates returns which of the topics are gone, and the ids of those that exist. Both come from one read, so that a
	// topic that is created meanwhile counts as one or the other.
	Fates(ctx context.Context, topics map[string]cluster.TopicCommits) (cluster.TopicFates, error)
	// Creations returns the ids and creation times of those topics that exist.
	Creations(ctx context.Context, topics []string) (map[string]cluster.TopicCreation, error)
	// IsGone reports whether the topic with this id was deleted; with a zero id, whether no topic has the name.
	IsGone(ctx context.Context, topic string, id cluster.TopicID) (bool, error)
	// HasReplicas reports whether a broker may still have replicas of a deleted topic.
	HasReplicas(ctx context.Context, topic string, id cluster.TopicID) (bool, error)
	// Replaced returns those of the sorted topics that had a predecessor of the same name, with the time of its
	// deletion in milliseconds since 1970.
	Replaced(ctx context.Context, topics []string) (map[string]int64, error)
	// DeletedSince returns the last deletion of each name that is in the trash, unless it was before a time of day.
	DeletedSince(ctx context.Context, ms int64) (map[string]cluster.TopicDeletion, error)
	// Purged returns those of the topics that neither exist nor are in the trash.
	Purged(ctx context.Context, ids []cluster.TopicID) ([]cluster.TopicID, error)
}
