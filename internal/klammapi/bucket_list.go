package klammapi

import "time"

// BucketQuery asks for the topics of a backup, or for the restore points of one.
type BucketQuery struct {
	Topic   string    `json:"topic,omitempty"`   // a name or an id
	At      time.Time `json:"at,omitzero"`       // only the topic's newest point up to this time
	All     bool      `json:"all,omitempty"`     // also all points after which the topic has only grown
	Offsets bool      `json:"offsets,omitempty"` // with the offsets of each partition
}

// BucketList is the response to a BucketQuery.
type BucketList struct {
	Topics []BucketListed `json:"topics"` // a name that was reused has several
	// Points are those of the query's topic, the oldest first. Omitted counts the others in which it has changed.
	Points     []BucketPoint `json:"points,omitempty"`
	Omitted    int           `json:"omitted,omitempty"`
	Unreadable []time.Time   `json:"unreadable,omitempty"` // points that are damaged, or need a former key
}

// BucketListed is a topic as it is in the last restore point that has it.
type BucketListed struct {
	Topic      string      `json:"topic"`
	TopicID    string      `json:"topicId"`
	Partitions int         `json:"partitions"`
	Behind     int         `json:"behind"`
	Bytes      Bytes       `json:"bytes"` // of one replica
	Points     int         `json:"points"`
	First      time.Time   `json:"first"`
	Last       time.Time   `json:"last"`
	Deleted    bool        `json:"deleted"`
	Kept       []time.Time `json:"kept,omitempty"` // points that do not expire, because they have lost records
}

// BucketPoint is a topic in a restore point.
type BucketPoint struct {
	Point   time.Time `json:"point"`
	Since   time.Time `json:"since"` // the first point with the same offsets
	TopicID string    `json:"topicId"`
	Bytes   Bytes     `json:"bytes"`
	// Start and End are the sums of Starts and Ends, which have the log start and end offsets by partition.
	Start  int64   `json:"start"`
	End    int64   `json:"end"`
	Starts []int64 `json:"starts,omitempty"`
	Ends   []int64 `json:"ends,omitempty"`
	// Behind counts the partitions whose copies lag. AsOf has the times up to which they are complete, or the zero time.
	Behind int                 `json:"behind"`
	AsOf   map[int32]time.Time `json:"asOf,omitempty"`
	Then   BucketDrop          `json:"then,omitzero"`
}

// BucketDrop counts the offsets that a restore point has and the next one lacks.
type BucketDrop struct {
	Deleted      int64 `json:"deleted,omitempty"` // log start offsets rose
	Lost         int64 `json:"lost,omitempty"`    // end offsets fell
	TopicDeleted bool  `json:"topicDeleted,omitempty"`
}
