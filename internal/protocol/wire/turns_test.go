package wire

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/budget"
	"klamm/internal/base/wait"
	"klamm/internal/protocol/wire/wiretest"
)

// withOneTurn gives the server the turns of a machine with two processors.
func (h *harness) withOneTurn() *harness {
	synctest.Wait()
	h.srv.turns = wait.NewTurns(1)
	return h
}

// turnIsFree reports whether another client gets a turn at once.
func (h *harness) turnIsFree() bool {
	synctest.Wait()
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Nanosecond)
	defer cancel()
	if !h.srv.turns.Take(ctx, "other") {
		return false
	}
	h.srv.turns.Give()
	return true
}

func TestARequestThatWaitsForMemoryHasNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := budget.New(30 << 20)
		h := start(t, answerNow, func(cfg *ServerConfig, _ *wiretest.Net) { cfg.Memory = memory }).withOneTurn()
		defer h.end()
		other := memory.Connection("other")
		other.Add(20 << 20)
		_ = other.WaitBeside(t.Context(), 8<<20, 20<<20, 0) // overdraws the budget
		other.Add(10 << 20)
		defer other.Give(38 << 20)
		h.dial().send(describeGroupsFrame(3000))
		if !h.turnIsFree() || memory.Waiting() != 1 {
			t.Errorf("%d requests wait for memory, and other clients for their turn", memory.Waiting())
		}
	})
}

// Handlers finish their work also if the client has gone.
func TestWorkForAClosedConnectionTakesTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worked := make(chan struct{}, 1)
		h := start(t, func(_ context.Context, r *Request) {
			r.Conn.close()
			r.Work().Turn()
			worked <- struct{}{}
			respondEmpty(r)
		}).withOneTurn()
		defer h.end()
		h.srv.turns.Take(t.Context(), "other")
		h.dial().send(metadataFrame(1))
		if synctest.Wait(); len(worked) > 0 {
			t.Error("the handler worked during the turn of another client")
		}
		h.srv.turns.Give()
		<-worked
	})
}

func TestOtherClientsGetTurnsBetweenThePartsOfAConversion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		firstPart, secondPart := make(chan struct{}), make(chan struct{})
		h := start(t, func(_ context.Context, r *Request) {
			r.Respond(&FetchResponse{Prepare: func(_ *FetchResponse, p *Preparation) {
				<-firstPart
				p.Pause()
				<-secondPart
			}}, 0)
		}).withOneTurn()
		defer h.end()
		p := h.dial()
		p.send(AppendRequest(nil, &kmsg.FetchRequest{Version: 4}, 1, &testClientID))
		synctest.Wait()
		time.AfterFunc(time.Second, func() { close(firstPart) })
		h.srv.turns.Take(t.Context(), "other")
		h.srv.turns.Give()
		close(secondPart)
		p.correlations(1)
	})
}

// Each check of a large batch keeps megabytes while it waits for its next turn.
func TestFewRequestsOfAClientKeepMemoryBetweenTheirTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun, most atomic.Int64
		h := start(t, func(_ context.Context, r *Request) {
			r.Work().LongTurn()
			most.Store(max(most.Load(), begun.Add(1))) // there is one turn
			for range 3 {
				time.Sleep(time.Millisecond) // advances synctest's clock
				r.Work().LongTurn()
			}
			begun.Add(-1)
			respondEmpty(r)
		}).withOneTurn()
		defer h.end()
		var peers []*peer
		for i := range 3 * runtime.GOMAXPROCS(0) {
			peers = append(peers, h.dial())
			peers[i].send(metadataFrame(1))
		}
		for _, p := range peers {
			p.correlations(1)
		}
		if n := most.Load(); n > int64(runtime.GOMAXPROCS(0)) {
			t.Errorf("%d requests were in progress at the same time", n)
		}
	})
}
