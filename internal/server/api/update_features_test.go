package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/coord"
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

func TestUpdateFeaturesAnswersWhenThisBrokerHasSeenTheChange(t *testing.T) {
	for version := range int16(2) {
		inBubble(t, nil, func(b *testBroker) {
			ask := func() (f, g cluster.ErrorCode, waited time.Duration) {
				req := kmsg.NewPtrUpdateFeaturesRequest()
				req.TimeoutMillis = 1000
				began := time.Now()
				resp := b.do(version, req).(*kmsg.UpdateFeaturesResponse)
				return cluster.ErrorCode(resp.Results[0].ErrorCode), cluster.ErrorCode(resp.Results[1].ErrorCode), time.Since(began)
			}
			setFeatures(t, b.ctl.store, nil)
			synctest.Wait()
			b.ctl.featuresVersion = 0
			if f, g, waited := ask(); f != cluster.None || g != cluster.InvalidRequest || waited >= time.Second {
				t.Errorf("v%d seen: %s, %s after %v", version, f, g, waited)
			}
			b.ctl.featuresVersion = 1
			if f, g, waited := ask(); f != cluster.FeatureUpdateFailed || g != cluster.InvalidRequest || waited != time.Second {
				t.Errorf("v%d not seen: %s, %s after %v", version, f, g, waited)
			}
			b.ctl.featuresVersion = -1
			if f, g, waited := ask(); f != cluster.None || g != cluster.InvalidRequest || waited >= time.Second {
				t.Errorf("v%d nothing written: %s, %s after %v", version, f, g, waited)
			}
		})
	}
}
