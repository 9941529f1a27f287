package console

import (
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/console/timeline"
	"klamm/internal/tools/ops"
)

func TestEventsAreDrawnAtTheirTimes(t *testing.T) {
	since := time.Unix(1000, 0)
	after := func(seconds time.Duration) time.Time { return since.Add(seconds * time.Second) }
	slots := slotsOf([]moment{{since, 3}, {after(1), 7}, {after(50), 0}, {after(101), 2}}, since, after(100))
	want := map[int]float64{0: 7, eventSlots / 2: 0, eventSlots - 1: 2}
	for i, got := range slots {
		if value, hasEvents := want[i]; hasEvents && got != value || !hasEvents && got >= 0 {
			t.Errorf("slot %d has %v", i, got)
		}
	}
}

func TestTheRecordsOfAYoungTopicEndAtTheRightEdge(t *testing.T) {
	p := topicPage{TopicReport: &ops.TopicReport{}, Timeline: &timeline.Counts{From: time.Date(2026, 1, 1, 12, 29, 0, 0, time.UTC), Step: time.Minute, Records: []int64{5}}}
	got := string(drawRecords(p))
	for _, want := range []string{`<rect class="now" x="290.0"`, "<span>12:00 UTC</span><span>12:15</span><span>now</span>"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in %s", want, got)
		}
	}
}

func TestTheFrameCountsBrokersThatAreAway(t *testing.T) {
	f := &frame{Cluster: ops.Cluster{Brokers: []int32{1, 2}}, counts: &klammapi.PartitionCounts{Brokers: map[int32]*klammapi.BrokerCounts{1: {}, 3: {}}}}
	if got := f.Brokers(); got != "2 of 3 brokers up" {
		t.Error(got)
	}
}
