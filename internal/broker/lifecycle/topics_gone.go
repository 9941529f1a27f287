package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Topics looks up in the store whether topics are deleted permanently, for coordinators that keep offsets and
// transactions of them.
type Topics struct {
	Store coord.Store
	Known *metadata.Cache
}

// Gone returns the topics that do not exist. The caller asks only about topics that are missing from this broker's
// metadata.
//
// A topic with a deletion marker is gone as soon as the broker has any metadata: the controller has removed it from
// there. Until then it may be one whose deletion the controller is about to reject. A store that was restored from a
// backup lacks later topics, so there only a marker counts.
func (t Topics) Gone(ctx context.Context, topics []string) (gone []string, err error) {
	var reads coord.Reads
	nodes, markers := make([]*coord.Found[coord.Topic], len(topics)), make([]*coord.Found[struct{}], len(topics))
	for i, name := range topics {
		nodes[i], markers[i] = reads.Topic(name), reads.DeletionMarker(name)
	}
	restored := reads.Presence(coord.RestoredPath)
	if err := reads.Do(ctx, t.Store); err != nil {
		return nil, fmt.Errorf("read topics: %w", err)
	}
	informed := t.Known.Image().TopicCount() > 0
	for i, name := range topics {
		if !restored.Exists() && !nodes[i].Exists() || informed && markers[i].Err == nil {
			gone = append(gone, name)
		}
	}
	return gone, nil
}

// IDs returns the ids of those topics that exist and can be read. A store that was restored from a backup may have
// earlier topics with the names, so the result is empty then.
func (t Topics) IDs(ctx context.Context, topics []string) (map[string]cluster.TopicID, error) {
	var reads coord.Reads
	restored := reads.Presence(coord.RestoredPath)
	if err := reads.Do(ctx, t.Store); err != nil || restored.Exists() {
		return nil, err
	}
	present, err := coord.ReadTopics(ctx, t.Store, topics)
	ids := make(map[string]cluster.TopicID, len(present))
	for name, topic := range present {
		ids[name] = topic.ID
	}
	return ids, err
}

// IsGone reports whether the topic with this id does not exist; with a zero id, whether no topic of the name exists.
// A topic with a deletion marker is gone as soon as it is missing from this broker's metadata.
func (t Topics) IsGone(ctx context.Context, topic string, id cluster.TopicID) (bool, error) {
	var reads coord.Reads
	present, marker := reads.Topic(topic), reads.DeletionMarker(topic)
	if err := reads.Do(ctx, t.Store); err != nil {
		return false, fmt.Errorf("read topic %s: %w", topic, err)
	}
	switch {
	case !present.Exists():
		return true, nil
	case present.Err != nil:
		return false, fmt.Errorf("read topic %s: %w", topic, present.Err)
	}
	if !id.IsZero() && !present.Value.ID.IsZero() && present.Value.ID != id {
		return true, nil
	}
	im := t.Known.Image()
	_, known := im.Topic(topic)
	return marker.Err == nil && !known && im.TopicCount() > 0, nil
}

// HasReplicas reports whether a broker may still have replicas of a deleted topic, because the deletion is running or
// has ended without that broker. Leftovers that cannot be read count as replicas.
func (t Topics) HasReplicas(ctx context.Context, topic string, id cluster.TopicID) (bool, error) {
	// The topic is read first, because the controller records the leftovers before it removes the topic.
	present, err := coord.ReadTopic(ctx, t.Store, topic)
	if err != nil || present.ID == id {
		return err == nil, err
	}
	brokers, err := coord.List(ctx, t.Store, coord.LeftoversPath)
	if errors.Is(err, coord.ErrNoPermission) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("list %s: %w", coord.LeftoversPath, err)
	}
	var reads coord.Reads
	var leftovers []*coord.Found[struct{}]
	for _, name := range brokers {
		if broker, err := strconv.ParseInt(name, 10, 32); err == nil {
			leftovers = append(leftovers, reads.Presence(coord.LeftoverPath(cluster.BrokerID(broker), id)))
		}
	}
	if err := reads.Do(ctx, t.Store); err != nil {
		return false, fmt.Errorf("read the leftovers of topic %s: %w", topic, err)
	}
	return slices.ContainsFunc(leftovers, (*coord.Found[struct{}]).Exists), nil
}

// Creations returns the ids and creation times of those topics that exist and can be read.
func (t Topics) Creations(ctx context.Context, topics []string) (map[string]cluster.TopicCreation, error) {
	var reads coord.Reads
	nodes := make([]*coord.Found[coord.Topic], len(topics))
	for i, name := range topics {
		nodes[i] = reads.Topic(name)
	}
	if err := reads.Do(ctx, t.Store); err != nil {
		return nil, fmt.Errorf("read topics: %w", err)
	}
	out := map[string]cluster.TopicCreation{}
	for i, n := range nodes {
		if n.Err == nil {
			out[topics[i]] = cluster.TopicCreation{ID: n.Value.ID, Change: n.Stat.Czxid, Partitions: int32(len(n.Value.Partitions)),
				AtMs: max(n.Stat.Ctime.UnixMilli(), 0)} // etcd has no time
		}
	}
	return out, nil
}

// Predecessors looks up the deleted topics whose names are in use again. It is safe for concurrent use.
type Predecessors struct {
	Store coord.Store

	mu    sync.Mutex // held while the trash is read
	trash coord.TrashCache
}

// DeletedAt returns the time at which the last topic of the same name was deleted, for those of the sorted topics that
// exist and had one. It only knows the topics in the trash. A store that was restored to an earlier state is no proof,
// so the result is empty then.
func (p *Predecessors) DeletedAt(ctx context.Context, topics []string) (map[string]int64, error) {
	p.mu.Lock()
	deleted, _, err := p.trash.Read(ctx, p.Store)
	p.mu.Unlock()
	if err != nil {
		return nil, err
	}
	deleted = slices.DeleteFunc(deleted, func(t coord.TrashNode) bool {
		_, wanted := slices.BinarySearch(topics, t.Topic)
		return !wanted || t.RestoredAs != ""
	})
	if len(deleted) == 0 {
		return nil, nil
	}
	var reads coord.Reads
	restored := reads.Presence(coord.RestoredPath)
	if err := reads.Do(ctx, p.Store); err != nil || restored.Exists() {
		return nil, err
	}
	names := make([]string, len(deleted))
	for i, t := range deleted {
		names[i] = t.Topic
	}
	slices.Sort(names)
	present, err := coord.ReadTopics(ctx, p.Store, slices.Compact(names))
	if err != nil {
		return nil, err
	}
	out := map[string]int64{}
	for _, t := range deleted {
		if now, exists := present[t.Topic]; exists && !now.ID.IsZero() && now.ID != t.TopicID { // otherwise it is being deleted
			out[t.Topic] = max(out[t.Topic], t.DeletedMs)
		}
	}
	return out, nil
}
