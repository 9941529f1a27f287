package ops

import (
	"context"
	"fmt"
)

// Recovery is a partition without a leader, because the replicas that are here may lack records.
type Recovery struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Reason names the brokers that the partition waits for, and the records that an unclean election would keep.
	Reason string `json:"reason"`
}

// String returns the reason as a sentence.
func (r Recovery) String() string {
	return fmt.Sprintf("%s-%d waits: %s.", r.Topic, r.Partition, r.Reason)
}

// Recoveries returns the partitions that wait for a more complete replica, sorted. The result is empty if the
// controller does not answer or runs Apache Kafka.
func (c *Client) Recoveries(ctx context.Context) []Recovery {
	var out []Recovery
	if c.Ask(ctx, "/recoveries", &out) != nil {
		return nil
	}
	return out
}
