package commitlog

import (
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// indexLocked updates Manager.topics and the counts by id. Call it after each change of a partition's entry in
// Manager.logs.
func (m *Manager) indexLocked(tp cluster.TopicPartition) {
	m.sorted.Store(nil)
	logs := m.topics[tp.Topic]
	at, listed := slices.BinarySearchFunc(logs, tp, func(l *Log, tp cluster.TopicPartition) int { return l.tp.Compare(tp) })
	l := m.logs[tp]
	if listed {
		m.countLocked(logs[at], -1)
	}
	if l != nil {
		m.countLocked(l, 1)
	}
	switch {
	case l != nil && listed:
		logs[at] = l
	case l != nil:
		m.topics[tp.Topic] = slices.Insert(logs, at, l)
	case listed && len(logs) == 1:
		delete(m.topics, tp.Topic)
	case listed && at == 0: // a topic is deleted in this order, which must not move all other logs each time
		logs[0], m.topics[tp.Topic] = nil, logs[1:]
	case listed:
		m.topics[tp.Topic] = slices.Delete(logs, at, at+1)
	}
}

// countLocked adds a log to the counts by id, or removes it if by is -1.
func (m *Manager) countLocked(l *Log, by int) {
	switch id := l.TopicID(); {
	case !id.IsZero():
		if m.ids[id] += by; m.ids[id] == 0 {
			delete(m.ids, id)
		}
	case by > 0:
		m.withoutID[l] = struct{}{}
	default:
		delete(m.withoutID, l)
	}
}

// setTopicID changes the id of a log that the manager may have.
func (m *Manager) setTopicID(l *Log, id cluster.TopicID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.logs[l.tp] == l {
		m.countLocked(l, -1)
		defer m.countLocked(l, 1)
	}
	l.topicID.Store(&id)
}

// sortedLogs returns all logs by topic and partition. The caller must not modify the list.
func (m *Manager) sortedLogs() []*Log {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.sortedLogsLocked()
}

func (m *Manager) sortedLogsLocked() []*Log {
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
