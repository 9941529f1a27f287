package coord

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/fnv"
)

// StoreIDPath contains random text that tells this store from others with the same cluster. The first broker that needs
// it creates it. Migrations and backups leave it out, because their target has other ids for its changes.
const StoreIDPath = KlammPath + "/store_id"

// StoreID returns a number that stays the same as long as the ids of the store's changes can be compared, whatever its
// address is. It is never 0.
func StoreID(ctx context.Context, s Store) (uint64, error) {
	node, err := s.Get(ctx, StoreIDPath)
	if errors.Is(err, ErrNoNode) {
		if err = Retry(ctx, func() error { return EnsurePath(ctx, s, StoreIDPath, []byte(rand.Text())) }); err == nil {
			node, err = s.Get(ctx, StoreIDPath)
		}
	}
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", StoreIDPath, err)
	}
	// Other programs and earlier releases copy the node with its data, but it gets another creation id.
	id := fnv.New64a()
	_, _ = fmt.Fprintf(id, "%s %d", node.Data, node.Stat.Czxid) // it never fails
	return id.Sum64() | 1, nil
}
