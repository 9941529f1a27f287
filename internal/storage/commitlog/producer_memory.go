package commitlog

import (
	"maps"
	"slices"
	"time"
)

// ProducerBytes is the approximate memory of a producer in one log.
const ProducerBytes = 312

// guardBytes is the same for the guard of a transaction, without its transactional id.
const guardBytes = 120

// ProducerMemory returns the approximate memory of the producers in all logs.
func (m *Manager) ProducerMemory() (bytes int64) {
	for _, l := range m.liveLogs() {
		l.mu.Lock()
		bytes += l.producers.memory()
		l.mu.Unlock()
	}
	return bytes
}

func (p *producerState) memory() int64 {
	n := len(p.entries) * ProducerBytes
	for _, g := range p.guards {
		n += guardBytes + len(g.transactionalID)
	}
	for _, t := range p.ongoing {
		if e := p.entries[t.producerID]; e != nil {
			n += len(e.txnID)
		}
	}
	return int64(n)
}

// DropIdleProducers frees about the given memory. It removes the producers that have not written for the longest time,
// but none that has written within idle or has an open transaction. It returns their number. Such a producer can
// continue with any sequence number, as after its expiry.
func (m *Manager) DropIdleProducers(bytes int64, idle time.Duration) (dropped int) {
	logs, latest := m.Logs(), m.Millis()-idle.Milliseconds()
	var times []int64
	for _, l := range logs {
		l.mu.Lock()
		for _, e := range l.producers.entries {
			if e.isIdleSince(latest) {
				times = append(times, e.idleSince())
			}
		}
		l.mu.Unlock()
	}
	if n := int(bytes / ProducerBytes); n < len(times) {
		slices.Sort(times)
		latest = times[n]
	}
	for _, l := range logs {
		l.mu.Lock()
		dropped += l.producers.dropIdle(latest)
		l.mu.Unlock()
	}
	return dropped
}

// idleSince returns the time of the producer's last batch. Its own timestamp only counts if no other is known.
func (e *producerEntry) idleSince() int64 {
	if e.seenMs != 0 {
		return e.seenMs
	}
	return e.lastTimestamp
}

func (e *producerEntry) isIdleSince(ms int64) bool { return e.txnFirst < 0 && e.idleSince() <= ms }

func (p *producerState) dropIdle(sinceMs int64) (dropped int) {
	before := len(p.entries)
	p.entries = without(p.entries, func(e *producerEntry) bool { return e.isIdleSince(sinceMs) })
	p.guards = without(p.guards, func(g *txnGuard) bool { return g.seenMs <= sinceMs })
	return before - len(p.entries)
}

// without removes the selected values. It returns a new map if most are gone, because a map keeps its memory.
func without[V any](m map[int64]V, selected func(V) bool) map[int64]V {
	before := len(m)
	maps.DeleteFunc(m, func(_ int64, v V) bool { return selected(v) })
	if 2*len(m) < before {
		return maps.Collect(maps.All(m))
	}
	return m
}
