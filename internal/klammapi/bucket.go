package klammapi

import (
	"fmt"
	"time"
)

// Bucket describes the backup of a cluster.
type Bucket struct {
	URL        string `json:"url" col:",name"`
	IntervalMs int64  `json:"intervalMs"`
	HistoryMs  int64  `json:"historyMs"`
	// Point is the time of the newest whole restore point, and Partial that of a later partial one.
	Point   time.Time `json:"point,omitzero"`
	Partial time.Time `json:"partial,omitzero"`
	// Age is the time since Point. Without one it is the time since the broker's start.
	Age Age `json:"ageMs"`

	// These describe the newest point, whole or not.
	Bytes       Bytes  `json:"bytes"`
	Partitions  int    `json:"partitions"`
	Behind      int    `json:"behind"`
	FirstBehind string `json:"firstBehind,omitempty"`

	Error      string `json:"error,omitempty"` // of the last round; only the controller's broker knows it
	ReadOnly   bool   `json:"readOnly"`        // the cluster was restored, and has not adopted the bucket
	Pruning    bool   `json:"pruning"`
	PruneError string `json:"pruneError,omitempty"`

	BucketHealth

	Unpruned BucketUnpruned `json:"unpruned,omitzero"`
	Kept     []BucketKept   `json:"kept,omitempty"`

	// Skipped has the topics with bucket.copy=false, and SkippedProtected those of them that cannot be deleted.
	Skipped          []string `json:"skipped,omitempty"`
	SkippedProtected []string `json:"skippedProtected,omitempty"`

	Downloads []BucketDownload `json:"downloads,omitempty"`
}

// IsLate reports whether three restore points are missing. A short interval alone is no reason.
func (b *Bucket) IsLate() bool {
	const least = 30_000
	isOld := int64(b.Age) > 3*b.IntervalMs
	return !b.ReadOnly && (isOld && b.Age > least || b.Error != "" && (isOld || b.Point.IsZero()))
}

// BucketDownload is the progress of a topic's restoration on a broker.
type BucketDownload struct {
	Topic   string `json:"topic"`
	TopicID string `json:"topicId"`
	Done    Bytes  `json:"done"`
	Total   Bytes  `json:"total"`
	Left    Age    `json:"leftMs,omitempty"` // at the rate so far; 0 if unknown
	Problem string `json:"problem,omitempty"`
	Stopped bool   `json:"stopped"` // the problem does not pass by itself
}

// Progress says how far the download is, and what it waits for.
func (d BucketDownload) Progress() string {
	text := fmt.Sprintf("%s of %s", d.Done, d.Total)
	switch {
	case d.Stopped:
		return text + ". It has stopped: " + d.Problem
	case d.Problem != "":
		return text + ". It waits: " + d.Problem
	case d.Left > 0:
		return fmt.Sprintf("%s, about %s left", text, d.Left)
	}
	return text
}

// BucketRestore asks for a topic from the bucket.
type BucketRestore struct {
	Topic       string            `json:"topic"` // a name or an id
	At          time.Time         `json:"at,omitzero"`
	As          string            `json:"as,omitempty"`
	Settings    map[string]string `json:"settings,omitempty"`
	SkipDamaged bool              `json:"skipDamaged,omitempty"`
	Partial     bool              `json:"partial,omitempty"` // transactions may be torn
}

// BucketTopic is the response to a BucketRestore.
type BucketTopic struct {
	Name       string    `json:"name" col:",name"`
	TopicID    string    `json:"topicId,omitempty"` // a new one; empty in a dry run
	Source     string    `json:"source"`
	SourceID   string    `json:"sourceId"`
	Point      time.Time `json:"point"`
	Partitions int       `json:"partitions"`
	Bytes      Bytes     `json:"bytes"` // of one replica
	Notes      []string  `json:"notes,omitempty"`
}

// BucketCopy says for how long the bucket has the present or last records of a topic.
type BucketCopy struct {
	LeftMs int64 `json:"leftMs"`
	// Empty reports whether the topic has no records in its last restore point, as with bucket.copy=false.
	Empty bool `json:"empty,omitempty"`
}

// BucketPrune asks for the removal of all earlier restore points.
type BucketPrune struct {
	Topics []string `json:"topics,omitempty"` // to copy again
	All    bool     `json:"all,omitempty"`    // all topics
}

// BucketUnpruned is what the running or the last prune has not copied again.
type BucketUnpruned struct {
	Partitions int    `json:"partitions"`
	First      string `json:"first,omitempty"`
	Bytes      Bytes  `json:"bytes"`
	Cancelled  bool   `json:"cancelled,omitempty"`
}

// PointTime formats the time of a restore point so that --at selects that point.
func PointTime(t time.Time) string { return t.Local().Format("2006-01-02T15:04:05.000Z07:00") }

// BucketDeleted lists the topics that the backup has and the cluster lacks.
type BucketDeleted struct {
	Point     time.Time        `json:"point,omitzero"` // the newest restore point; zero without a backup
	Topics    []BucketFound    `json:"topics,omitempty"`
	Downloads []BucketDownload `json:"downloads,omitempty"`
}

// BucketFound is a topic in the last restore point before it, or some of its records, were deleted.
type BucketFound struct {
	Topic     string    `json:"topic"`
	TopicID   string    `json:"topicId"`
	Point     time.Time `json:"point"`
	Until     time.Time `json:"until"`
	Empty     bool      `json:"empty,omitempty"`
	NameTaken bool      `json:"nameTaken,omitempty"`
}

// BucketStarts asks for the records of a topic that are before its log start offsets.
type BucketStarts struct {
	Topic  string          `json:"topic"`
	Starts map[int32]int64 `json:"starts"` // by partition
}
