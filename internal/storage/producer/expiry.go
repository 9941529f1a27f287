package producer

import "maps"

// EntryBytes is the approximate memory of a producer in one Table.
const EntryBytes = 312

// guardBytes is the same for the guard of a transaction, without its transactional id.
const guardBytes = 120

// Memory returns the approximate memory of the table in bytes.
func (t *Table) Memory() int64 {
	n := len(t.entries) * EntryBytes
	for _, g := range t.guards {
		n += guardBytes + len(g.transactionalID)
	}
	for _, x := range t.ongoing {
		if e := t.entries[x.producerID]; e != nil {
			n += len(e.txnID)
		}
	}
	return int64(n)
}

// Expire removes the producers that were inactive for expiryMs and have no open transaction, and guards of that age.
func (t *Table) Expire(nowMs, expiryMs int64) {
	t.entries = without(t.entries, func(e *entry) bool { return e.expired(nowMs, expiryMs) })
	t.guards = without(t.guards, func(g *guardState) bool { return nowMs-g.seenMs >= expiryMs })
}

func (e *entry) expired(nowMs, expiryMs int64) bool {
	return e.txnFirst < 0 && nowMs-e.lastActive(expiryMs) >= expiryMs
}

// lastActive returns the time of the producer's last activity. Kafka only uses the timestamps of the records. So it
// removes the state of an active producer whose records have old timestamps (a copy of a topic, last week's events),
// although that producer may still repeat its last batch.
//
// A timestamp that is further ahead than the expiry does not count. Otherwise a client could create state for ever.
func (e *entry) lastActive(expiryMs int64) int64 {
	if e.seenMs != 0 && e.isAhead(e.seenMs, expiryMs) {
		return e.seenMs
	}
	return max(e.lastTimestamp, e.seenMs)
}

// isAhead reports whether the producer's timestamp is further ahead of a time than the expiry.
func (e *entry) isAhead(ofMs, expiryMs int64) bool {
	return e.lastTimestamp > ofMs && e.lastTimestamp-ofMs > expiryMs
}

// AppendIdleTimes appends the time of the last batch of each producer that DropIdle would remove.
func (t *Table) AppendIdleTimes(times []int64, sinceMs int64) []int64 {
	for _, e := range t.entries {
		if e.isIdleSince(sinceMs) {
			times = append(times, e.idleSince())
		}
	}
	return times
}

// DropIdle removes the producers that have not written after a time and have no open transaction, and returns their
// number. It also removes the guards that were not requested after that time.
func (t *Table) DropIdle(sinceMs int64) (dropped int) {
	before := len(t.entries)
	t.entries = without(t.entries, func(e *entry) bool { return e.isIdleSince(sinceMs) })
	t.guards = without(t.guards, func(g *guardState) bool { return g.seenMs <= sinceMs })
	return before - len(t.entries)
}

// idleSince returns the time of the producer's last batch. Its own timestamp only counts if no other is known.
func (e *entry) idleSince() int64 {
	if e.seenMs != 0 {
		return e.seenMs
	}
	return e.lastTimestamp
}

func (e *entry) isIdleSince(ms int64) bool { return e.txnFirst < 0 && e.idleSince() <= ms }

// without removes the selected values. It returns a new map if most are gone, because a map keeps its memory.
func without[V any](m map[int64]V, selected func(V) bool) map[int64]V {
	before := len(m)
	maps.DeleteFunc(m, func(_ int64, v V) bool { return selected(v) })
	if 2*len(m) < before {
		return maps.Collect(maps.All(m))
	}
	return m
}
