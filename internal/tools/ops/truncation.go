package ops

import (
	"context"
	"fmt"
	"time"

	"klamm/internal/klammapi"
)

// PlanTruncation returns the offsets for TruncateTopic, and the records that it would delete: those before a time, or
// all for the zero time.
func (c *Client) PlanTruncation(
	ctx context.Context, name string, when time.Time,
) (before map[int32]int64, ranges []klammapi.OffsetRange, err error) {
	if err := CheckPast(when, time.Now()); err != nil {
		return nil, nil, err
	}
	t, err := c.Topic(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	before = map[int32]int64{}
	for _, p := range t.Partitions {
		before[p.Partition] = int64(p.Next)
	}
	if !when.IsZero() {
		if before, err = c.OffsetsAt(ctx, name, when); err != nil {
			return nil, nil, err
		}
	}
	for _, p := range t.Partitions {
		at, answered := before[p.Partition]
		if !answered || at < 0 || p.First < 0 {
			return nil, nil, &Error{Text: fmt.Sprintf("nothing was deleted, because no leader reports the offsets of partition %d of %s", p.Partition, name),
				Next: "Try again when it has a leader, or choose the other partitions with klamm kafka-delete-records."}
		}
		if at > int64(p.First) {
			ranges = append(ranges, klammapi.OffsetRange{Topic: name, Partition: p.Partition, From: int64(p.First), To: at})
		}
	}
	return before, ranges, nil
}
