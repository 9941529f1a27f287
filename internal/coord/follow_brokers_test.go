package coord_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
)

func TestFollowBrokersReportsAnOutageAndEndsWithTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New().Client()
		store.SetHook(func(memstore.Call) memstore.Fault { return memstore.Fault{Err: coord.ErrUnavailable} })
		var uses, reports atomic.Int32
		ended := make(chan error, 1)
		go func() {
			use := func(coord.Registrations) (time.Duration, error) { uses.Add(1); return 0, nil }
			ended <- coord.FollowBrokers(t.Context(), store, use, func(error) { reports.Add(1) })
		}()
		after := func(d time.Duration, wantUses, wantReports int32) {
			t.Helper()
			time.Sleep(d) // of the bubble's clock
			synctest.Wait()
			if uses.Load() != wantUses || reports.Load() != wantReports {
				t.Errorf("%d uses and %d reports, want %d and %d", uses.Load(), reports.Load(), wantUses, wantReports)
			}
		}
		after(0, 0, 1)
		after(25*time.Second, 0, 3)
		store.SetHook(nil)
		after(time.Second, 1, 3)
		after(time.Hour, 1, 3)
		_ = store.Close()
		if err := <-ended; !errors.Is(err, coord.ErrClosed) {
			t.Errorf("ended with %v", err)
		}
	})
}
