package api

// Kafka reads the next request of a connection only after it has answered the one before, so a read sees the result of
// an earlier write. Here a request waits only for earlier requests that change something. Requests of one kind that
// keep their order anyway do not wait for each other, so clients can send records and commits without a pause.

// effect is the kind of change that a request makes.
type effect uint8

const (
	// hasEffect makes all later requests wait for the answer.
	hasEffect effect = iota
	// hasNone is also the effect of requests that wait for other clients. No request waits for their answers.
	hasNone
	// appendsRecords appends records in the order of the requests.
	appendsRecords
	// commitsOffsets commits offsets in the order of the requests.
	commitsOffsets
	// administers runs on Handlers.adminLanes, which keep the order.
	administers
)

// mustPrecede reports whether a request must be answered before a later one of its connection is handled.
func (h *Handlers) mustPrecede(earlier, later int16) bool {
	e := h.served[earlier].effect
	return e != hasNone && (e == hasEffect || e != h.served[later].effect)
}
