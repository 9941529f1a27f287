package kafkatool

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestToolsWaitForACoordinatorUntilTheirTimeout(t *testing.T) {
	for _, c := range []struct {
		err         error
		lasts, want time.Duration
	}{
		{kerr.CoordinatorNotAvailable, 250 * time.Millisecond, 300 * time.Millisecond},
		{kerr.CoordinatorNotAvailable, time.Hour, defaultTimeout},
		{kerr.GroupAuthorizationFailed, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			awaitCoordinators(t.Context(), func(context.Context, ...string) kadm.FindCoordinatorResponses {
				if time.Since(began) < c.lasts {
					return kadm.FindCoordinatorResponses{"g": {Err: c.err}}
				}
				return kadm.FindCoordinatorResponses{"g": {}}
			}, "g")
			if got := time.Since(began); got != c.want {
				t.Errorf("%v for %v: waited %v, want %v", c.err, c.lasts, got, c.want)
			}
		})
	}
}
