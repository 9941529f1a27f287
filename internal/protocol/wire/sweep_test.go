package wire

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/base/clock"
	"klamm/internal/protocol/wire/wiretest"
)

func TestAClientThatDoesNotLogInIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow, func(cfg *ServerConfig, n *wiretest.Net) {
			cfg.Listeners[0].SASL = &SASL{Mechanisms: []string{"PLAIN"}}
			open, _ := n.Listen("10.0.0.1:9093")
			cfg.Listeners = append(cfg.Listeners, Listener{Name: "OPEN", Net: open})
		})
		silent, trickling := h.dial(), h.dial()
		allowed := h.dialFrom("127.0.0.1", "10.0.0.1:9093")
		go func() {
			for _, err := trickling.nc.Write([]byte{0}); err == nil; _, err = trickling.nc.Write([]byte{1}) {
				time.Sleep(10 * time.Second)
			}
		}()
		time.Sleep(25 * time.Second)
		if !silent.silent() {
			t.Error("closed before the time is over")
		}
		silent.expectClosed()
		trickling.expectClosed()
		time.Sleep(time.Minute) // until the client that trickles has seen it
		allowed.send(metadataFrame(1))
		allowed.correlations(1)
		if log := strings.Join(h.log.lines(), "\n"); !strings.Contains(log, "klamm.login.timeout.ms") {
			t.Errorf("log is %q", log)
		}
		h.end()
	})
}

func TestARequestThatComesByteByByteEndsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow)
		p := h.dial()
		began := time.Now()
		go func() {
			for _, b := range produceFrame(1, 1, make([]byte, 10_000)) {
				if _, err := p.nc.Write([]byte{b}); err != nil {
					return
				}
				time.Sleep(time.Second)
			}
		}()
		p.expectClosed()
		if took := time.Since(began); took > frameGrace+10*time.Second {
			t.Errorf("closed after %v", took)
		}
		time.Sleep(2 * time.Second) // until the client has seen it
		h.end()
	})
}

func TestAClientThatReadsNoAnswersLosesItsMemoryToWaitingClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := budget.New(30 << 20)
		h := start(t, answerNow, func(cfg *ServerConfig, _ *wiretest.Net) { cfg.Memory = memory })
		p := h.dial()
		p.send(metadataFrame(1))
		p.correlations(1)
		c := h.srv.Connections()[0]
		c.memory().Add(1 << 20)
		c.writing.Store(clock.Nanos())
		time.Sleep(time.Minute)
		if c.ctx.Err() != nil {
			t.Error("closed though nobody waits for memory")
		}
		other := memory.Client("other")
		other.Add(30 << 20)
		waited := make(chan error)
		go func() { waited <- memory.Client("third").Wait(t.Context(), 1<<20, 2*holdGrace) }()
		p.expectClosed()
		if err := <-waited; err == nil {
			t.Error("there was memory, so nobody had to wait")
		}
		other.Give(30 << 20)
		c.memory().Give(1 << 20)
		h.end()
	})
}

func TestAFullBrokerTakesAPlaceFromTheAddressThatHasTheMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow, func(cfg *ServerConfig, _ *wiretest.Net) { cfg.Limits.MaxConnections = 4 })
		var crowd []*peer
		for range 4 {
			crowd = append(crowd, h.dialFrom("192.0.2.1", testAddr))
			synctest.Wait()
			time.Sleep(time.Second)
		}
		crowd[0].send(metadataFrame(1))
		crowd[0].correlations(1)
		for i := range int32(2) {
			other := h.dialFrom("192.0.2.2", testAddr)
			other.send(metadataFrame(i))
			other.correlations(1)
		}
		crowd[1].expectClosed()
		crowd[2].expectClosed()
		third := h.dialFrom("192.0.2.2", testAddr)
		third.send(metadataFrame(3))
		if !third.silent() {
			t.Error("an address took a place from one that has no more")
		}
		h.end()
	})
}

// The listener must keep accepting while a connection waits, or it never sees the connections of other addresses.
func TestConnectionsThatWaitDoNotKeepOtherAddressesOut(t *testing.T) {
	for _, isBusy := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := start(t, func(ctx context.Context, r *Request) {
				if r.Conn.RemoteHost() == "192.0.2.1" { // a long poll
					context.AfterFunc(ctx, func() { respondEmpty(r) })
				} else {
					respondEmpty(r)
				}
			}, func(cfg *ServerConfig, _ *wiretest.Net) { cfg.Limits.MaxConnections = 4 })
			defer h.end()
			for i := range 7 {
				if p := h.dialFrom("192.0.2.1", testAddr); isBusy && i < 4 {
					p.send(metadataFrame(1))
				}
				synctest.Wait()
			}
			if _, took := h.firstAnswer("192.0.2.2"); took > 0 {
				t.Errorf("another address waited for %v", took)
			}
			synctest.Wait()
			if open := len(h.srv.Connections()); open != 4 {
				t.Errorf("%d connections are open", open)
			}
		})
	}
}

// One machine can use every address of its IPv6 network.
func TestTheAddressesOfAnIPv6NetworkAreOneClient(t *testing.T) {
	inNetwork := func(i int) string { return fmt.Sprintf("2001:db8::%x", i+1) }
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow, func(cfg *ServerConfig, _ *wiretest.Net) { cfg.Limits.MaxConnections = 4 })
		defer h.end()
		for i := range 4 {
			h.firstAnswer(inNetwork(i))
		}
		clients := map[string]bool{}
		for _, c := range h.srv.Connections() {
			clients[c.Client()] = true
		}
		if len(clients) != 1 {
			t.Errorf("memory and turns are shared between %v", clients)
		}
		if _, took := h.firstAnswer("2001:db8:0:1::1"); took > 0 {
			t.Errorf("another network waited for a place for %v", took)
		}
	})
}

// Many machines can share an IPv6 network, too.
func TestAnAddressCannotTakeAllPlacesOfItsNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, answerNow, func(cfg *ServerConfig, _ *wiretest.Net) { cfg.Limits.MaxConnections = 4 })
		defer h.end()
		neighbour, _ := h.firstAnswer("2001:db8::2")
		time.Sleep(time.Second) // advances synctest's clock
		for range 3 {
			h.firstAnswer("2001:db8::1")
		}
		for _, from := range []string{"2001:db8::3", "192.0.2.1"} {
			if _, took := h.firstAnswer(from); took > 0 || !neighbour.silent() {
				t.Errorf("%s waited for %v, or took the only place of another address", from, took)
			}
		}
	})
}

// firstAnswer returns a new connection and the time until its first response.
func (h *harness) firstAnswer(from string) (*peer, time.Duration) {
	began, p := time.Now(), h.dialFrom(from, testAddr)
	p.send(AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1, &testClientID))
	p.correlations(1)
	return p, time.Since(began)
}
