package coordinator

import (
	"slices"
	"time"

	"klamm/internal/group"
)

// The tombstones of a deleted topic's offsets wait until the offsets are saved for a restoration. If the broker dies
// before that, its successor still finds the offsets in the log and saves them.

// saveTimeout limits the wait. While the tombstones are missing, a successor may take the offsets for those of a new
// topic with the same name.
const saveTimeout = time.Second

// heldTombstones are the appends that wait for one call of Options.KeepOffsets.
type heldTombstones struct {
	appends []group.Append
	keys    map[string]bool
	timeout *time.Timer
}

// keepOffsets passes dropped offsets on. It returns the place for their tombstones, or nil if these need not wait.
func (s *groups) keepOffsets(offsets []group.DroppedOffset) *heldTombstones {
	if s.c.o.KeepOffsets == nil {
		return nil
	}
	h := &heldTombstones{keys: map[string]bool{}}
	release := func() { s.Post(func() { s.release(h) }) }
	h.timeout = time.AfterFunc(saveTimeout, release)
	s.held = append(s.held, h)
	s.c.o.KeepOffsets(s.TP().Partition, offsets, release)
	if s.isNameTaken(offsets) {
		return nil
	}
	return h
}

// isNameTaken reports whether a new topic already has the name of a deleted one.
func (s *groups) isNameTaken(offsets []group.DroppedOffset) bool {
	im := s.c.o.Cache.Image()
	return slices.ContainsFunc(offsets, func(o group.DroppedOffset) bool {
		_, exists := im.Topic(o.Topic)
		return exists
	})
}

// hold adds an append if it has only tombstones, and reports whether it did.
func (h *heldTombstones) hold(a group.Append) bool {
	if h == nil || slices.ContainsFunc(a.Records, func(r group.Record) bool { return r.Value != nil }) {
		return false
	}
	h.appends = append(h.appends, a)
	for _, r := range a.Records {
		h.keys[string(r.Key)] = true
	}
	return true
}

// release writes held tombstones. Further calls do nothing.
func (s *groups) release(h *heldTombstones) {
	at := slices.Index(s.held, h)
	if at < 0 {
		return
	}
	s.held = slices.Delete(s.held, at, at+1)
	h.timeout.Stop()
	for _, a := range h.appends {
		s.append(a)
	}
}

// releaseBefore writes the held tombstones that share a key with a later append. Behind it, they would remove its
// records.
func (s *groups) releaseBefore(later group.Append) {
	for _, h := range slices.Clone(s.held) {
		if slices.ContainsFunc(later.Records, func(r group.Record) bool { return h.keys[string(r.Key)] }) {
			s.release(h)
		}
	}
}
