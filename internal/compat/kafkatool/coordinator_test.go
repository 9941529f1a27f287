package kafkatool

import (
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
			_, _ = askCoordinator(&call{Context: t.Context(), timeout: defaultTimeout}, func() (kadm.DescribedGroups, error) {
				if time.Since(began) < c.lasts {
					return kadm.DescribedGroups{"g": {Err: c.err}}, nil
				}
				return kadm.DescribedGroups{"g": {}}, nil
			}, kadm.DescribedGroups.Error)
			if got := time.Since(began); got != c.want {
				t.Errorf("%v for %v: waited %v, want %v", c.err, c.lasts, got, c.want)
			}
		})
	}
}
