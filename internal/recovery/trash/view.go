package trash

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/base/wait"
	"klamm/internal/broker/group"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// A restore is one write to the store, but it reaches a broker in two ways: the controller announces the topic, and a
// check of the trash reads the work that remains. Either can be first. The view has what the checks have read, and
// requests wait wherever it may be older than the metadata.
//
// Ordinary topics never reach the view, because only a restored one has leader epochs from cluster.RestorationRise on.

// view is the state of the trash for requests. Only the goroutine of Run changes it. Its times are by clock.Nanos.
type view struct {
	sync.RWMutex
	isRead  bool  // false before the first check
	version int32 // of coord.TrashPath, which each restore changes
	// readAt is when the last check of all topics began. No topic was restored between it and confirmedAt.
	readAt, confirmedAt int64

	deleted  map[cluster.TopicID]string // their names
	restored map[cluster.TopicID]*arrival
	reserved map[string]coord.Reservation

	// withoutDeleted caches a metadata image that contains no deleted topic, so requests need not search the trash.
	withoutDeleted atomic.Pointer[metadata.Image]
	lastCause      atomic.Pointer[group.Cause] // has the highest times; nil before the first check
	doubted        atomic.Bool                 // a request waits for a later confirmedAt
}

// arrival is a restored topic, with the partitions of __consumer_offsets that have work left.
type arrival struct {
	name            string
	offsets, rejoin map[int32]bool
	causes          []group.Cause
}

// publish replaces the view with the result of a check of all topics.
func (t *Trash) publish(began int64, topics []coord.TrashNode, restored []*restoredTopic,
	reserved map[string]coord.Reservation) {
	deleted, arrivals := map[cluster.TopicID]string{}, map[cluster.TopicID]*arrival{}
	for _, topic := range topics {
		if !isRestored(topic) {
			deleted[topic.TopicID] = topic.Topic
		}
	}
	var last group.Cause
	for _, topic := range restored {
		if topic.name == "" {
			continue
		}
		arrivals[topic.id] = t.arrivalOf(topic)
		for _, cause := range arrivals[topic.id].causes {
			last.At, last.Until = max(last.At, cause.At), max(last.Until, cause.Until)
		}
	}
	v := &t.view
	v.Lock()
	v.isRead, v.version, v.readAt, v.confirmedAt = true, t.cache.Version(), began, began
	v.deleted, v.restored, v.reserved = deleted, arrivals, reserved
	v.withoutDeleted.Store(nil)
	v.lastCause.Store(&last)
	v.Unlock()
	if len(reserved) > 0 {
		t.hasReservations.Set()
	}
}

func (t *Trash) arrivalOf(topic *restoredTopic) *arrival {
	a := &arrival{name: topic.name, offsets: map[int32]bool{}, rejoin: map[int32]bool{}}
	for _, name := range topic.children {
		partition, ok := coord.ParseTrashOffsetsName(name)
		if ok && !t.damagedOffsets[topic.path(name)] {
			a.offsets[partition] = true
		}
	}
	for _, r := range topic.rejoins {
		for _, partition := range r.Value.Partitions {
			a.rejoin[partition] = true
		}
		if !r.Value.IsSameTopic {
			a.causes = append(a.causes, causeOf(r.Value))
		}
	}
	return a
}

// publishSome updates the view after a check of some topics, none of which is restored.
func (v *view) publishSome(c someTopics) {
	v.Lock()
	defer v.Unlock()
	for _, id := range c.ids {
		delete(v.deleted, id)
		delete(v.restored, id)
	}
	for _, topic := range c.nodes {
		v.deleted[topic.TopicID] = topic.Topic
	}
	v.withoutDeleted.Store(nil)
}

// noteSaved adds offsets that this broker saves for a topic that is restored already.
func (v *view) noteSaved(id cluster.TopicID, partition int32) {
	v.Lock()
	defer v.Unlock()
	if a := v.restored[id]; a != nil {
		a.offsets[partition] = true
	}
}

// confirm asks the store whether a topic was restored since the last check, if a request waits for that.
func (t *Trash) confirm(ctx context.Context) {
	v := &t.view
	if !v.doubted.Swap(false) {
		return
	}
	began := clock.Nanos()
	var reads coord.Reads
	parent := reads.Presence(coord.TrashPath)
	if reads.Do(ctx, t.o.Store) != nil {
		return // the request asks again
	}
	if parent.Stat.Version != v.version {
		t.checksAll.Store(true)
		return
	}
	v.Lock()
	defer v.Unlock()
	v.confirmedAt = began
}

// AwaitsRestore reports whether a request of a group must wait for a restore. It does not block.
func (t *Trash) AwaitsRestore(q group.RestoreQuery) bool {
	im := t.o.Topics.Image()
	topic, exists := im.Topic(q.Topic)
	if exists && !topic.MayBeRestored() {
		return false
	}
	v := &t.view
	v.RLock()
	defer v.RUnlock()
	if !v.isRead {
		return true
	}
	if exists {
		return v.deleted[topic.ID] != "" && t.isUnconfirmedLocked(q) || t.awaitsArrivalLocked(topic.ID, q)
	}
	for id, a := range v.restored {
		isAsked := q.Topic == a.name || q.Topic == "" && im.TopicID(a.name) == id
		if isAsked && t.awaitsArrivalLocked(id, q) {
			return true
		}
	}
	if q.Topic == "" {
		return v.hasDeletedLocked(im) && t.isUnconfirmedLocked(q)
	}
	// Other brokers may serve the topic already, and any deleted topic can return under this name.
	return v.reserved[q.Topic].Holds(time.Now().UnixMilli()) || len(v.deleted) > 0 && t.isUnconfirmedLocked(q)
}

func (t *Trash) awaitsArrivalLocked(id cluster.TopicID, q group.RestoreQuery) bool {
	a := t.view.restored[id]
	switch {
	case q.ReadsOffsets && q.IsSaving(id):
		return true
	case a == nil:
		return false
	case q.ReadsOffsets && t.view.readAt < q.LoadedAt: // the former coordinator may have saved offsets since
		t.checkAll()
		return true
	}
	return a.rejoin[q.Partition] || q.ReadsOffsets && a.offsets[q.Partition]
}

// AwaitsOffsets reports whether a partition of __consumer_offsets may still lack the saved offsets of a restored topic.
func (t *Trash) AwaitsOffsets(partition int32) bool {
	im, v := t.o.Topics.Image(), &t.view
	v.RLock()
	defer v.RUnlock()
	for id, a := range v.restored {
		if a.offsets[partition] && im.TopicID(a.name) == id {
			return true
		}
	}
	return v.hasDeletedLocked(im)
}

// isUnconfirmedLocked reports whether the view may lack a restore from before a request, and then has it confirmed.
func (t *Trash) isUnconfirmedLocked(q group.RestoreQuery) bool {
	if t.view.confirmedAt > q.AskedAt {
		return false
	}
	t.view.doubted.Store(true)
	t.dropped.wake.Set()
	return true
}

// hasDeletedLocked reports whether the metadata has a restored topic that the view takes for deleted.
func (v *view) hasDeletedLocked(im *metadata.Image) bool {
	if v.withoutDeleted.Load() == im {
		return false
	}
	for id := range v.deleted {
		if topic, exists := im.TopicByID(id); exists && topic.MayBeRestored() {
			return true
		}
	}
	v.withoutDeleted.Store(im)
	return false
}

// reservationTimeout limits the time for which a producer waits for the store.
const reservationTimeout = time.Second

// AwaitsMerge reports whether a restored topic must refuse producers, because the records of its stand-in come first.
// In the moment between a restore and the next check it asks the store.
func (t *Trash) AwaitsMerge(name string, id cluster.TopicID) bool {
	v := &t.view
	v.RLock()
	isMerging, isCurrent := v.reserved[name].Needs(id), v.isRead && v.deleted[id] == ""
	v.RUnlock()
	if isMerging || isCurrent {
		return isMerging
	}
	ctx, cancel := context.WithTimeout(context.Background(), reservationTimeout)
	defer cancel()
	r, err := coord.ReadReservation(ctx, t.o.Store, name)
	return err != nil || r.Value.Needs(id)
}

// NoteLoad reports that a group coordinator has begun to serve. The check that its requests need then happens at once,
// because the store may be down when the first one arrives.
func (t *Trash) NoteLoad() {
	t.view.RLock()
	defer t.view.RUnlock()
	if !t.view.isRead || len(t.view.restored) > 0 {
		t.checkAll()
	}
}

// HasNamesake reports whether the metadata has a topic with the name of one in the trash.
func (t *Trash) HasNamesake() bool {
	im := t.o.Topics.Image()
	t.view.RLock()
	defer t.view.RUnlock()
	for _, name := range t.view.deleted {
		if _, exists := im.Topic(name); exists {
			return true
		}
	}
	return false
}

// Reservations returns the reserved names as of the last check. The caller must not change the map.
func (t *Trash) Reservations() map[string]coord.Reservation {
	t.view.RLock()
	defer t.view.RUnlock()
	return t.view.reserved
}

// HasReservations returns a signal that is set by each check that finds reserved names.
func (t *Trash) HasReservations() wait.Signal { return t.hasReservations }
