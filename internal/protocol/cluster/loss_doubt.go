package cluster

// LossDoubt says why it is not certain that only the backup has some records. It is empty if that is certain.
type LossDoubt string

// The doubts.
const (
	// NotCompared is for records that could not be compared with the log.
	NotCompared LossDoubt = "not-compared"
	// UnreadablePoint is for a restore point whose offsets are unknown.
	UnreadablePoint LossDoubt = "unreadable-point"
)
