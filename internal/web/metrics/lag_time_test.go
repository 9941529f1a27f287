package metrics

import (
	"testing"
	"time"

	"klamm/internal/protocol/cluster"
)

// A partition gets 10 records a second for an hour, and is looked at every 15 seconds.
func TestLagInTimeFollowsFromHowPartitionsGrew(t *testing.T) {
	h, tp := endHistory{}, cluster.TopicPartition{Topic: "orders"}
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now, end := start, int64(0)
	for range 240 {
		now, end = now.Add(15*time.Second), end+150
		h.add(tp, end, now)
	}
	if n := len(h[tp]); n > samplesKept+1 {
		t.Errorf("%d samples are kept", n)
	}
	for _, behind := range []time.Duration{0, 20 * time.Second, 5 * time.Minute, 40 * time.Minute} {
		next := end - int64(behind.Seconds()*10)
		if got := h.behind(tp, next, end, now); got < behind*9/10 || got > behind*11/10 {
			t.Errorf("a group %v behind is %v behind", behind, got)
		}
	}
	if got := h.behind(tp, 0, end, now); got < 45*time.Minute {
		t.Errorf("a group that began before the first look is %v behind", got)
	}
	// A record arrives after an hour without any. A group that lacks only this one is not an hour behind.
	now = now.Add(time.Hour)
	h.add(tp, end, now)
	h.add(tp, end+1, now.Add(15*time.Second))
	if got := h.behind(tp, end, end+1, now.Add(15*time.Second)); got > 15*time.Second {
		t.Errorf("a group is %v behind with a record of 15 s", got)
	}
	h.forget(map[cluster.TopicPartition]bool{})
	if len(h) != 0 {
		t.Error("partitions without readers are remembered")
	}
}

func TestUnreadRecordsOfAnIdlePartitionGrowOlder(t *testing.T) {
	h, tp := endHistory{}, cluster.TopicPartition{Topic: "orders"}
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	h.add(tp, 10, now)
	for range 240 {
		now = now.Add(15 * time.Second)
		h.add(tp, 20, now)
	}
	for _, next := range []int64{0, 10, 19} {
		if got := h.behind(tp, next, 20, now); got < 59*time.Minute || got > time.Hour {
			t.Errorf("the record at %d was written an hour ago, and is %v old", next, got)
		}
	}
}
