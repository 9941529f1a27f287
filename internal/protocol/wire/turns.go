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

// pauseTurn ends the turn during a wait. The returned function takes a new one.
func (c *Conn) pauseTurn() func() {
	if !c.in.hasTurn {
		return func() {}
	}
	c.endTurn()
	return c.takeTurn
}

// TakeTurn waits until the client may do expensive work. Handlers on the connection's reader call it before work that
// keeps a processor busy for more than some milliseconds, and repeatedly during that work. The caller must not hold
// locks that other requests need.
func (r *Request) TakeTurn() {
	r.Conn.takeTurn()
}

// PauseTurn ends the turn of a request, if it has one. Handlers on the connection's reader call it before they wait for
// another goroutine or broker, and the returned function afterwards.
func (r *Request) PauseTurn() (resume func()) { return r.Conn.pauseTurn() }

// surveysMax limits the number of surveys at the same time.
const surveysMax = 2

// Survey waits until the client may run a survey: a request that reads all groups, transactional ids or reassignments.
// The goroutines that own this state build the response, and serve no other client in the meantime. The survey ends
// with the response. Only handlers on the connection's reader may call Survey. It returns false if the client closes
// the connection first. The request is then closed.
func (r *Request) Survey() bool {
	defer r.Conn.pauseTurn()()
	if !r.Conn.srv.surveys.Take(r.Conn.ctx, r.Conn.Client()) {
		r.Close("connection ended while its request waited", nil)
		return false
	}
	r.surveys = true
	r.Working() // do not charge the wait to the client
	return true
}
