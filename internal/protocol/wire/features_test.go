package wire

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire/wiretest"
)

func TestWithheldVersionsAreServedAndOfferedWithTheirFeature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		offers := false
		h := start(t, answerNow, func(cfg *ServerConfig, _ *wiretest.Net) {
			smallTable(cfg)
			cfg.API.Withhold(3, 11)
			cfg.Features = func() Features { return Features{OffersWithheld: offers} }
		})
		for _, offers = range []bool{false, true} {
			p := h.dial()
			resp := askVersions(t, p, apiVersionsFrame(4, "apache-kafka-java", "4.1.0"), 4)
			i := slices.IndexFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == 3 })
			if got, want := resp.ApiKeys[i].MaxVersion, map[bool]int16{false: 11, true: 12}[offers]; got != want {
				t.Errorf("offered %v: version %d, want %d", offers, got, want)
			}
			p.send(metadataFrame(1)) // version 12
			p.correlations(1)
		}
		h.end()
	})
}

func TestProducersAreDisconnectedAfterTheirAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var held *Request
		h := start(t, func(_ context.Context, r *Request) {
			if r.CorrelationID == 2 {
				held = r
				return
			}
			respondEmpty(r)
		}, func(cfg *ServerConfig, _ *wiretest.Net) {
			smallTable(cfg)
			cfg.API.Serve(keyInitProducerID, 0, 5, AllListeners)
		})
		producer, consumer := h.dial(), h.dial()
		init := kmsg.NewPtrInitProducerIDRequest()
		init.Version = 4
		producer.send(AppendRequest(nil, init, 1, &testClientID), metadataFrame(2))
		consumer.send(metadataFrame(1))
		producer.correlations(1)
		consumer.correlations(1)
		synctest.Wait() // until the second request is in flight
		h.srv.ReconnectProducers()
		synctest.Wait()
		respondEmpty(held)
		if got := producer.correlations(1); got[0] != 2 {
			t.Errorf("the request in flight was answered with %v", got)
		}
		producer.expectClosed()
		consumer.send(metadataFrame(3))
		consumer.correlations(1)
		h.end()
	})
}
