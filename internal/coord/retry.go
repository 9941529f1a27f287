package coord

import (
	"context"
	"errors"
	"time"

	"klamm/internal/base/wait"
)

const (
	retryFor   = time.Minute
	retryPause = 100 * time.Millisecond
)

// Retry calls do until it succeeds or returns a permanent error. It retries while the store is unavailable, and if the
// outcome of a write is unknown. So do must be idempotent. After a minute Retry returns the last error.
func Retry(ctx context.Context, do func() error) error {
	end := time.Now().Add(retryFor)
	for {
		err := do()
		if ctx.Err() != nil || time.Now().After(end) || !errors.Is(err, ErrUnknownOutcome) && !errors.Is(err, ErrUnavailable) {
			return err
		}
		wait.Sleep(ctx, retryPause)
	}
}
