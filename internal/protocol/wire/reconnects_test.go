package wire

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/wire/wiretest"
)

// firstAnswer returns a new connection and the time until its first response.
func (h *harness) firstAnswer(from string) (*peer, time.Duration) {
	began, p := time.Now(), h.dialFrom(from, testAddr)
	p.send(AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1, &testClientID))
	p.correlations(1)
	return p, time.Since(began)
}

func TestOnlyAnAddressWithManyFailedConnectionsWaits(t *testing.T) {
	leave := func(p *peer) { _ = p.nc.Close() }
	for name, c := range map[string]struct {
		sasl *SASL
		end  func(*peer)
		want time.Duration
	}{
		"no login":         {&SASL{Mechanisms: []string{"PLAIN"}}, leave, reconnectInterval},
		"invalid requests": {nil, func(p *peer) { p.send([]byte("GET ")); p.expectClosed() }, reconnectInterval},
		"short visits":     {nil, leave, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := start(t, answerNow, func(cfg *ServerConfig, _ *wiretest.Net) { cfg.Listeners[0].SASL = c.sasl })
				defer h.end()
				visit := func(from string, want time.Duration) {
					t.Helper()
					p, took := h.firstAnswer(from)
					if took != want {
						t.Fatalf("%s waited for %v, want %v", from, took, want)
					}
					c.end(p)
					synctest.Wait()
				}
				for range failureBurst + 1 {
					visit("10.0.0.66", 0)
				}
				for range 3 * failureBurst {
					visit("10.0.0.66", c.want)
				}
				visit("10.0.0.2", 0)
				time.Sleep(failureBurst * failureInterval) // advances synctest's clock
				visit("10.0.0.66", 0)
			})
		})
	}
}

func TestDelaysAndRememberedAddressesAreBounded(t *testing.T) {
	var r reconnects
	now, from := time.Now(), origin{"10.0.0.66", "CLIENTS"}
	for range failureBurst + 1 {
		r.fail(from, now)
	}
	for i := range time.Duration(1000) {
		if got, want := r.delay(from, now), min((i+1)*reconnectInterval, reconnectDelayMax); got != want {
			t.Fatalf("connection %d waits for %v, want %v", i, got, want)
		}
	}
	if d := r.delay(origin{from.host, "BROKERS"}, now); d != 0 {
		t.Errorf("a connection to another listener waits for %v", d)
	}
	for i := range 3 * failingMax {
		r.fail(origin{host: fmt.Sprint(i)}, now)
	}
	if n := len(r.failing); n > failingMax {
		t.Errorf("%d addresses are remembered", n)
	}
}
