// Package topics creates, grows, deletes, restores and auto-creates topics for the broker that got the request, and
// waits until the change is visible (Kafka: ZkAdminManager, AdminZkClient, AutoTopicCreationManager). It does not
// depend on the Kafka protocol; package api translates.
//
// Manager writes to the metadata store. The controller reads the change there and does the rest: it elects leaders,
// creates replicas and carries out deletions (controller/topic_deletion_manager.go).
package topics

import (
	"context"
	"log/slog"
	"strconv"
	"strings"

	"klamm/internal/broker/metadata"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Options are the parts that a Manager works with. Fields are required unless their comment says otherwise.
type Options struct {
	Log        *slog.Logger
	Config     *config.Dynamic
	Cache      *metadata.Cache
	Store      coord.Store
	Controller Controller // of this broker
	Recovery   Recovery   // optional
	// DefaultPartitionsMax applies if klamm.partitions.max is 0. It may be 0 for no limit.
	DefaultPartitionsMax int
	// LikeKafka4 reports whether no broker of Kafka 3 can become the controller, so that Kafka 4's rules apply. It may be
	// nil.
	LikeKafka4 func() bool
	// IgnoresCase is set if two topics whose names differ only in case would share their directories.
	IgnoresCase bool
	// HasRegistry reports whether the schema registry is on. It may be nil.
	HasRegistry func() bool
}

// Controller is the part of this broker's controller module that a Manager needs. Its methods are safe for concurrent
// use.
type Controller interface {
	// DeletionAskedBy records the principal that asks for the deletion of a topic, for the record of the deleted topic.
	DeletionAskedBy(topic, principal string)
	// DeletionBlocked reports whether a queued deletion waits for an absent broker, or for another event that may never
	// come. It returns false for a deletion that makes progress or has just ended.
	DeletionBlocked(ctx context.Context, topic string) bool
	// OnDeletionRefused calls refused for each deletion marker that this broker's controller removes because deletion
	// is disabled, with the topic's name and the marker's creation id, until stop. refused must not block.
	OnDeletionRefused(refused func(topic string, czxid int64)) (stop func())
	// AfterAnswers calls done once every broker has answered the requests that the active controller has sent up to
	// now. If another broker is the controller, it calls done at once. done may run before AfterAnswers returns and
	// must not block. AfterAnswers waits for a silent broker until its session is over.
	AfterAnswers(done func())
}

// Manager creates, grows, deletes and restores topics. It is safe for concurrent use. Its methods read and write the
// store, so they may block, and they handle all topics of a request in a few round trips.
//
// The store decides whether a topic exists, not only this broker's metadata cache. Kafka asks only the cache, and so
// cannot delete a topic without a live replica.
type Manager struct {
	Options
	// Intn returns a random number in [0,n) for the start of replica assignments. If it is nil, math/rand is used.
	Intn     func(n int) int
	waiting  openWaits
	reserved reservations
}

// New returns a Manager. It has no goroutine of its own.
func New(o Options) *Manager {
	o.Recovery = o.Recovery.complete()
	return &Manager{Options: o}
}

// Charge charges the client's quota for a number of partition mutations (KIP-599). It returns the error if the quota is
// exceeded. A nil Charge allows everything.
type Charge func(partitions int) cluster.APIError

// maxPartitionsPerRequest limits the work of one request. A topic's assignment is one node of the store, which takes
// about a megabyte in ZooKeeper.
const maxPartitionsPerRequest = 100_000

var tooManyInRequest = cluster.Errorf(cluster.InvalidPartitions, "One request can create at most %d partitions.", maxPartitionsPerRequest)

// partitionsPerChange is the number of partitions whose assignment costs a client as much as a write.
const partitionsPerChange = 100

// AssignmentCostMax is the most that the assignments of one request cost a client.
const AssignmentCostMax = maxPartitionsPerRequest / partitionsPerChange

// chargeAssignment charges the client before partitions are assigned, because that takes time even if nothing is
// written afterwards.
func chargeAssignment(ctx context.Context, partitions int) cluster.APIError {
	if !coord.Spend(ctx, min(partitions, maxPartitionsPerRequest)/partitionsPerChange) {
		return coord.APIError(coord.ErrTooManyWrites)
	}
	return cluster.APIError{}
}

// joinIDs formats broker ids as Kafka's messages do.
func joinIDs(ids []cluster.BrokerID) string {
	var b strings.Builder
	for i, id := range ids {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(strconv.Itoa(int(id)))
	}
	return b.String()
}
