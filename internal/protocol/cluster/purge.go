package cluster

// Purge names the records of a partition that a person has deleted for good. The zero value names none.
type Purge struct {
	Start int64 // the records below it are purged
	// Epoch is that of the leader which had this start. Records of later epochs are younger than the purge, even if a
	// lost log end has given them lower offsets.
	Epoch LeaderEpoch
}
