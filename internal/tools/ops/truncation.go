package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// PlanTruncation returns the offsets for TruncateTopic, and the records that it would delete: those before a time, or
// before the offsets of some partitions, or without both all.
func (c *Client) PlanTruncation(
	ctx context.Context, name string, when time.Time, offsets map[int32]int64,
) (before map[int32]int64, ranges []klammapi.OffsetRange, err error) {
	if err := CheckPast(when, time.Now()); err != nil {
		return nil, nil, err
	}
	t, err := c.Topic(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	if err := c.checkDeletes(ctx, name); err != nil {
		return nil, nil, err
	}
	before = map[int32]int64{}
	for _, p := range t.Partitions {
		before[p.Partition] = int64(p.Next)
	}
	switch {
	case offsets != nil:
		err, before = checkTruncation(name, offsets, before), offsets
	case !when.IsZero():
		before, err = c.OffsetsAt(ctx, name, when)
	}
	if err != nil {
		return nil, nil, err
	}
	for _, p := range t.Partitions {
		at, answered := before[p.Partition]
		if !answered && offsets != nil {
			continue
		}
		if !answered || at < 0 || p.First < 0 {
			return nil, nil, &Error{Text: fmt.Sprintf("nothing was deleted, because no leader reports the offsets of partition %d of %s", p.Partition, name),
				Next: "Try again when it has a leader, or choose the other partitions with klamm topic truncate --offsets."}
		}
		if at > int64(p.First) {
			ranges = append(ranges, klammapi.OffsetRange{Topic: name, Partition: p.Partition, From: int64(p.First), To: at})
		}
	}
	return before, ranges, nil
}

// checkDeletes refuses a topic whose cleanup policy lacks delete. Brokers refuse DeleteRecords there without a reason.
func (c *Client) checkDeletes(ctx context.Context, topic string) error {
	const key = "cleanup.policy"
	settings, _ := c.topicSettings(ctx, c.Conn.Kafka, []string{topic}, key) // without the permission, the brokers decide
	if policy := settings[topic][key]; strings.TrimSpace(policy) == "compact" {
		return &Error{Kind: Protected, Text: "topic " + topic + " has cleanup.policy=compact, so the brokers delete none of its records",
			Next: "Write tombstones for its keys, or add delete to cleanup.policy, which also turns on retention.ms: " +
				shell.Command("klamm config set", "topic/"+topic, key+"=compact,delete")}
	}
	return nil
}

// checkTruncation refuses offsets that a topic with these end offsets does not have.
func checkTruncation(topic string, offsets, ends map[int32]int64) error {
	for _, partition := range slices.Sorted(maps.Keys(offsets)) {
		switch end, exists := ends[partition]; {
		case !exists:
			return NoPartition(topic, partition)
		case end >= 0 && offsets[partition] > end:
			return badInput("", "offset %d is beyond the log end offset %d of partition %d of %s", offsets[partition], end, partition, topic)
		}
	}
	return nil
}
