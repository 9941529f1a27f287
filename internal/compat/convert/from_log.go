package convert

import (
	"slices"

	"klamm/internal/compat/kraft"
	"klamm/internal/protocol/cluster"
)

// knownFeatures has the highest level of each feature in Kafka 4.4. Later ones may store what klamm would misread.
var knownFeatures = map[string]int16{
	cluster.MetadataVersion: cluster.MetadataVersionOf44,
	"kraft.version":         1, transactionVersion: 2, groupVersion: 1, shareVersion: 2, streamsVersion: 1,
	"eligible.leader.replicas.version": 1,
}

const (
	transactionVersion = "transaction.version"
	groupVersion       = "group.version"
	shareVersion       = "share.version"
	streamsVersion     = "streams.version"
)

// StateOfLog returns the state of a controller's metadata log. voters are those of its configuration.
func StateOfLog(log *kraft.Replay, voters []cluster.BrokerID) *State {
	im, refusals := log.Image, remarks{}
	s := &State{Position: log.End, Holders: voters, Epoch: log.End.Epoch, LogDirs: map[cluster.BrokerID][]string{}}
	if len(im.Voters) > 0 {
		s.Holders = im.Voters
	}
	for name, level := range im.Features {
		if level > knownFeatures[name] {
			refusals.add("the cluster uses features of a later release than Kafka 4.4. Use a later release of klamm", "%s=%d", name, level)
		}
	}
	for id, dirs := range im.LogDirs {
		for _, d := range dirs {
			s.LogDirs[id] = append(s.LogDirs[id], d.String())
		}
	}
	for name, t := range im.Topics {
		for n, p := range t.Partitions {
			if len(p.ISR) == 0 && !refillISR(p) {
				s.Undecided = append(s.Undecided, cluster.TopicPartition{Topic: name, Partition: n})
			}
		}
	}
	slices.SortFunc(s.Undecided, cluster.TopicPartition.Compare)
	s.Snapshot, s.Refusals = im.Snapshot(0), refusals.lines()
	switch {
	case im.Features[cluster.MetadataVersion] == 0:
		s.Refusals = append(s.Refusals, "the metadata log is empty: Kafka has never run on these directories. Start klamm with empty ones")
	case im.FromZooKeeper:
		s.Refusals = append(s.Refusals, "Kafka's migration from ZooKeeper is not finished. Finish it or roll it back")
	}
	return s
}

// refillISR gives a partition an ISR again. With eligible leader replicas, Kafka empties it when the last member stops.
// It reports whether one replica is known to have the longest log.
func refillISR(p *kraft.Partition) bool {
	p.ISR = slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Eligible, p.LastKnown))))
	if len(p.ISR) == 0 {
		p.ISR = p.Replicas
	}
	return len(p.Replicas) == 1 || len(p.ISR) == 1 && len(p.Eligible) == 1
}
