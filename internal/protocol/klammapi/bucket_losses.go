package klammapi

import (
	"fmt"
	"time"
)

// BucketKept is a restore point that stays, because it has records that partitions have lost.
type BucketKept struct {
	Point      time.Time    `json:"point" col:",name"`
	Partitions int          `json:"partitions"`
	Losses     []BucketLoss `json:"losses,omitempty"` // the first few
}

// BucketLoss is a range of offsets, without To, in which a partition has lost records.
type BucketLoss struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topicId"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
}

func (l BucketLoss) String() string {
	return fmt.Sprintf("offsets %d to %d of %s-%d", l.From, l.To-1, l.Topic, l.Partition)
}

// BucketRelease names the kept points that may expire.
type BucketRelease struct {
	Points []time.Time `json:"points"`
}

// PruneWaitsForRelease is why a prune neither begins nor ends beside a kept point.
const PruneWaitsForRelease = "a restore point has the only copy of records that the cluster has lost; " +
	"restore them as `klamm bucket status` says, and then run `klamm bucket release`"
