package ops

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// ListOffsetsAt returns the offset of the first record at or after a time, for each partition. Without such a record it
// is the end. After an error, the result has the partitions whose leaders have answered.
//
// It reads the ends before the search. The client library reads them afterwards, so that a record that arrives in
// between counts as older than the time. Do not use the library's result to skip or delete records.
func ListOffsetsAt(ctx context.Context, adm *kadm.Client, when time.Time, topics ...string) (kadm.ListedOffsets, error) {
	ends, endErr := adm.ListEndOffsets(ctx, topics...)
	if endErr != nil && len(ends) == 0 {
		return nil, endErr
	}
	found, err := adm.ListOffsetsAfterMilli(ctx, when.UnixMilli(), topics...)
	found.Each(func(o kadm.ListedOffset) {
		switch end, known := ends.Lookup(o.Topic, o.Partition); {
		case o.Err != nil || o.Timestamp >= 0: // an end has no timestamp
		case !known:
			delete(found[o.Topic], o.Partition)
			err = cmp.Or(err, endErr, fmt.Errorf("partition %d of %s was created during the lookup", o.Partition, o.Topic))
		case end.Err != nil || o.Offset < 0 || end.Offset < o.Offset:
			found[o.Topic][o.Partition] = end
		}
	})
	return found, err
}

// OffsetsAt is ListOffsetsAt for one topic. Partitions whose leaders do not answer are missing.
func (c *Client) OffsetsAt(ctx context.Context, topic string, when time.Time) (map[int32]int64, error) {
	return c.byPartition(ListOffsetsAt(ctx, c.Conn.Admin, when, topic))
}

// RoughOffsetsAt is like OffsetsAt with fewer requests, for counts. Records that arrive meanwhile may count as older.
func (c *Client) RoughOffsetsAt(ctx context.Context, topic string, when time.Time) (map[int32]int64, error) {
	return c.byPartition(c.Conn.Admin.ListOffsetsAfterMilli(ctx, when.UnixMilli(), topic))
}

// byPartition converts the result of a lookup by time in one topic.
func (c *Client) byPartition(found kadm.ListedOffsets, err error) (map[int32]int64, error) {
	if err != nil && len(found) == 0 {
		return nil, c.Conn.Failed("list offsets", err)
	}
	out := map[int32]int64{}
	for topic, partitions := range found {
		for p, o := range partitions {
			if o.Err != nil {
				return nil, Refused("look up times in", fmt.Sprintf("partition %d of %s", p, topic), o.Err, "")
			}
			out[p] = o.Offset
		}
	}
	return out, nil
}
