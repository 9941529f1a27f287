package topics

import (
	"klamm/internal/config/topicrule"
	"klamm/internal/protocol/cluster"
)

// limit returns a limit of the rules for a creation. A restoration never gets here: it must bring a topic back as it
// was, and so must the restore from a backup.
func (m *Manager) limit(t *NewTopic, k topicrule.Key) topicrule.Limit {
	if t.FromBackup {
		return topicrule.Limit{}
	}
	return m.Config.TopicRules().Of(t.Name, k)
}

// fit returns a default, or the nearest value that the rules allow.
func (m *Manager) fit(t *NewTopic, k topicrule.Key, value int) int {
	return int(m.limit(t, k).Fit(int64(value)))
}

// checkLayoutRules checks the numbers of replicas and partitions, as far as they are known and valid. It runs before
// the assignment, so that a client learns of the rule, and not of a limit beyond it.
func (m *Manager) checkLayoutRules(t *NewTopic) cluster.APIError {
	partitions, replicas := int64(t.Partitions), int64(t.ReplicationFactor)
	if len(t.Assignment) > 0 {
		partitions, replicas = int64(len(t.Assignment)), int64(len(t.Assignment[0])) // the others must be as long
	}
	if e := m.limit(t, topicrule.ReplicasMin).Check(t.Name, replicas); replicas > 0 && e.Failed() {
		return e
	}
	return m.limit(t, topicrule.PartitionsMax).Check(t.Name, partitions)
}

// withReplicasRule names the rule in the error of a creation that has too few brokers for replicas.min.
func (m *Manager) withReplicasRule(t *NewTopic, e cluster.APIError) cluster.APIError {
	l := m.limit(t, topicrule.ReplicasMin)
	if e.Code == cluster.InvalidReplicationFactor && l.Rule != "" && l.Value == int64(t.ReplicationFactor) {
		e.Message += " It cannot be lower, because " + l.String() + "."
	}
	return e
}
