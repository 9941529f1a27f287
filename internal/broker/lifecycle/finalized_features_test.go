package lifecycle

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

func setFeatures(t *testing.T, s coord.Store, levels map[string]coord.VersionRange) {
	t.Helper()
	data := coord.EncodeFeatures(coord.Features{Enabled: true, Levels: levels})
	if _, err := s.Multi(t.Context(), coord.Set(coord.FeaturePath, data, coord.AnyVersion)); err == nil {
		return
	}
	if _, err := s.Multi(t.Context(), coord.Create(coord.FeaturePath, data)); err != nil {
		t.Fatal(err)
	}
}

func TestFinalizedFeaturesFollowTheirNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New().Client()
		f := NewFinalizedFeatures(store, map[string]cluster.VersionRange{"f": {Min: 1, Max: 2}}, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ended := make(chan error, 1)
		go func() { ended <- f.Run(ctx) }()
		synctest.Wait()
		if _, version := f.Now(); version != -1 {
			t.Errorf("without a node: version %d", version)
		}
		seen := make(chan bool, 2)
		f.Await(1, time.Now().Add(time.Minute), func(ok bool) { seen <- ok })
		setFeatures(t, store, nil)
		setFeatures(t, store, map[string]coord.VersionRange{"f": {Max: 2}})
		if !<-seen {
			t.Error("the wait ended without the change")
		}
		if levels, version := f.Now(); levels["f"] != 2 || version != 1 {
			t.Errorf("levels %v, version %d", levels, version)
		}
		// An unsupported feature ends the broker, because it must not serve in such a cluster.
		f.Await(9, time.Now().Add(time.Minute), func(ok bool) { seen <- ok })
		setFeatures(t, store, map[string]coord.VersionRange{"f": {Max: 3}})
		if err := <-ended; err == nil || <-seen {
			t.Errorf("went on with an incompatible feature: %v", err)
		}
		f.Await(9, time.Now().Add(time.Minute), func(ok bool) { seen <- ok })
		if <-seen {
			t.Error("a wait after the end succeeded")
		}
	})
}
