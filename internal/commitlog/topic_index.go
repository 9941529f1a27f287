package commitlog

import (
	"slices"

	"klamm/internal/cluster"
)

// indexLocked updates Manager.topics. Call it after each change of a partition's entry in Manager.logs.
func (m *Manager) indexLocked(tp cluster.TopicPartition) {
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
