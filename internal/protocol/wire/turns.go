package wire

import (
	"context"
	"runtime"

	"klamm/internal/base/wait"
)

// Expensive requests and conversions for old consumers take turns. One processor stays free, so that ordinary requests
// of other clients get a prompt response. If all were busy, Go would give a processor to a new request only every ten
// milliseconds. Clients take turns, regardless of their number of connections and requests.
func newTurns() *wait.Turns { return wait.NewTurns(max(1, runtime.GOMAXPROCS(0)-1)) }

// expensiveMemory is the memory above which a request counts as expensive. Decoding and answering it takes some
// milliseconds.
const expensiveMemory = 1 << 20

// takeTurn waits until the client may do expensive work. If it already has a turn, waiting clients go first. Only the
// reader's goroutine may call it. dispatch ends the turn.
func (c *Conn) takeTurn() {
	if c.in.hasTurn {
		if !c.srv.turns.Wanted() {
			return
		}
		c.endTurn()
	}
	// Handlers finish their work if the connection is closed. So a client must not skip the wait by closing it.
	c.in.hasTurn = c.srv.turns.Take(context.Background(), c.Client())
}

func (c *Conn) endTurn() {
	if c.in.hasTurn {
		c.in.hasTurn = false
		c.srv.turns.Give()
	}
}

// newLongWork limits the requests of a client that keep memory between their turns. The check of a large batch keeps
// about 12 MiB, and its request may have 4 KB. Without a limit, all connections of a client would begin one. More than
// one for each processor could not run at the same time anyway.
func newLongWork() *wait.Places { return wait.NewPlaces(runtime.GOMAXPROCS(0)) }

// endWork ends the turn and the long work of a request, when its handler has returned.
func (c *Conn) endWork() {
	c.endTurn()
	if c.in.endLongWork != nil {
		c.in.endLongWork()
		c.in.endLongWork = nil
	}
}
