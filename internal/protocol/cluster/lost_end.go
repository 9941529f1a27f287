package cluster

// LossCause is the reason why a partition may have lost acknowledged records. The empty one means that it has not.
type LossCause string

// The causes.
const (
	PowerCut        LossCause = "power cut"
	ShortLog        LossCause = "short log" // it was cut at damage, its files are gone, or its log dir is an older copy
	UncleanElection LossCause = "unclean election"
	FromBackup      LossCause = "restore from the backup"
	// LeaderChange is found by a replica whose acknowledged records a new leader lacks, as with acks=1.
	LeaderChange LossCause = "leader change"
)

// LostEnd says that a partition continues with a log that may lack its last acknowledged records.
type LostEnd struct {
	TopicPartition
	TopicID TopicID // zero if the topic has none
	Cause   LossCause
	Epoch   LeaderEpoch // the first after the loss
	End     int64       // the offsets from here on are assigned again
	// FormerEnd is an offset beyond End that the log is known to have reached, or 0.
	FormerEnd int64
}

// IsOf reports whether the loss may concern the topic with an id, which has the loss's name.
func (l LostEnd) IsOf(id TopicID) bool { return id.IsZero() || l.TopicID.IsZero() || id == l.TopicID }

// WithinLog returns a committed offset and its leader epoch for a log that has continued at end. An offset beyond that
// is lowered, and loses its leader epoch, which is that of a lost record.
func WithinLog(offset int64, leaderEpoch int32, end int64) (int64, int32) {
	if offset > end {
		return end, int32(NoLeaderEpoch)
	}
	return offset, leaderEpoch
}

// Election is what the election of a leader says about its log. It is the value of ChosenLeaderTag.
type Election uint8

// The kinds of elections.
const (
	FromISR      Election = iota // the controller has not compared logs, so only the leader can know of a loss
	Proven                       // a complete replica proves that the log has every acknowledged record
	MostComplete                 // no replica has more, but none that must have all records is complete
	Unclean                      // records of other replicas are given up
)

// MarkerCanEnd reports whether a marker can be that of a transaction, by their producer epochs.
func MarkerCanEnd(marker, transaction int16) bool {
	return marker == transaction || marker == transaction+1
}
