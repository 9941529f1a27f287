package replica

import "slices"

// The limits of deliver. A fetch counts once for each partition of the append that it waits for.
const (
	deliverFetches = 4
	deliverBytes   = 128 << 10 // for all fetches together
)

// deliver lets the producer's goroutine send an append to the consumers that wait for it. That is faster than waking
// the goroutines of their connections. The producer gets its response first.
//
// The producer's next request waits in the meantime. So deliver serves only a few consumers, and only with records that
// were just written to the page cache. In all other cases afterAppend wakes the fetches.
func (m *Manager) deliver(req *AppendRequest, notes []appended) {
	if req.Flush == nil {
		return
	}
	var few [deliverFetches + 1]*watch
	waiting, bytes := few[:0], 0
	for i := range notes {
		if !notes[i].hwMoved {
			return // followers must not wait for the consumers of other partitions
		}
		before := len(waiting)
		waiting = m.fetches.watches(waiting, notes[i].p.tp, len(few))
		bytes += (len(waiting) - before) * len(req.Partitions[i].Records)
		if len(waiting) > deliverFetches || bytes > deliverBytes {
			return
		}
	}
	if len(waiting) == 0 || slices.ContainsFunc(waiting, isIndirect) || !req.Flush() {
		return
	}
	for _, e := range waiting {
		if e.waiter.claim(e.index) {
			e.waiter.op.(*fetchOp).completeDirectly(notes)
		}
	}
}

func isIndirect(e *watch) bool {
	req := &e.waiter.op.(*fetchOp).req
	return !req.Direct || req.Session != nil
}

// completeDirectly is like complete for a request without a Session, on the goroutine of the appends.
func (op *fetchOp) completeDirectly(notes []appended) {
	results := op.m.read(&op.req, false).results
	direct := true
	for i := 0; direct && i < len(results); i++ {
		direct = results[i].Records == nil || beginsAtAppend(&op.req.Partitions[i], notes)
	}
	for i := range results {
		results[i].Direct = direct
	}
	op.answer(results)
}

func beginsAtAppend(part *FetchPartition, notes []appended) bool {
	return slices.ContainsFunc(notes, func(n appended) bool { return n.p.tp == part.TP && n.base == part.FetchOffset })
}
