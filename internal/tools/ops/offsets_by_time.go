package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/wait"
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

// roughOffsetsAt is like OffsetsAt with fewer requests, for counts. Records that arrive meanwhile may count as older.
func (c *Client) roughOffsetsAt(ctx context.Context, topic string, when time.Time) (map[int32]int64, error) {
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
				return nil, refused("look up times in", fmt.Sprintf("partition %d of %s", p, topic), o.Err, "")
			}
			out[p] = o.Offset
		}
	}
	return out, nil
}

// leaderPause is the time between two lookups in partitions without a leader.
const leaderPause = time.Second

// addWhenLed adds partitions to a consumer at r.Since, each when its leader answers. It returns nil when ctx ends.
func (c *Client) addWhenLed(ctx context.Context, consumer *kgo.Client, r Read, partitions []int32) error {
	for len(partitions) > 0 && wait.Sleep(ctx, leaderPause) {
		found, err := ListOffsetsAt(ctx, c.Conn.Admin, r.Since, r.Topic)
		if deniedKind(err) != "" {
			return unreadable(r.Topic, partitions[0], err)
		}
		for _, p := range slices.Clone(partitions) {
			switch o, answered := found.Lookup(r.Topic, p); {
			case !answered, kerr.IsRetriable(o.Err):
			case o.Err != nil:
				return unreadable(r.Topic, p, o.Err)
			default:
				consumer.AddConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: {p: kgo.NewOffset().At(o.Offset)}})
				partitions = slices.DeleteFunc(partitions, func(other int32) bool { return other == p })
			}
		}
	}
	return nil
}
