// Package trash keeps the data of deleted topics on this broker, so that they can be restored. It removes the data when
// the retention of a topic ends, on request, and when a disk or klamm.partitions.max needs its room.
//
// Each deleted topic has a node in the metadata store. Its committed offsets and the outcomes of its transactions
// are saved below that node, so a purge removes them, too.
package trash

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/clock"
	"klamm/internal/base/cowmap"
	"klamm/internal/base/volume"
	"klamm/internal/base/wait"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/replica"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// checkEvery is the interval between checks of the deleted topics if nothing changes. Their retention may have ended.
const checkEvery = 30 * time.Second

// checkSoon replaces checkEvery while transactions or offsets may wait for the next check.
const checkSoon = time.Second

// leadersEvery is the interval at which a broker looks in its metadata whether it has become the coordinator of saved
// offsets.
const leadersEvery = 100 * time.Millisecond

// checkPause combines deletions and restorations that happen together into one check.
const checkPause = 20 * time.Millisecond

// Replicas is the part of replica.Manager that a Trash uses.
type Replicas interface {
	Append(replica.AppendRequest, func([]replica.AppendResult))
	LastEpochs(tp cluster.TopicPartition, producerID int64) (replica.MarkerEpochs, cluster.ErrorCode)
	Sync(context.Context, ...cluster.TopicPartition) error
}

// Options configures a Trash. Fields are required unless their comment says otherwise.
type Options struct {
	Broker   cluster.BrokerID
	Store    coord.Store
	Logs     *commitlog.Manager
	Replicas Replicas
	Topics   *metadata.Cache
	Settings *config.Dynamic
	Log      *slog.Logger
	// RestoreOffsets commits offsets to a partition of __consumer_offsets. done reports whether they are replicated.
	RestoreOffsets func(partition int32, offsets []group.DroppedOffset, done func(ok bool))
	// ResetPositions resets the groups of such a partition. Without an error, that is durable.
	ResetPositions func(ctx context.Context, partition int32, e group.ResetPositions) (group.ResetResult, error)
	// HiddenRecords, if set, lists those on a volume. They give way in one order with the deleted topics.
	HiddenRecords func(context.Context, *volume.Volume) (Occupants, error)
	// IsController reports whether this broker is the active controller.
	IsController func() bool
	// Locked reports log.trash.locked: nobody can remove deleted topics early.
	Locked bool
	// Audit records that a deleted topic was removed to make room.
	Audit func(klammapi.Change)
	// RemovedAtStart has the deleted topics whose files the start has removed from a full disk, with a log dir.
	RemovedAtStart map[cluster.TopicID]string
	// Downloads fetches the topics that come from the bucket. It is nil if the broker has none.
	Downloads Downloads
	// OnSpared, if set, gets the coord.SparedTopics of each check of all topics.
	OnSpared func(map[cluster.TopicID]bool)
}

// Trash manages the data of deleted topics on this broker. The data stays as long as the metadata store has a
// node for the topic, and while the store does not answer. The broker reports the data that it has, because a topic is
// restored from the replicas that have records.
type Trash struct {
	o         Options
	dropped   droppedOffsets
	cache     coord.TrashCache
	reported  map[cluster.TopicID]reported
	vouched   vouched
	sizes     map[cluster.TopicID]share // of each topic in the trash
	spared    map[cluster.TopicID]bool  // the coord.SparedTopics of the last check of all topics
	room      partitionRoom
	checksAll atomic.Bool // the next check must be one of all topics
	empty     emptyTopics
	chosen    chosenIndex
	warned    map[*volume.Volume]bool // those with a warning that deleted topics will soon be removed

	// harmless has the topics from which a full disk can take no records: spared ones, and merged stand-ins.
	harmless atomic.Pointer[map[cluster.TopicID]bool]
	// awaiting has the partitions that may lack saved markers. It is nil until the first check.
	awaiting   atomic.Pointer[cowmap.Map[partitionID, bool]]
	unwritten  bool                     // the last check found saved markers of restored topics
	unreadable map[cluster.TopicID]bool // restored topics whose markers the last check could not read
	elsewhere  []int32                  // partitions of __consumer_offsets whose saved offsets the last check left to other brokers

	view            view
	hasReservations wait.Signal
	damagedOffsets  map[string]bool // paths of nodes whose offsets will not return, so that no group waits for them
}

// New returns a Trash.
func New(o Options) *Trash {
	return &Trash{o: o, dropped: droppedOffsets{wake: wait.NewSignal()}, reported: map[cluster.TopicID]reported{},
		warned: map[*volume.Volume]bool{}, hasReservations: wait.NewSignal(), damagedOffsets: map[string]bool{}}
}

// Retention returns log.trash.retention.ms. With log.trash.locked it is never shorter than in the broker's file.
func Retention(file, now *config.Broker) time.Duration {
	if file.TrashLocked {
		return max(now.TrashRetention, file.TrashRetention)
	}
	return now.TrashRetention
}

// Run checks the deleted topics whenever one of them changes, until ctx ends.
func (t *Trash) Run(ctx context.Context) error {
	w := t.o.Store.NewWatcher()
	defer w.Close()
	w.Add(coord.TrashPath, coord.WatchChildren)
	w.Add(coord.TrashPath, coord.WatchNode)              // written when a topic's node changes
	w.Add(coord.BrokerPath(t.o.Broker), coord.WatchNode) // reports name the registration
	changed := wait.NewSignal()
	go func() {
		for {
			events, err := w.Next(ctx)
			if err != nil {
				return
			}
			if slices.ContainsFunc(events, func(e coord.WatchEvent) bool { return e.Kind == coord.WatchNode }) {
				t.checksAll.Store(true)
			}
			changed.Set()
		}
	}()
	tick := time.NewTimer(checkEvery)
	defer tick.Stop()
	for failing := false; ; t.pause(ctx, changed, tick.C) {
		if ctx.Err() != nil {
			return nil
		}
		t.confirm(ctx)
		if t.lookAtChanges(ctx, w, failing) {
			continue
		}
		err := t.look(ctx)
		next := checkEvery
		if t.unwritten || t.awaiting.Load() == nil || errors.Is(err, coord.ErrUnavailable) || errors.Is(err, errOffsetsWait) {
			next = checkSoon
		}
		tick.Reset(next)
		if ctx.Err() != nil {
			return nil
		}
		t.o.Logs.Failures().Note(checkTask, err)
		if err != nil && !failing {
			t.o.Log.Warn("cannot finish the check of deleted and restored topics, retrying; their data and offsets are kept until then", "err", err, "every", next)
		}
		failing = err != nil
	}
}

var checkTask = background.Task{Name: "check of the trash",
	Effect: "Deleted topics keep their disk space, and restored ones may wait for their committed offsets."}

// checkAll causes a check of all topics.
func (t *Trash) checkAll() {
	t.checksAll.Store(true)
	t.dropped.wake.Set()
}

func (t *Trash) pause(ctx context.Context, changed wait.Signal, due <-chan time.Time) {
	t.awaitWork(ctx, changed, due)
	wait.Sleep(ctx, checkPause)
}

// awaitWork returns when the next check is due or ctx ends. One reason for a check is that this broker has become the
// coordinator of saved offsets, for which consumers wait.
func (t *Trash) awaitWork(ctx context.Context, changed wait.Signal, due <-chan time.Time) {
	for !slices.ContainsFunc(t.elsewhere, t.coordinates) {
		var poll <-chan time.Time
		if len(t.elsewhere) > 0 {
			poll = time.After(leadersEvery)
		}
		select {
		case <-poll:
			continue
		case <-ctx.Done():
		case <-changed:
		case <-t.o.Logs.HeldChanged():
		case <-t.dropped.wake:
		case <-t.o.Logs.TrashCrowds():
			t.checksAll.Store(true)
		case <-due:
			t.checksAll.Store(true)
		}
		return
	}
}

// look removes the data that no restoration can need, and reports the rest.
func (t *Trash) look(ctx context.Context) error {
	began := clock.Nanos()
	t.elsewhere = nil
	dropped, leaders := t.dropped.take(), t.o.Topics.Image() // both must be older than the nodes
	held := t.o.Logs.Held()                                  // read first, since a topic has its node before any of its replicas is deleted
	topics, damaged, err := t.cache.Read(ctx, t.o.Store)
	var reserved map[string]coord.Reservation
	if err == nil {
		reserved, err = coord.ReadReservations(ctx, t.o.Store)
	}
	var restored []*restoredTopic
	if err == nil { // after the reservations, because a merge saves offsets before it ends
		restored, err = t.readRestored(ctx, topics, damaged)
	}
	var store storeState
	if err == nil && len(held)+len(topics) > 0 {
		store, err = t.readStoreState(ctx)
	}
	if err != nil {
		// This error lasts until an operator acts, and must not stop all transactions and groups for that long.
		if errors.Is(err, coord.ErrNoPermission) && t.awaiting.Load() == nil {
			t.awaitMarkers(nil, held)
		}
		if errors.Is(err, coord.ErrNoPermission) {
			t.publish(began, nil, nil, t.Reservations())
		}
		t.dropped.keep(dropped...)
		return err
	}
	t.publish(began, topics, restored, reserved)
	t.chosen.replace(began, topics)
	t.spared = t.noteSpared(topics, reserved)
	inTrash, used := map[cluster.TopicID]bool{}, share{}
	t.sizes = make(map[cluster.TopicID]share, len(topics))
	for _, topic := range topics {
		s := t.shareOf(topic)
		inTrash[topic.TopicID], t.sizes[topic.TopicID] = true, s
		used = share{used.all + s.all, used.staying + s.staying}
	}
	t.room.set(used)
	isInTrash := func(h commitlog.HeldLog) bool {
		return inTrash[h.TopicID] || slices.Contains(damaged, coord.TrashedTopicPath(h.TopicID))
	}
	var here commitlog.Inventory
	if len(topics)+len(damaged) > 0 { // it visits every topic
		here = t.o.Logs.Inventory() // has the replicas that were deleted while the nodes were read
	}
	t.awaitMarkers(restored, slices.DeleteFunc(slices.Concat(held, here.Held), func(h commitlog.HeldLog) bool { return !isInTrash(h) }))
	err = t.dispose(ctx, held, topics, damaged, store) // an error must not stop the rest
	for id := range t.reported {
		if !inTrash[id] {
			delete(t.reported, id)
		}
	}
	return errors.Join(err, t.keepOffsets(ctx, dropped, topics), t.report(ctx, topics, here, store.registration),
		t.restoreState(ctx, restored, leaders), t.purge(ctx, topics), t.purgeEmpty(ctx, topics),
		t.giveWay(ctx, topics, t.spared, held), t.yieldRoom(ctx, topics))
}

// restoreState gives restored topics back what is saved below their nodes. Each part syncs its log before it removes
// the saved state from the store.
func (t *Trash) restoreState(ctx context.Context, restored []*restoredTopic, leaders *metadata.Image) error {
	return errors.Join(t.resetPositions(ctx, restored), t.restoreOffsets(ctx, restored),
		t.restoreMarkers(ctx, restored, leaders))
}

// purge removes the nodes of topics whose retention has ended, and of restored topics that were deleted again. Only
// the broker with the active controller does this. Nodes that have changed since they were read stay.
func (t *Trash) purge(ctx context.Context, topics []coord.TrashNode) error {
	now := t.o.Logs.AgeMillis()
	if !t.o.IsController() {
		return nil
	}
	var errs []error
	for _, topic := range topics {
		if topic.RestoredAs == "" && !topic.Purging && now < topic.UntilMs {
			continue
		}
		// Absent brokers may have data of a restored topic. They need its node as long as the topic exists.
		if topic.RestoredAs != "" {
			there, err := coord.ReadTopic(ctx, t.o.Store, topic.RestoredAs)
			if err != nil {
				errs = append(errs, err)
				continue
			}
			if there.ID == topic.TopicID {
				continue
			}
		}
		switch purged, err := coord.PurgeTrash(ctx, t.o.Store, topic); {
		case err != nil:
			errs = append(errs, err)
		case purged && topic.RestoredAs == "":
			t.o.Log.Info("purged a deleted topic from the trash; it can no longer be restored", "topic", topic.Topic, "id",
				topic.TopicID)
		}
	}
	return errors.Join(errs...)
}
