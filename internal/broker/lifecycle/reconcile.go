package lifecycle

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
)

// ReconcileInterval is the pause between two checks of a Reconciler.
const ReconcileInterval = 10 * time.Second

// Reconciler removes deleted topics from the metadata if no request of the controller did: the broker's session had
// expired, or the controller failed before it sent the request. UpdateMetadata contains only changes, so no later
// request mentions the topic. Kafka's brokers keep such a topic until they are restarted.
//
// Only topics that were missing when a controller last sent all metadata can be concerned. Reconciler looks them up
// in the store.
type Reconciler struct {
	Cache *metadata.Cache
	Store coord.Store
	// Forgotten is called with the removed topics, as for the changes of an UpdateMetadata; nil for no call.
	Forgotten func(metadata.Changes)
	Log       *slog.Logger
}

// Run checks every ten seconds until ctx ends.
func (r *Reconciler) Run(ctx context.Context) error {
	suspects := map[*metadata.Topic]bool{} // missing at the last check, too, so no request about them is on its way
	wait.Every(ctx, ReconcileInterval, func(time.Time) {
		unconfirmed := r.Cache.Image().Unconfirmed()
		var check []*metadata.Topic
		next := make(map[*metadata.Topic]bool, len(unconfirmed))
		for _, t := range unconfirmed {
			next[t] = true
			if suspects[t] {
				check = append(check, t)
			}
		}
		suspects = next
		if err := r.forget(ctx, check); err != nil {
			r.Log.Debug("cannot read from the metadata store which topics exist, retrying", "err", err)
		}
	})
	return nil
}

// Settle removes topics that were deleted while the broker was away. A controller must have sent the metadata of all
// other topics before. Settle returns an error if the store does not answer.
func (r *Reconciler) Settle(ctx context.Context) error {
	return r.forget(ctx, r.Cache.Image().Unconfirmed())
}

// forget removes the topics that are not in the store, or have another id there.
func (r *Reconciler) forget(ctx context.Context, topics []*metadata.Topic) error {
	if len(topics) == 0 {
		return nil
	}
	var reads coord.Reads
	nodes := make([]*coord.Found[coord.Topic], len(topics))
	for i, t := range topics {
		nodes[i] = reads.Topic(t.Name)
	}
	if err := reads.Do(ctx, r.Store); err != nil {
		return fmt.Errorf("read which topics exist: %w", err)
	}
	var gone []*metadata.Topic
	for i, node := range nodes {
		if isGone(topics[i], node) {
			gone = append(gone, topics[i])
		}
	}
	if changes := r.Cache.Forget(gone); len(changes.Topics) > 0 {
		r.Log.Warn("removed topics from the metadata that were deleted while this broker was offline", "topics", changes.Topics)
		if r.Forgotten != nil {
			r.Forgotten(changes)
		}
	}
	return nil
}

func isGone(t *metadata.Topic, node *coord.Found[coord.Topic]) bool {
	return !node.Exists() || node.Err == nil && !t.ID.IsZero() && !node.Value.ID.IsZero() && node.Value.ID != t.ID
}
