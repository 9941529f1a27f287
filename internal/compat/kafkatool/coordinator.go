package kafkatool

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/base/wait"
)

// askCoordinator repeats a request while its group or transactional id has no coordinator, as Java's admin client does.
// There is none during an election, and while brokers create the internal topic. Waiting before the request is not
// enough, because the client may then ask a broker that does not know the coordinator yet.
func askCoordinator[T any](c *call, ask func() (T, error), errorIn func(T) error) (T, error) {
	ctx, cancel := context.WithTimeout(c, c.timeout)
	defer cancel()
	for attempt := 0; ; attempt++ {
		resp, err := ask()
		if !errors.Is(errors.Join(err, errorIn(resp)), kerr.CoordinatorNotAvailable) || !wait.Sleep(ctx, backoff(attempt)) {
			return resp, err
		}
	}
}
