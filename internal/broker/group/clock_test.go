package group

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

// A machine can start with a wrong clock, which is corrected later. The coordinator's own time does not follow the
// correction. Offsets got times of the wrong year then, and the next coordinator removed them at once.
func TestOffsetsOutliveACoordinatorThatStartedWithAWrongClock(t *testing.T) {
	const day = 24 * 60 * 60 * 1000
	const today = 20_000 * day
	tp := cluster.TopicPartition{Topic: "t"}
	cfg := Config{OffsetsRetentionMs: 7 * day, OffsetMetadataMax: 100}
	has := func(c *Core, now Time) bool {
		t.Helper()
		c.Step(now, ExpireOffsets{})
		effects := c.Step(now, FetchOffsets{Group: "g", Partitions: []cluster.TopicPartition{tp}})
		return effects[0].(Reply).Value.(FetchOffsetsResult).Offsets[0].Offset == 5
	}
	for _, start := range []Time{0, today, today + 3000*day} {
		first := New(cfg)
		first.Step(start, Loaded{})
		first.SetShift(today - start)
		effects := first.Step(start, Commit{Group: "g", Generation: -1, Offsets: []CommitOffset{{TopicPartition: tp, Offset: 5, CommitTimestamp: -1, ExpireTimestamp: -1}}})
		stored := effects[0].(Append)
		first.Step(start, Appended{Append: stored.ID})
		if !has(first, start) {
			t.Errorf("started at day %d: the offset is gone", start/day)
		}
		next := New(cfg)
		next.Step(today, LoadRecord{Key: stored.Records[0].Key, Value: stored.Records[0].Value})
		next.Step(today, Loaded{})
		if !has(next, today+day) {
			t.Errorf("started at day %d: the next coordinator removes the offset", start/day)
		}
		if has(next, today+8*day) {
			t.Errorf("started at day %d: the offset never expires", start/day)
		}
		ahead := New(cfg) // its clock is corrected before the first removal
		ahead.Step(today+1000*day, LoadRecord{Key: stored.Records[0].Key, Value: stored.Records[0].Value})
		ahead.Step(today+1000*day, Loaded{})
		ahead.SetShift(-1000 * day)
		if !has(ahead, today+1000*day) {
			t.Error("a coordinator whose clock was ahead removes the offset")
		}
	}
}

func TestOffsetsOutliveACoordinatorWhoseClockIsAhead(t *testing.T) {
	const day = 24 * 60 * 60 * 1000
	tp := cluster.TopicPartition{Topic: "t"}
	c := New(Config{OffsetsRetentionMs: 7 * day, OffsetMetadataMax: 100})
	r := offsetRecord("g", tp, offset{offset: 5, committed: 1000 * day, expires: -1})
	c.Step(1100*day, LoadRecord{Key: r.Key, Value: r.Value})
	c.Step(1100*day, Loaded{})
	if effects := c.Step(1100*day, ExpireOffsets{Behind: 100 * day}); len(effects) > 0 {
		t.Errorf("while the time of day is in doubt: %v", effects)
	}
	if effects := c.Step(1100*day, ExpireOffsets{}); len(effects) == 0 {
		t.Error("the offset never expires")
	}
}
