package wire

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/base/wait"
)

func TestAConnectionDoesNotWaitForAnOldAddress(t *testing.T) {
	const timeout = 10 * time.Second
	for name, c := range map[string]struct{ cached, roundTrip, want time.Duration }{
		"a usual link":         {0, time.Millisecond, time.Millisecond},
		"a slow link":          {0, 3 * time.Second, 3 * time.Second},
		"a new address":        {2 * time.Second, time.Millisecond, 2*time.Second + time.Millisecond},
		"only the old address": {time.Hour, time.Millisecond, timeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			began := time.Now()
			_, err := dialAgain(ctx, func(ctx context.Context) (net.Conn, error) {
				if time.Since(began) < c.cached || !wait.Sleep(ctx, c.roundTrip) {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				conn, _ := net.Pipe()
				return conn, nil
			})
			if took := time.Since(began); took != c.want || (err != nil) != (c.want == timeout) {
				t.Errorf("%s: %v after %v, want %v", name, err, took, c.want)
			}
		})
	}
}
