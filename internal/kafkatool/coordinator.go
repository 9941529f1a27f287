package kafkatool

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/wait"
)

// awaitCoordinators waits until groups or transactional ids have coordinators, as Java's admin client does. They have
// none during an election, and while brokers create the internal topic. The caller's next request reports any error.
func awaitCoordinators(ctx context.Context, find func(context.Context, ...string) kadm.FindCoordinatorResponses, keys ...string) {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	for attempt := 0; len(keys) > 0; attempt++ {
		var missing []string
		for key, found := range find(ctx, keys...) {
			if errors.Is(found.Err, kerr.CoordinatorNotAvailable) {
				missing = append(missing, key)
			}
		}
		if keys = missing; len(keys) > 0 && !wait.Sleep(ctx, backoff(attempt)) {
			return
		}
	}
}
