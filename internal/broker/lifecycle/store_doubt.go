package lifecycle

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// storeDoubtLasts is the time after the restoration of a backup in which a person may find that it was the wrong one.
const storeDoubtLasts = 7 * 24 * time.Hour

// storeDoubt is the doubt about a store that was restored to an earlier state. Such a store lacks later topics, and may
// have earlier ones with their names. So it does not prove that committed offsets belong to a deleted topic. The doubt
// only concerns what existed at the restoration. The zero value is no doubt.
type storeDoubt struct {
	// change is the store's change that noted the restoration. atMs is its time, or 0 if that is unknown.
	change, atMs int64
	trashed      map[cluster.TopicID]*coord.Found[struct{}]
}

// readStoreDoubt reads whether the store is in doubt, and then which topics of the offsets are in the trash.
func readStoreDoubt(ctx context.Context, s coord.Store, topics map[string]cluster.TopicCommits) (storeDoubt, error) {
	var reads, trash coord.Reads
	note := reads.Restored()
	if err := reads.Do(ctx, s); err != nil || !note.Exists() {
		return storeDoubt{}, err
	}
	at := note.Value.AtMs
	if at > 0 && time.Now().After(time.UnixMilli(at).Add(storeDoubtLasts)) {
		return storeDoubt{}, nil
	}
	d := storeDoubt{change: cmp.Or(note.Stat.Mzxid, math.MaxInt64), atMs: at, trashed: map[cluster.TopicID]*coord.Found[struct{}]{}}
	for _, commits := range topics {
		for _, id := range commits.IDs {
			d.trashed[id] = trash.Presence(coord.TrashedTopicPath(id))
		}
	}
	return d, trash.Do(ctx, s)
}

// hidesTopic reports whether offsets may belong to a topic that the store has never known. They do not if they were
// committed after the restoration, or if the trash has their topics. present is the id that the name has now, or zero.
func (d storeDoubt) hidesTopic(c cluster.TopicCommits, present cluster.TopicID) bool {
	if d.change == 0 || d.atMs > 0 && c.LastMs > d.atMs {
		return false
	}
	return slices.ContainsFunc(c.IDs, func(id cluster.TopicID) bool { return id.IsZero() || id != present && d.trashed[id].Err != nil })
}

// concerns reports whether a topic's node is from before the restoration, so that a later topic may have replaced it.
func (d storeDoubt) concerns(topic *coord.Found[coord.Topic]) bool {
	return d.change != 0 && topic.Stat.Czxid <= d.change
}
