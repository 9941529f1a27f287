package trash

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// restoredTopic holds the state that the store still keeps for a restored topic.
type restoredTopic struct {
	id       cluster.TopicID
	name     string        // empty if the node of the topic cannot be read
	marker   int64         // of its last deletion
	children []string      // of its node, sorted
	markers  []savedMarker // empty if err is set, because markers must be written in order
	err      error         // some markers cannot be read

	rejoins []*coord.Found[coord.Rejoin]
}

// path returns the path of a child of the topic's node.
func (topic *restoredTopic) path(child string) string {
	return coord.TrashedTopicPath(topic.id) + "/" + child
}

// readRestored reads the state of the restored topics. damaged are the paths of unreadable nodes, whose topics may be
// restored, too. An error that concerns only one topic is stored in its result.
func (t *Trash) readRestored(ctx context.Context, topics []coord.TrashNode, damaged []string) ([]*restoredTopic, error) {
	var restored []*restoredTopic
	for _, topic := range topics {
		if topic.RestoredAs != "" {
			restored = append(restored, &restoredTopic{id: topic.TopicID, name: topic.RestoredAs, marker: topic.Marker})
		}
	}
	for _, node := range damaged {
		if id, err := cluster.ParseTopicID(path.Base(node)); err == nil {
			restored = append(restored, &restoredTopic{id: id})
		}
	}
	var reads coord.Reads
	for _, topic := range restored {
		node := coord.TrashedTopicPath(topic.id)
		children, err := coord.List(ctx, t.o.Store, node)
		if err != nil {
			if topic.err = fmt.Errorf("list %s: %w", node, err); !errors.Is(err, coord.ErrNoPermission) {
				return nil, topic.err
			}
		}
		topic.children = slices.Sorted(slices.Values(children))
		for _, name := range topic.children {
			if coord.IsRejoin(name) {
				topic.rejoins = append(topic.rejoins, reads.Rejoin(topic.path(name)))
			}
			if coord.IsTrashedMarker(name) {
				topic.markers = append(topic.markers, savedMarker{reads.TrashedMarker(topic.id, name), topic.id})
			}
		}
	}
	if err := reads.Do(ctx, t.o.Store); err != nil {
		return nil, fmt.Errorf("read the transaction markers of restored topics: %w", err)
	}
	for _, topic := range restored {
		topic.rejoins = slices.DeleteFunc(topic.rejoins, func(r *coord.Found[coord.Rejoin]) bool { return !r.Exists() })
		topic.markers = slices.DeleteFunc(topic.markers, func(m savedMarker) bool { return !m.Exists() })
		if i := slices.IndexFunc(topic.markers, func(m savedMarker) bool { return m.Err != nil }); i >= 0 {
			topic.err = fmt.Errorf("read %s: %w", topic.markers[i].Path, topic.markers[i].Err)
			topic.markers = nil
		}
	}
	t.logUnreadable(restored)
	return restored, nil
}

// logUnreadable logs each topic with unreadable markers once.
func (t *Trash) logUnreadable(restored []*restoredTopic) {
	logged := t.unreadable
	t.unreadable = map[cluster.TopicID]bool{}
	for _, topic := range restored {
		if t.unreadable[topic.id] = topic.err != nil; topic.err != nil && !logged[topic.id] {
			t.o.Log.Error("a restored topic refuses transactions, because the outcome of an earlier one cannot be read. "+
				"Repair the node in the metadata store, or delete it and run `klamm txn hanging`", "topic", topic.name, "id", topic.id, "err", topic.err)
		}
	}
}
