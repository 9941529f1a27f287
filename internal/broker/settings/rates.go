package settings

import (
	"context"
	"fmt"
	"maps"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// SetReplicationRates gives a broker the throttled rates that want has, and removes its others. Unlike Alter, it also
// works for a broker that is down.
func SetReplicationRates(ctx context.Context, store coord.Store, id cluster.BrokerID, want map[string]string) error {
	for try := 0; ; try++ {
		var reads coord.Reads
		n := configNode{Entity: brokerEntity(id)}
		n.kafkas = n.read(&reads)
		err := reads.Do(ctx, store)
		if err == nil {
			err = n.settle()
		}
		settings := map[string]string{}
		maps.Copy(settings, n.settings)
		for _, key := range klammapi.RateKeys {
			if delete(settings, key); want[key] != "" {
				settings[key] = want[key]
			}
		}
		if err == nil && !maps.Equal(settings, n.settings) {
			_, err = store.Multi(ctx, n.writes(settings)...)
		}
		switch {
		case err == nil:
			return nil
		case !coord.IsConflict(err) || try >= coord.ConflictTriesMax:
			return fmt.Errorf("change the throttle of broker %d: %w", id, err)
		}
	}
}
