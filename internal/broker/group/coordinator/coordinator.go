// Package coordinator runs the group coordinator of a broker. For each partition of __consumer_offsets that the broker
// leads, a shard owns one group.Core (Kafka: GroupCoordinator, GroupMetadataManager; see package shard).
//
// A shard passes requests and events to the core one at a time and carries out the effects: replies, appends to its
// partition, timers. Functions named done are called without locks, exactly once, on a shard's goroutine or the
// caller's.
package coordinator

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/budget"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/shard"
	"klamm/internal/broker/share/state"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
)

// Options configure a Coordinator. All fields except Memory, State, Recovery and the functions are required.
type Options struct {
	Log        *slog.Logger
	Config     *config.Dynamic
	Cache      *metadata.Cache
	Replicas   *replica.Manager
	ShareState state.Client   // only share groups need it
	Memory     *budget.Budget // limits the answer to a leader
	State      *budget.State  // counts and limits offsets and members
	Topics     shard.Topics
	Recovery   Recovery
	// SawNewGroup is called for each record of a consumer group or a share group that is loaded or written. It must not
	// block.
	SawNewGroup func()
	// HasLiveResets reports whether every broker that could become a group's coordinator would finish a reset of its
	// positions. One of Kafka would leave the members without their partitions, so a live commit is then an ordinary one.
	HasLiveResets func() bool
}

// Coordinator coordinates the groups whose partition of __consumer_offsets this broker leads. It is safe for concurrent
// use.
type Coordinator struct {
	o        Options
	shards   *shard.Manager[*groups]
	deleted  seenDeletions
	counters counters
}

// New returns a coordinator. It accepts requests when Run is running and a leadership was announced.
func New(o Options) *Coordinator {
	o.Recovery = o.Recovery.complete()
	c := &Coordinator{o: o}
	c.shards = shard.New(shard.Options{
		Log: o.Log, Topic: cluster.GroupOffsetsTopic, Replicas: o.Replicas, Clock: o.Replicas.Clock,
		LoadBufferSize: func() int { return o.Config.Broker().OffsetsLoadBytes() },
		TickInterval:   func() time.Duration { return o.Config.Broker().OffsetsRetentionCheckInterval },
	}, c.newGroups)
	o.Replicas.Subscribe(replica.Subscriber{PartitionsRemoved: c.partitionsRemoved})
	return c
}

// Run runs the shards until the context ends. It then replies to all waiting requests. It must be called once.
func (c *Coordinator) Run(ctx context.Context) error {
	var overdue sync.WaitGroup
	defer overdue.Wait()
	overdue.Go(func() { c.serveOverdue(ctx) })
	return c.shards.Run(ctx)
}

// partitionsRemoved removes the committed offsets of the partitions. It does not block.
func (c *Coordinator) partitionsRemoved(changes metadata.Changes) {
	c.deleted.add(changes.RemovedIDs, time.Now().UnixMilli())
	e := group.PartitionsDeleted{Partitions: changes.Removed, TopicIDs: changes.RemovedIDs, Successors: map[string]cluster.TopicID{}}
	for name, deleted := range changes.RemovedIDs {
		if id := c.o.Cache.Image().TopicID(name); !id.IsZero() && id != deleted {
			e.Successors[name] = id
		}
	}
	for _, s := range c.shards.Machines() {
		// A commit that waits already is for the deleted topic, and a later one may be for the next topic of the name.
		s.PostInOrder(func() { s.step(e) })
	}
}

// EndTxn applies the outcome of a transaction after its marker was appended to a partition of __consumer_offsets. The
// transaction's offsets become valid or are removed. done is called afterwards on any goroutine, perhaps before EndTxn
// returns. If another broker leads the partition by then, that one reads the marker from the log.
func (c *Coordinator) EndTxn(partition int32, e group.TxnEnded, done func()) {
	s, _ := c.shards.Find(partition)
	if s == nil {
		done()
		return
	}
	s.PostAwaited(func() {
		s.endTxn(e)
		done()
	}, done)
}

// RestoreOffsets commits offsets again that were removed with a topic. done reports whether all of them are stored. It
// is called once, on any goroutine.
func (c *Coordinator) RestoreOffsets(partition int32, offsets []group.DroppedOffset, done func(ok bool)) {
	s, code := c.shards.FindServing(partition)
	if code != cluster.None || len(offsets) == 0 {
		done(code == cluster.None)
		return
	}
	byGroup := map[string][]group.CommitOffset{}
	for _, o := range offsets {
		byGroup[o.Group] = append(byGroup[o.Group], o.CommitOffset)
	}
	var left, failed atomic.Int64
	left.Store(int64(len(byGroup)))
	for name, list := range byGroup {
		s.askInPieces("", group.Commit{Group: name, Generation: -1, Offsets: list, Restored: true}, func(v any) {
			if slices.ContainsFunc(v.(group.CommitResult).Errs, func(code cluster.ErrorCode) bool { return code != cluster.None }) {
				failed.Add(1)
			}
			if left.Add(-1) == 0 {
				done(failed.Load() == 0)
			}
		})
	}
}

// PartitionFor returns the partition of __consumer_offsets that holds the group. It depends on the number of partitions
// that the topic has, or will have when it is created.
func (c *Coordinator) PartitionFor(groupID string) int32 {
	n := c.o.Config.Broker().OffsetsTopicNumPartitions
	if t, ok := c.o.Cache.Image().Topic(cluster.GroupOffsetsTopic); ok {
		n = len(t.Partitions)
	}
	return shard.PartitionOf(groupID, n)
}

// Ask passes a request of a client about one group to its shard. It sets the request's token. done receives the result,
// of the type in the request's comment in package group. The result is NOT_COORDINATOR if the broker does not lead the
// group's partition, or may not lead it any more (see replica.Manager.InDoubt).
func (c *Coordinator) Ask(client string, r group.Request, done func(any)) {
	if r.GroupID() == "" && needsGroupID(r) {
		done(group.Refusal(r, cluster.InvalidGroupID))
		return
	}
	s, code := c.shards.FindServing(c.PartitionFor(r.GroupID()))
	if code != cluster.None {
		done(group.Refusal(r, code))
		return
	}
	commit, _ := r.(group.Commit)
	if commit.Live && c.o.HasLiveResets != nil && !c.o.HasLiveResets() {
		commit.Live = false
		r = commit
	}
	if commit.InPieces {
		s.askInPieces(client, commit, done)
		return
	}
	if _, isFetch := r.(group.FetchOffsets); isFetch {
		done = c.raisingOffsets(done)
	}
	s.ask(client, r, done)
}

// needsGroupID reports whether a request requires a group name. Others also accept the group with an empty name, in
// which old clients store offsets (Kafka: GroupCoordinator.isValidGroupId).
func needsGroupID(r group.Request) bool {
	switch r.(type) {
	case group.Commit, group.FetchOffsets, group.Describe, group.DeleteGroup:
		return false
	}
	return true
}

// List returns the groups of all partitions that this broker leads. states is a filter; if empty, it matches all. If
// some partitions are being loaded, the result has COORDINATOR_LOAD_IN_PROGRESS and the groups of the others.
func (c *Coordinator) List(states []string, done func(group.ListResult)) {
	if _, code := c.shards.Find(0); code == cluster.CoordinatorNotAvailable {
		done(group.ListResult{Err: code})
		return
	}
	ask := func(s *groups, answered func(any)) { s.ask("", group.List{States: states}, answered) }
	shard.Gather(c.shards.Machines(), ask, func(parts []group.ListResult) {
		var all group.ListResult
		for _, part := range parts {
			all.Groups = append(all.Groups, part.Groups...)
			if part.Err == cluster.CoordinatorLoadInProgress { // ignore the error of a coordinator that has just resigned
				all.Err = part.Err
			}
		}
		slices.SortFunc(all.Groups, func(a, b group.Overview) int { return cmp.Compare(a.Group, b.Group) })
		done(all)
	})
}

// Misplaced is like shard.Manager.Misplaced.
func (c *Coordinator) Misplaced(ctx context.Context, partitions int) int {
	return c.shards.Misplaced(ctx, partitions)
}
