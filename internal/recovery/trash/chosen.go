package trash

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"klamm/internal/base/clock"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// chosenIndex finds the deleted topics of a name whose number of partitions somebody may have chosen. The store only
// has them by id, and an auto-creation must not read the whole trash.
type chosenIndex struct {
	sync.Mutex
	byName map[string][]cluster.TopicID // the latest deletion last; nil before the first check
	names  map[cluster.TopicID]string
	// removed has the last topic of each name that has left the metadata, until a check finds it outside the trash.
	// Clients are quicker than the next check.
	removed map[string]removal
}

type removal struct {
	id    cluster.TopicID
	at    int64  // by clock.Nanos
	round uint64 // of the metadata
}

// passesOn reports whether an auto-created topic gets the number of partitions of a deleted one.
func passesOn(t coord.TrashNode, numPartitions int) bool {
	return !isRestored(t) && !t.Purging && t.Merged == nil && t.HasChosenPartitions(numPartitions)
}

// NoteRemovals takes note of deleted topics. A deletion only ends when each live broker has done that.
func (t *Trash) NoteRemovals(changes metadata.Changes) {
	x := &t.chosen
	x.Lock()
	defer x.Unlock()
	if x.removed == nil {
		x.removed = map[string]removal{}
	}
	for name, id := range changes.RemovedIDs {
		x.removed[name] = removal{id, clock.Nanos(), t.o.Topics.Image().Round()}
	}
}

// replace takes the result of a check of all topics.
func (x *chosenIndex) replace(began int64, topics []coord.TrashNode) {
	x.Lock()
	defer x.Unlock()
	x.byName, x.names = map[string][]cluster.TopicID{}, map[cluster.TopicID]string{}
	x.addLocked(topics)
	isDeleted := map[cluster.TopicID]bool{}
	for _, t := range topics {
		isDeleted[t.TopicID] = !isRestored(t)
	}
	maps.DeleteFunc(x.removed, func(_ string, r removal) bool { return r.at < began && !isDeleted[r.id] })
}

// update takes the result of a check of some topics. An id without a node has left the trash.
func (x *chosenIndex) update(ids []cluster.TopicID, nodes []coord.TrashNode) {
	x.Lock()
	defer x.Unlock()
	inTrash := map[cluster.TopicID]bool{}
	for _, t := range nodes {
		inTrash[t.TopicID] = true
	}
	for _, id := range ids {
		if name, known := x.names[id]; known && !inTrash[id] {
			x.byName[name] = slices.DeleteFunc(x.byName[name], func(other cluster.TopicID) bool { return other == id })
			delete(x.names, id)
		}
	}
	x.addLocked(nodes)
}

func (x *chosenIndex) addLocked(topics []coord.TrashNode) {
	topics = slices.DeleteFunc(slices.Clone(topics), func(t coord.TrashNode) bool {
		return x.names[t.TopicID] != "" || !passesOn(t, 1) // the lowest default leaves none out
	})
	slices.SortFunc(topics, func(a, b coord.TrashNode) int { return cmp.Compare(a.DeletedMs, b.DeletedMs) })
	for _, t := range topics {
		x.byName[t.Topic], x.names[t.TopicID] = append(x.byName[t.Topic], t.TopicID), t.Topic
	}
}

// candidates returns the ids to read for each name, the latest deletion last. It returns nil before the first check.
func (x *chosenIndex) candidates(names []string) map[string][]cluster.TopicID {
	x.Lock()
	defer x.Unlock()
	if x.byName == nil {
		return nil
	}
	found := map[string][]cluster.TopicID{}
	for _, name := range names {
		found[name] = slices.Clone(x.byName[name])
		if r, isRecent := x.removed[name]; isRecent {
			found[name] = append(found[name], r.id)
		}
	}
	return found
}

// ChosenPartitions returns, for some of the names, the number of partitions of the last topic in the trash for which
// somebody had chosen it. The store has the last word, so a topic that was just purged does not count.
func (t *Trash) ChosenPartitions(ctx context.Context, names []string) (map[string]int, error) {
	chosen, deletedMs := map[string]int{}, map[string]int64{}
	take := func(topics []coord.TrashNode) error {
		for _, topic := range topics {
			if passesOn(topic, t.o.Settings.Broker().NumPartitions) && topic.DeletedMs >= deletedMs[topic.Topic] {
				chosen[topic.Topic], deletedMs[topic.Topic] = len(topic.Partitions), topic.DeletedMs
			}
		}
		return nil
	}
	left := t.chosen.candidates(names)
	if left == nil {
		return chosen, coord.ScanTrash(ctx, t.o.Store, take)
	}
	for {
		var next []string
		for name, ids := range left {
			if len(ids) > 0 && chosen[name] == 0 {
				next, left[name] = append(next, ids[len(ids)-1].String()), ids[:len(ids)-1]
			}
		}
		if len(next) == 0 {
			return chosen, nil
		}
		topics, err := coord.ReadTrashNodes(ctx, t.o.Store, next...)
		if err != nil {
			return nil, err
		}
		_ = take(topics) // never fails
	}
}
