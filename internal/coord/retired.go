package coord

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"klamm/internal/protocol/cluster"
)

// RetiredPath is the parent of an empty node for each broker that gets no new replicas, because it is being removed or
// was removed. The node outlasts restarts of the broker.
const RetiredPath = KlammPath + "/retired"

// ThrottlesPath has the replication throttles from before a balance or a removal, which puts them back at its end.
const ThrottlesPath = KlammPath + "/throttles"

// ReadRetired returns the retired brokers, in order.
func ReadRetired(ctx context.Context, s Store) ([]cluster.BrokerID, error) {
	names, err := List(ctx, s, RetiredPath)
	if err != nil {
		return nil, fmt.Errorf("list the retired brokers: %w", err)
	}
	ids := []cluster.BrokerID{}
	for _, name := range names {
		if id, ok := ParseBrokerName(name); ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, nil
}

// SetRetired marks a broker as retired, or removes the mark. It is safe to repeat.
func SetRetired(ctx context.Context, s Store, id cluster.BrokerID, retired bool) (err error) {
	path := RetiredPath + "/" + strconv.Itoa(int(id))
	if retired {
		err = EnsurePath(ctx, s, path, nil)
	} else if _, err = s.Multi(ctx, Delete(path, AnyVersion)); errors.Is(err, ErrNoNode) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
