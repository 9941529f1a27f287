package metadata

import (
	"context"
	"errors"
	"sync"

	"klamm/internal/protocol/cluster"
)

// A lost host closes no connection. Its broker may be back and lead again long before a request to its former process
// times out. So each connection to a broker ends with that broker's registration, of which there are two signs:
//
//   - The metadata store has no registration of the broker, or another one. Only the store shows a restart between
//     two controllers, because UpdateMetadata has no broker epochs.
//   - The broker leaves the metadata. That also ends the connections that were made since the first sign.

// ErrUnregistered is the cause of a context from Registration.
var ErrUnregistered = errors.New("the broker's registration has ended")

// registrations has a context for each broker that somebody has connected to.
type registrations struct {
	mu     sync.Mutex // a leaf lock
	live   map[cluster.BrokerID]registration
	epochs map[cluster.BrokerID]cluster.BrokerEpoch // of the last NoteEpochs
}

type registration struct {
	ctx context.Context
	end context.CancelCauseFunc
}

// Registration returns a context that ends with the registration of the broker at an address. It has ended already if
// the metadata has no such broker.
func (c *Cache) Registration(listener, addr string) context.Context {
	r := &c.registrations
	r.mu.Lock() // before the image is loaded, so that an update either shows there, or finds the entry
	defer r.mu.Unlock()
	for _, b := range c.Image().Brokers() {
		if e, ok := b.Endpoint(listener); !ok || e.Addr() != addr {
			continue
		}
		if _, ok := r.live[b.ID]; !ok {
			ctx, end := context.WithCancelCause(context.Background())
			r.live[b.ID] = registration{ctx, end}
		}
		return r.live[b.ID].ctx
	}
	ctx, end := context.WithCancelCause(context.Background())
	end(ErrUnregistered)
	return ctx
}

// NoteEpochs takes the brokers that the metadata store has now, and ends the registrations that it had before and
// lacks. It keeps the map.
func (c *Cache) NoteEpochs(epochs map[cluster.BrokerID]cluster.BrokerEpoch) {
	r := &c.registrations
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, before := range r.epochs {
		if now, ok := epochs[id]; !ok || now != before {
			r.endLocked(id)
		}
	}
	r.epochs = epochs
}

// endAbsent ends the registrations of the brokers that an image lacks.
func (r *registrations) endAbsent(image *Image) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.live {
		if !image.HasBroker(id) {
			r.endLocked(id)
		}
	}
}

func (r *registrations) endLocked(id cluster.BrokerID) {
	if live, ok := r.live[id]; ok {
		live.end(ErrUnregistered)
		delete(r.live, id)
	}
}
