package wait

import (
	"context"
	"sync"
)

// Places limits the activities of each client at the same time. It is safe for concurrent use.
type Places struct {
	each int

	mu      sync.Mutex
	clients map[string]*clientPlaces
}

type clientPlaces struct {
	taken chan struct{}
	users int // activities that have a place or wait for one; guarded by Places.mu
}

// NewPlaces returns n places for each client.
func NewPlaces(n int) *Places { return &Places{each: n, clients: map[string]*clientPlaces{}} }

// Take waits for a place of a client, and returns the function that frees it. It returns nil if ctx ends first.
func (p *Places) Take(ctx context.Context, client string) (give func()) {
	p.mu.Lock()
	own := p.clients[client]
	if own == nil {
		own = &clientPlaces{taken: make(chan struct{}, p.each)}
		p.clients[client] = own
	}
	own.users++
	p.mu.Unlock()
	leave := func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if own.users--; own.users == 0 {
			delete(p.clients, client)
		}
	}
	select {
	case own.taken <- struct{}{}:
		return func() {
			<-own.taken
			leave()
		}
	case <-ctx.Done():
		leave()
		return nil
	}
}
