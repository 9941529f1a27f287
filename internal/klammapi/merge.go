package klammapi

// RunningMerge is a restore that is appending the records of the topic that had its name.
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
	// Incomplete are the partitions of the appended topic that may have lacked records.
	Incomplete []int32 `json:"incomplete,omitempty"`
}
