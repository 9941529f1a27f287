package wire

import (
	"context"
	"runtime"

	"klamm/internal/base/wait"
)

// newLongWork limits the requests of a client that keep memory between their turns. The check of a large batch keeps
// about 12 MiB, and its request may have 4 KB. Without a limit, all connections of a client would begin one. More than
// one for each processor could not run at the same time anyway.
func newLongWork() *wait.Places { return wait.NewPlaces(runtime.GOMAXPROCS(0)) }

// TakeLongTurn is TakeTurn for work that keeps megabytes until the handler returns. The first call also waits until few
// requests of the client do such work.
func (r *Request) TakeLongTurn() {
	c := r.Conn
	if c.in.endLongWork == nil {
		c.endTurn() // the requests that have the places need turns
		c.in.endLongWork = c.srv.longWork.Take(context.Background(), c.Client())
	}
	c.takeTurn()
}

// endWork ends the turn and the long work of a request, when its handler has returned.
func (c *Conn) endWork() {
	c.endTurn()
	if c.in.endLongWork != nil {
		c.in.endLongWork()
		c.in.endLongWork = nil
	}
}
