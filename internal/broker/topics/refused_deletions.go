package topics

import (
	"sync"

	"klamm/internal/broker/metadata"
)

// RefusedDeletions collects the deletion markers that the controller refuses during a request. That happens if
// delete.topic.enable was switched off after the request was accepted, and the controller learned of the change before
// it read the marker. It is safe for concurrent use.
type RefusedDeletions struct {
	Stop func() // ends the collection; must be called once

	cache   *metadata.Cache
	mu      sync.Mutex
	markers map[refusedMarker]struct{}
}

// refusedMarker identifies one marker, because a later marker of the same topic may be accepted.
type refusedMarker struct {
	topic string
	czxid int64
}

// ListenForRefusals starts to collect refused deletions. Call it before Delete, because the controller may refuse a
// marker before the answer to its write arrives.
func (m *Manager) ListenForRefusals() *RefusedDeletions {
	r := &RefusedDeletions{cache: m.Cache, markers: map[refusedMarker]struct{}{}}
	r.Stop = m.Controller.OnDeletionRefused(r.refused)
	return r
}

func (r *RefusedDeletions) refused(topic string, czxid int64) {
	r.mu.Lock()
	r.markers[refusedMarker{topic, czxid}] = struct{}{}
	r.mu.Unlock()
	r.cache.LookAgain(topic)
}

// has reports whether the deletion was refused.
func (r *RefusedDeletions) has(d *Deletion) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.markers[refusedMarker{d.Name, d.marker}]
	return ok
}
