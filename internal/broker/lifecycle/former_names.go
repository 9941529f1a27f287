package lifecycle

import (
	"context"
	"errors"
	"fmt"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// A topic keeps its id when it is restored under another name, and a broker that was away still has its logs under a
// former one. Such logs go to the broker's trash, which knows them by id. A restored replica takes its directory back
// from there, and a purge removes it.

// groupByID returns the partitions of logs by topic id and name.
func groupByID(logs []*commitlog.Log) map[cluster.TopicID]map[string][]int32 {
	out := map[cluster.TopicID]map[string][]int32{}
	for _, log := range logs {
		id, tp := log.TopicID(), log.TopicPartition()
		if out[id] == nil {
			out[id] = map[string][]int32{}
		}
		out[id][tp.Topic] = append(out[id][tp.Topic], tp.Partition)
	}
	return out
}

// lastPutBack reads when the store was restored to an earlier state, if ever.
func (l *Leftovers) lastPutBack(ctx context.Context) (*coord.Found[coord.Restored], error) {
	var reads coord.Reads
	found := reads.Restored()
	if err := reads.Do(ctx, l.b.Store); err != nil {
		return nil, fmt.Errorf("read %s: %w", coord.RestoredPath, err)
	}
	return found, nil
}

// removeUnderOtherNames removes the logs of a leftover's topic that have neither its last name nor its present one.
func (l *Leftovers) removeUnderOtherNames(ctx context.Context, r coord.Leftover, byName map[string][]int32, doubted bool) error {
	for name, partitions := range byName {
		if name == r.Topic {
			continue
		}
		t, err := coord.ReadTopic(ctx, l.b.Store, name)
		if err == nil && t.ID != r.TopicID {
			err = l.toTrash(coord.Leftover{Topic: name, TopicID: r.TopicID, Partitions: partitions}, doubted)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// trashFormerNames moves logs to the trash whose topic the store has in the trash, or under another name. present has
// the topics with the logs' names.
func (l *Leftovers) trashFormerNames(ctx context.Context, logs []*commitlog.Log, present map[string]coord.Topic) error {
	if len(logs) == 0 {
		return nil
	}
	byID := groupByID(logs)
	var reads coord.Reads
	records, putBack := map[cluster.TopicID]*coord.Found[struct{}]{}, reads.Restored()
	for id := range byID {
		records[id] = reads.Presence(coord.TrashedTopicPath(id))
	}
	err := reads.Do(ctx, l.b.Store)
	var named map[cluster.TopicID]string // a backup may be older than the deletion, and so lack the record
	if err == nil && putBack.Exists() {
		named, err = coord.TopicNamesByID(ctx, l.b.Store)
	}
	if err != nil {
		return fmt.Errorf("look for the topics of unknown logs: %w", err)
	}
	var errs []error
	for id, byName := range byID {
		for name, partitions := range byName {
			if present[name].ID != id && (records[id].Err == nil || named[id] != "") {
				errs = append(errs, l.toTrash(coord.Leftover{Topic: name, TopicID: id, Partitions: partitions}, putBack.Exists()))
			}
		}
	}
	return errors.Join(errs...)
}

// toTrash deletes logs like those of a deleted topic. If doubted is set, no purge removes them.
func (l *Leftovers) toTrash(r coord.Leftover, doubted bool) error {
	if err := l.release(r, doubted); err != nil {
		return err
	}
	n, err := l.replicas.RemoveLeftovers(r.Topic, r.TopicID, r.Partitions, nil)
	if n > 0 {
		l.b.Log.Info("moved logs to the trash, because their topic no longer has their name", "topic", r.Topic, "id", r.TopicID, "replicas", n)
	}
	return err
}
