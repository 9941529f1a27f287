package logfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"klamm/internal/protocol/cluster"
)

// Leadership is the end of a log at the moment when its broker began to lead in a state of the partition. A log that
// reaches this end has every record that was acknowledged before that state.
type Leadership struct {
	ID    cluster.TopicID
	State cluster.StateEpochs
	End   int64
	// LastEpoch is the leader epoch of the record before End, or NoLeaderEpoch.
	LastEpoch cluster.LeaderEpoch
}

const leadershipFormat = "%s %d %s %d %d %d %d"

// EncodeLeaderships returns the contents of Leaderships. Each line has a checksum, followed by:
//
//	<topic> <partition> <topic id> <leader epoch> <partition epoch> <end> <last epoch>
func EncodeLeaderships(all map[cluster.TopicPartition]Leadership) (data []byte) {
	for _, tp := range slices.SortedFunc(maps.Keys(all), cluster.TopicPartition.Compare) {
		l := all[tp]
		data = append(data, withChecksum(fmt.Sprintf(leadershipFormat, tp.Topic, tp.Partition, l.ID, l.State.Leader, l.State.Partition, l.End, l.LastEpoch))...)
	}
	return data
}

// DecodeLeaderships parses Leaderships. It skips damaged lines, which prove nothing.
func DecodeLeaderships(data []byte) map[cluster.TopicPartition]Leadership {
	all := map[cluster.TopicPartition]Leadership{}
	for line := range strings.Lines(string(data)) {
		var tp cluster.TopicPartition
		var l Leadership
		var id string
		text, ok := checkedLine(line)
		if !ok {
			continue
		}
		_, err := fmt.Sscanf(text, leadershipFormat, &tp.Topic, &tp.Partition, &id, &l.State.Leader, &l.State.Partition, &l.End, &l.LastEpoch)
		if err == nil {
			l.ID, err = cluster.ParseTopicID(id)
		}
		if err == nil {
			all[tp] = l
		}
	}
	return all
}
