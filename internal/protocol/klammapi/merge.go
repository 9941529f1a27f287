package klammapi

// MergePrefix begins the paths of the requests with which the controller's broker copies the records of an auto-created
// topic to a restored one. Only brokers may send them.
const MergePrefix = "/merge/"

// KeyPlacement tells which partitioner has placed the newest keyed records of a deleted topic.
type KeyPlacement struct {
	// Partitioner is the client with that default: Java, librdkafka or sarama. It is empty if none explains the records.
	Partitioner string `json:"partitioner,omitempty"`
	Sampled     int    `json:"sampled"`   // records with keys
	Explained   int    `json:"explained"` // those that Partitioner explains
	// Ambiguous is set if another partitioner explains as many.
	Ambiguous bool `json:"ambiguous,omitempty"`
}

// RunningMerge is a restore that is appending the records of an auto-created topic.
type RunningMerge struct {
	TopicID   string `json:"topicId"`
	StandInID string `json:"standInId"`
	Records   int64  `json:"records"`         // copied so far
	Waits     string `json:"waits,omitempty"` // why it makes no progress
}

// Merged is the result of such a restore.
type Merged struct {
	Into    string `json:"into"` // the id of the restored topic
	Records int64  `json:"records"`
	// Incomplete are the partitions of the auto-created topic that may have lacked records.
	Incomplete []int32 `json:"incomplete,omitempty"`
}
