package coord

import (
	"context"
	"errors"
	"time"

	"klamm/internal/protocol/cluster"
)

const (
	// followPause is the time between two attempts to read the registrations.
	followPause = 500 * time.Millisecond
	// followReportPause is the time between two reports while these attempts fail.
	followReportPause = 10 * time.Second
)

// Registrations are the nodes of the registered brokers.
type Registrations = map[cluster.BrokerID]*Found[BrokerNode]

// FollowBrokers calls use with the registrations at the start and whenever a broker joins or leaves. If use returns a
// time above zero, it is also called after that time.
//
// FollowBrokers retries after errors of the store and of use. It passes the first one to report, and then one every ten
// seconds. It returns nil when ctx ends, and ErrClosed when the store is closed.
func FollowBrokers(ctx context.Context, s Store, use func(Registrations) (again time.Duration, err error), report func(error)) error {
	w := s.NewWatcher()
	defer w.Close()
	w.Add(BrokerIDsPath, WatchChildren)
	var reported time.Time
	for {
		var again time.Duration
		brokers, err := ReadBrokers(ctx, s)
		if err == nil {
			again, err = use(brokers)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, ErrClosed):
			return err
		case err != nil:
			again = followPause
			if time.Since(reported) >= followReportPause {
				reported = time.Now()
				report(err)
			}
		}
		if err := AwaitChange(ctx, w, again); err != nil {
			return err
		}
	}
}

// AwaitChange waits for an event, the end of ctx, or a timeout above zero. It only returns errors of the watcher.
func AwaitChange(ctx context.Context, w Watcher, timeout time.Duration) error {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	if _, err := w.Next(ctx); ctx.Err() == nil {
		return err
	}
	return nil
}
