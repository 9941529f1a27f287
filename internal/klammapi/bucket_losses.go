package klammapi

import (
	"fmt"
	"slices"
	"time"
)

// BucketKept is a restore point that stays, because it has records that partitions have lost.
type BucketKept struct {
	Point      time.Time    `json:"point" col:",name"`
	Partitions int          `json:"partitions"`
	Losses     []BucketLoss `json:"losses,omitempty"` // the first few
}

// IsCertain reports whether the point is known to have something that the cluster lacks.
func (k BucketKept) IsCertain() bool {
	return slices.ContainsFunc(k.Losses, func(l BucketLoss) bool { return l.Doubt == "" })
}

// BucketAdoption is what an adoption finds in the bucket.
type BucketAdoption struct {
	OnlyInBucket []BucketKept `json:"onlyInBucket,omitempty"` // with all losses
	// Drops is set if those points are not kept, because the cluster was restored to an earlier time.
	Drops bool `json:"drops,omitempty"`
}

// BucketLoss is a range of offsets, without To, in which a partition has lost records.
type BucketLoss struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topicId"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`

	Doubt LossDoubt `json:"doubt,omitempty"`
}

// LossDoubt is a cluster.LossDoubt. It is empty if the loss is certain.
type LossDoubt string

// The doubts.
const (
	NotCompared     LossDoubt = "not-compared"
	UnreadablePoint LossDoubt = "unreadable-point"
)

// String describes the range for people.
func (l BucketLoss) String() string {
	offsets := fmt.Sprintf("offsets %d to %d of %s-%d", l.From, l.To-1, l.Topic, l.Partition)
	switch {
	case l.Doubt == UnreadablePoint:
		return fmt.Sprintf("any offsets from %d on of %s-%d (the point could not be read)", l.From, l.Topic, l.Partition)
	case l.Doubt == NotCompared:
		return offsets + " (they could not be compared with the log)"
	case l.From == l.To:
		return "the empty topic " + l.Topic
	}
	return offsets
}

// BucketRelease names the kept points that may expire.
type BucketRelease struct {
	Points []time.Time `json:"points"`
}

// PruneWaitsForRelease is why a prune neither begins nor ends beside a kept point.
const PruneWaitsForRelease = "a restore point has the only copy of records that the cluster has lost; " +
	"restore them as `klamm backup status` says, and then run `klamm backup release`"

// BucketFill asks for the records of partitions without a leader.
type BucketFill struct {
	Topic       string `json:"topic,omitempty"` // empty for all
	SkipDamaged bool   `json:"skipDamaged,omitempty"`
}

// OfflineReplica compares a replica of a partition without a leader with its copy in the backup.
type OfflineReplica struct {
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	LogEnd    int64     `json:"logEnd"`
	CopyStart int64     `json:"copyStart"`
	CopyEnd   int64     `json:"copyEnd"`
	AsOf      time.Time `json:"asOf,omitzero"` // the copy has all records up to then
	Bytes     Bytes     `json:"bytes"`         // to download
	Done      bool      `json:"done"`          // it needs nothing from the backup
	// Unread is a restore point that cannot be read, and may have later records.
	Unread time.Time `json:"unread,omitzero"`
}

// FillAdvice goes before any advice to elect uncleanly, if the cluster has a backup.
const FillAdvice = "If the complete replicas are lost, restore the records from the backup: klamm backup fill"

// HasPoint reports whether there is a backup with a restore point. b may be nil.
func (b *Bucket) HasPoint() bool { return b != nil && !(b.Point.IsZero() && b.Partial.IsZero()) }
