package lifecycle

import (
	"context"
	"fmt"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Purged returns those of the ids whose topics neither exist nor are in the trash. It returns none while the store is
// in doubt (see storeDoubt), or has a topic that cannot be read.
func (t *Topics) Purged(ctx context.Context, ids []cluster.TopicID) ([]cluster.TopicID, error) {
	ids, err := t.notTrashed(ctx, ids)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	if doubt, err := readStoreDoubt(ctx, t.Store, nil); err != nil || doubt.change != 0 {
		return nil, err
	}
	names, err := coord.List(ctx, t.Store, coord.TopicsPath)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	present := map[cluster.TopicID]bool{}
	for part := range slices.Chunk(names, coord.NamesPerRead) {
		topics, err := coord.ReadTopics(ctx, t.Store, part)
		if err != nil || len(topics) < len(part) {
			return nil, err
		}
		for _, topic := range topics {
			present[topic.ID] = true
		}
	}
	// A topic may have gone to the trash in the meantime.
	return t.notTrashed(ctx, slices.DeleteFunc(ids, func(id cluster.TopicID) bool { return present[id] }))
}

func (t *Topics) notTrashed(ctx context.Context, ids []cluster.TopicID) (out []cluster.TopicID, err error) {
	var reads coord.Reads
	records := make([]*coord.Found[struct{}], len(ids))
	for i, id := range ids {
		records[i] = reads.Presence(coord.TrashedTopicPath(id))
	}
	if err := reads.Do(ctx, t.Store); err != nil {
		return nil, fmt.Errorf("read the trash: %w", err)
	}
	for i, id := range ids {
		if !records[i].Exists() {
			out = append(out, id)
		}
	}
	return out, nil
}
