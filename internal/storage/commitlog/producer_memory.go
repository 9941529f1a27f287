package commitlog

import (
	"slices"
	"time"

	"klamm/internal/storage/producer"
)

// ProducerMemory returns the approximate memory of the producers in all logs.
func (m *Manager) ProducerMemory() (bytes int64) {
	for _, l := range m.liveLogs() {
		l.mu.Lock()
		bytes += l.producers.Memory()
		l.mu.Unlock()
	}
	return bytes
}

// DropIdleProducers frees about the given memory. It removes the producers that have not written for the longest time,
// but none that has written within idle or has an open transaction. It returns their number. Such a producer can
// continue with any sequence number, as after its expiry.
func (m *Manager) DropIdleProducers(bytes int64, idle time.Duration) (dropped int) {
	logs, latest := m.Logs(), m.Millis()-idle.Milliseconds()
	var times []int64
	for _, l := range logs {
		l.mu.Lock()
		times = l.producers.AppendIdleTimes(times, latest)
		l.mu.Unlock()
	}
	if n := int(bytes / producer.EntryBytes); n < len(times) {
		slices.Sort(times)
		latest = times[n]
	}
	for _, l := range logs {
		l.mu.Lock()
		dropped += l.producers.DropIdle(latest)
		l.mu.Unlock()
	}
	return dropped
}
