package commitlog

import (
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// indexLocked updates Manager.topics. Call it after each change of a partition's entry in Manager.logs.
func (m *Manager) indexLocked(tp cluster.TopicPartition) {
	m.sorted.Store(nil)
	logs := m.topics[tp.Topic]
	at, listed := slices.BinarySearchFunc(logs, tp, func(l *Log, tp cluster.TopicPartition) int { return l.tp.Compare(tp) })
	switch l := m.logs[tp]; {
	case l != nil && listed:
		logs[at] = l
	case l != nil:
		m.topics[tp.Topic] = slices.Insert(logs, at, l)
	case listed && len(logs) == 1:
		delete(m.topics, tp.Topic)
	case listed:
		m.topics[tp.Topic] = slices.Delete(logs, at, at+1)
	}
}

// sortedLogs returns all logs by topic and partition. The caller must not modify the list.
func (m *Manager) sortedLogs() []*Log {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if last := m.sorted.Load(); last != nil {
		return *last
	}
	out := make([]*Log, 0, len(m.logs))
	for _, topic := range slices.Sorted(maps.Keys(m.topics)) {
		out = append(out, m.topics[topic]...)
	}
	m.sorted.Store(&out)
	return out
}
