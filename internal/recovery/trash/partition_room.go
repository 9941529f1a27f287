package trash

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/retention"
)

// Every broker keeps the assignments of deleted topics, so they take room below klamm.partitions.max. They give it up
// to new partitions, as they do with space on a disk. That happens after the new ones exist, so a request that fails or
// only validates purges nothing.

// trashedPerPartition is the number of partitions in the trash that count as one, because they have no replicas.
const trashedPerPartition = 4

// share is the part of some deleted topics in klamm.partitions.max, before the division by trashedPerPartition.
type share struct {
	all     int
	staying int // of the topics that never give way
}

// sizeOf counts one more partition than the topic had, because its nodes in the store take memory, too.
func sizeOf(topic coord.TrashNode) int { return 1 + len(topic.Partitions) }

func (t *Trash) shareOf(topic coord.TrashNode) share {
	size := sizeOf(topic)
	if t.yieldsRoom(topic) {
		return share{all: size}
	}
	return share{all: size, staying: size}
}

// yieldsRoom reports whether a topic may be purged for new partitions. Unlike a disk, the limit can be raised at once,
// and any client that may create a topic can reach it. So it overrules neither a protection nor log.trash.locked.
func (t *Trash) yieldsRoom(topic coord.TrashNode) bool {
	isDownload := topic.Source != nil
	if t.o.Locked || t.spared[topic.TopicID] || isRestored(topic) || isDownload {
		return false
	}
	return t.o.Settings.Broker().Protection(topic.Topic, topic.Config, time.Now()) == ""
}

// partitionRoom is the state of the trash's part in klamm.partitions.max.
type partitionRoom struct {
	sync.Mutex
	used   share // at the last check
	wanted roomRequest
}

// roomRequest has the calls of MakeRoom since the last check of all topics.
type roomRequest struct {
	limit  int
	topics map[string]bool // those with new partitions; nil without a call
}

func (r *partitionRoom) set(used share) {
	r.Lock()
	defer r.Unlock()
	r.used = used
}

func (r *partitionRoom) replace(before, now share) {
	r.Lock()
	defer r.Unlock()
	r.used.all += now.all - before.all
	r.used.staying += now.staying - before.staying
}

func (r *partitionRoom) takeRequest() roomRequest {
	r.Lock()
	defer r.Unlock()
	wanted := r.wanted
	r.wanted = roomRequest{}
	return wanted
}

// StayingPartitions returns the part of klamm.partitions.max that the deleted topics do not give up, as of the last
// check.
func (t *Trash) StayingPartitions() int {
	t.room.Lock()
	defer t.room.Unlock()
	return t.room.used.staying / trashedPerPartition
}

// MakeRoom reports that the metadata has new partitions of a topic. If the trash no longer fits into the limit beside
// the cluster's partitions, the next check purges its oldest topics. MakeRoom does not block.
func (t *Trash) MakeRoom(topic string, limit int) {
	r := &t.room
	r.Lock()
	defer r.Unlock()
	if t.o.Topics.Image().PartitionCount()+r.used.all/trashedPerPartition <= limit {
		return
	}
	if r.wanted.topics == nil {
		r.wanted.topics = map[string]bool{}
	}
	r.wanted.limit, r.wanted.topics[topic] = limit, true
	t.checkAll()
}

// yieldRoom purges the topics whose room new partitions have taken. After an error, the next creation asks again.
func (t *Trash) yieldRoom(ctx context.Context, topics []coord.TrashNode) error {
	wanted := t.room.takeRequest()
	if wanted.topics == nil {
		return nil
	}
	image := t.o.Topics.Image()
	topics = slices.DeleteFunc(slices.Clone(topics), func(topic coord.TrashNode) bool {
		_, isLive := image.TopicByID(topic.TopicID)
		return isLive && !isRestored(topic) // its deletion is under way, and it must not count twice
	})
	replaced := replacedTopics(topics, wanted.limit, func(name string) bool {
		_, isLive := image.Topic(name)
		return isLive || wanted.topics[name]
	})
	var yielding []coord.TrashNode
	var candidates []retention.Candidate
	used := 0
	for _, topic := range topics {
		s := t.shareOf(topic)
		if s.staying > 0 {
			used += s.all
		} else if !replaced[topic.TopicID] {
			used += s.all
			yielding, candidates = append(yielding, topic), append(candidates, candidateOf(topic, int64(s.all)))
		}
	}
	room := int64(wanted.limit-image.PartitionCount()+1)*trashedPerPartition - 1 // a share is rounded down
	for _, i := range retention.Choose(candidates, retention.Need{Pressure: retention.Crowded, Bytes: int64(used) - room}) {
		if err := t.purgeForPartitions(ctx, yielding[i], wanted.limit); err != nil {
			return err
		}
	}
	return nil
}

// replacedTopics returns the deleted topics that take no room, because another topic has their name. Clients and
// declarative tools create such a successor within moments of a deletion by mistake. It gets the room that the deleted
// topic had, so the accident purges neither that topic nor any other.
//
// They have an allowance of their own, which is enough for a deletion of all topics at the limit. Only names that are
// used again and again exceed it. The last deletion of each name comes first, so one such name displaces no other.
func replacedTopics(topics []coord.TrashNode, limit int, isTaken func(name string) bool) map[cluster.TopicID]bool {
	topics = slices.DeleteFunc(slices.Clone(topics), func(t coord.TrashNode) bool { return isRestored(t) || !isTaken(t.Topic) })
	slices.SortFunc(topics, func(a, b coord.TrashNode) int { return cmp.Compare(b.DeletedMs, a.DeletedMs) })
	later, seen := map[cluster.TopicID]int{}, map[string]int{} // later counts the later deletions of a topic's name
	for _, t := range topics {
		later[t.TopicID] = seen[t.Topic]
		seen[t.Topic]++
	}
	slices.SortStableFunc(topics, func(a, b coord.TrashNode) int { return later[a.TopicID] - later[b.TopicID] })
	ids, allowance := map[cluster.TopicID]bool{}, 2*int64(limit)
	for _, t := range topics {
		if allowance -= int64(sizeOf(t)); allowance >= 0 {
			ids[t.TopicID] = true
		}
	}
	return ids
}

func (t *Trash) purgeForPartitions(ctx context.Context, topic coord.TrashNode, limit int) error {
	purged, err := coord.PurgeTrash(ctx, t.o.Store, topic)
	if purged {
		t.o.Log.Warn("purged a deleted topic to make room for new partitions; it can no longer be restored. "+
			"Raise klamm.partitions.max to keep deleted topics longer", "topic", topic.Topic, "id", topic.TopicID, "max", limit)
		t.o.Audit(klammapi.Change{At: time.Now(), By: fmt.Sprint("broker ", t.o.Broker), Topic: topic.Topic,
			What: "remove deleted topic " + topic.Topic + " for good, because klamm.partitions.max is reached"})
	}
	return err
}
