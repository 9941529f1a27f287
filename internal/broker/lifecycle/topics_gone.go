package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/coord/migrate/takeover"
	"klamm/internal/protocol/cluster"
)

// Topics looks up in the store whether topics are deleted permanently, for coordinators that keep offsets and
// transactions of them.
type Topics struct {
	Store coord.Store
	Known *metadata.Cache

	mu    sync.Mutex // held while the trash is read
	trash coord.TrashCache
}

// Fates returns the topics that are gone, and the ids of those that exist and can be read. It leaves out a topic of
// which a restored store proves nothing; see storeDoubt.
//
// Gone only holds for topics that are missing from this broker's metadata. One with a deletion marker is gone as soon
// as the broker has any metadata: the controller has removed it from there. Until then it may be one whose deletion the
// controller is about to reject.
func (t *Topics) Fates(ctx context.Context, topics map[string]cluster.TopicCommits) (cluster.TopicFates, error) {
	var reads coord.Reads
	names := slices.Sorted(maps.Keys(topics))
	nodes := make([]*coord.Found[coord.Topic], len(names))
	markers := make([]*coord.Found[coord.DeletionMarker], len(names))
	for i, name := range names {
		markers[i], nodes[i] = reads.DeletionMarker(name), reads.Topic(name)
	}
	if err := reads.Do(ctx, t.Store); err != nil {
		return cluster.TopicFates{}, fmt.Errorf("read topics: %w", err)
	}
	doubt, err := readStoreDoubt(ctx, t.Store, topics)
	if err != nil {
		return cluster.TopicFates{}, fmt.Errorf("read whether the metadata store was restored: %w", err)
	}
	informed := t.Known.Image().TopicCount() > 0
	fates := cluster.TopicFates{IDs: map[string]cluster.TopicID{}}
	for i, name := range names {
		n := nodes[i]
		if !n.Exists() && !doubt.hidesTopic(topics[name], cluster.TopicID{}) || informed && markers[i].Err == nil {
			fates.Gone = append(fates.Gone, name)
		}
		// A later commit is no proof here: it may be one for the present topic.
		if n.Err == nil && !(doubt.concerns(n) && doubt.hidesTopic(cluster.TopicCommits{IDs: topics[name].IDs}, n.Value.ID)) {
			fates.IDs[name] = n.Value.ID
		}
	}
	return fates, nil
}

func readWithDoubt(ctx context.Context, s coord.Store, topics map[string]cluster.TopicCommits) (map[string]*coord.Found[coord.Topic], storeDoubt, error) {
	var reads coord.Reads
	nodes := make(map[string]*coord.Found[coord.Topic], len(topics))
	for name := range topics {
		nodes[name] = reads.Topic(name)
	}
	if err := reads.Do(ctx, s); err != nil {
		return nil, storeDoubt{}, fmt.Errorf("read topics: %w", err)
	}
	doubt, err := readStoreDoubt(ctx, s, topics)
	return nodes, doubt, err
}

// IsGone reports whether the topic with this id does not exist; with a zero id, whether no topic of the name exists.
// A topic with a deletion marker is gone as soon as it is missing from this broker's metadata.
func (t *Topics) IsGone(ctx context.Context, topic string, id cluster.TopicID) (bool, error) {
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
func (t *Topics) HasReplicas(ctx context.Context, topic string, id cluster.TopicID) (bool, error) {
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
		return false, fmt.Errorf("read the undeleted replicas of topic %s: %w", topic, err)
	}
	return slices.ContainsFunc(leftovers, (*coord.Found[struct{}]).Exists), nil
}

// Creations returns the ids and creation times of those topics that exist and can be read.
func (t *Topics) Creations(ctx context.Context, topics []string) (map[string]cluster.TopicCreation, error) {
	var reads coord.Reads
	nodes := make([]*coord.Found[coord.Topic], len(topics))
	for i, name := range topics {
		nodes[i] = reads.Topic(name)
	}
	fromKafka := reads.Presence(takeover.Path)
	if err := reads.Do(ctx, t.Store); err != nil {
		return nil, fmt.Errorf("read topics: %w", err)
	}
	out := map[string]cluster.TopicCreation{}
	for i, n := range nodes {
		if n.Err != nil {
			continue
		}
		at := max(n.Stat.Ctime.UnixMilli(), 0) // etcd has no time
		// KRaft keeps no time either. Its topics count as old, so that open transactions go on as they would in Kafka.
		if fromKafka.Err == nil && n.Stat.Czxid <= fromKafka.Stat.Mzxid {
			at = 1
		}
		out[topics[i]] = cluster.TopicCreation{ID: n.Value.ID, Change: n.Stat.Czxid, Partitions: int32(len(n.Value.Partitions)), AtMs: at}
	}
	return out, nil
}

// readTrash returns the topics in the trash, also the restored ones.
func (t *Topics) readTrash(ctx context.Context) ([]coord.TrashNode, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	deleted, _, err := t.trash.Read(ctx, t.Store)
	return deleted, err
}

// DeletedSince returns the last deletion of each name, unless it was before a time of day. It only knows the topics in
// the trash, and leaves out those that a restore has brought back, displaced or downloaded.
func (t *Topics) DeletedSince(ctx context.Context, ms int64) (map[string]cluster.TopicDeletion, error) {
	deleted, err := t.readTrash(ctx)
	last := map[string]cluster.TopicDeletion{}
	for _, d := range deleted {
		isDeleted := d.RestoredAs != d.Topic && !d.Displaced && d.Merged == nil && d.Source == nil
		if isDeleted && d.DeletedMs >= max(ms, last[d.Topic].AtMs) {
			last[d.Topic] = cluster.TopicDeletion{ID: d.TopicID, AtMs: d.DeletedMs}
		}
	}
	return last, err
}

// Replaced returns the time at which the last topic of the same name was deleted, for those of the sorted topics that
// exist and had one. It only knows the topics in the trash. It leaves out topics in doubt; see storeDoubt.
func (t *Topics) Replaced(ctx context.Context, topics []string) (map[string]int64, error) {
	deleted, err := t.readTrash(ctx)
	if err != nil {
		return nil, err
	}
	deleted = slices.DeleteFunc(deleted, func(d coord.TrashNode) bool {
		_, wanted := slices.BinarySearch(topics, d.Topic)
		return !wanted || d.RestoredAs != ""
	})
	if len(deleted) == 0 {
		return nil, nil
	}
	names := map[string]cluster.TopicCommits{}
	for _, d := range deleted {
		names[d.Topic] = cluster.TopicCommits{}
	}
	nodes, doubt, err := readWithDoubt(ctx, t.Store, names)
	if err != nil {
		return nil, err
	}
	out := map[string]int64{}
	for _, d := range deleted {
		if now := nodes[d.Topic]; now.Err == nil && !doubt.concerns(now) && !now.Value.ID.IsZero() && now.Value.ID != d.TopicID { // otherwise it is being deleted
			out[d.Topic] = max(out[d.Topic], d.DeletedMs)
		}
	}
	return out, nil
}
