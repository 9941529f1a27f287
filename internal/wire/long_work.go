package wire

import (
	"runtime"
	"sync"
)

// longWork limits the requests of a client that keep memory between their turns. The check of a large batch keeps about
// 12 MiB, and its request may have 4 KB. Without a limit, all connections of a client would begin one.
type longWork struct {
	mu      sync.Mutex
	clients map[string]*longPlaces
}

// longPlaces has one place for each processor, because more work could not run at the same time anyway.
type longPlaces struct {
	taken chan struct{}
	users int // requests that have a place or wait for one; guarded by longWork.mu
}

// begin waits for a place of a client. The caller must call end later.
func (w *longWork) begin(client string) (end func()) {
	w.mu.Lock()
	if w.clients == nil {
		w.clients = map[string]*longPlaces{}
	}
	p := w.clients[client]
	if p == nil {
		p = &longPlaces{taken: make(chan struct{}, runtime.GOMAXPROCS(0))}
		w.clients[client] = p
	}
	p.users++
	w.mu.Unlock()
	p.taken <- struct{}{}
	return func() {
		<-p.taken
		w.mu.Lock()
		defer w.mu.Unlock()
		if p.users--; p.users == 0 {
			delete(w.clients, client)
		}
	}
}

// TakeLongTurn is TakeTurn for work that keeps megabytes until the handler returns. The first call also waits until few
// requests of the client do such work.
func (r *Request) TakeLongTurn() {
	c := r.Conn
	if c.in.endLongWork == nil {
		c.endTurn() // the requests that have the places need turns
		c.in.endLongWork = c.srv.longWork.begin(c.Client())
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
