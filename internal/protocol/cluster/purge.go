package cluster

// Purge names the records of a partition that a person has deleted for good. The zero value names none.
type Purge struct {
	Start int64 // the records below it are purged
	// Epoch is that of the leader which had this start. Records of later epochs are younger than the purge, even if a
	// lost log end has given them lower offsets.
	Epoch LeaderEpoch
}

// StoredStart is what the metadata store says about the log start offset of a partition. A replica may have missed
// it. The zero value says nothing.
type StoredStart struct {
	Purged Purge
	// Deleted is the result of the last DeleteRecords or undo. Its records may only be hidden.
	Deleted Purge
	// IsExact is set if an undo may have lowered that start, so that a replica can also hide too much.
	IsExact bool
}
