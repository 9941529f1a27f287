package admin

import (
	"slices"
	"testing"
	"time"

	"klamm/internal/broker/replica"
	"klamm/internal/klammapi"
)

func TestATopicHasItsRateFromItsFirstSampleOn(t *testing.T) {
	const perSample = 17_000
	others := replica.TopicMetrics{BytesIn: 1} // the sum of the topics beyond the busiest
	for name, c := range map[string]struct {
		before []replica.TopicMetrics // in the samples before the first write
		idle   int
		old    int64     // bytes in its counter
		first  []float32 // after the first sample with writes
		later  []float32 // a minute later
	}{
		"new":              {idle: 2, first: []float32{1700}, later: []float32{1700}},
		"new and unused":   {before: []replica.TopicMetrics{{Topic: "t"}}, idle: 3, first: []float32{1700}, later: []float32{1700}},
		"idle for minutes": {before: []replica.TopicMetrics{{Topic: "t"}}, idle: 13, first: []float32{0, 1700}, later: []float32{0, 0, 1700}},
		"among the others": {before: []replica.TopicMetrics{others}, idle: 2, old: 1e12, later: []float32{1700}},
	} {
		h, now := NewHistory(nil, nil), time.Unix(1e9, 0)
		sample := func(topics ...replica.TopicMetrics) []float32 {
			now = now.Add(klammapi.SampleEvery)
			h.takeTopics(now, topics)
			return h.Report(func(string) bool { return true }).Topics["t"].Written
		}
		for range c.idle {
			sample(c.before...)
		}
		var got [][]float32
		for i := range int64(1 + samplesPerTopic) {
			got = append(got, sample(replica.TopicMetrics{Topic: "t", BytesIn: c.old + (i+1)*perSample}))
		}
		if !slices.Equal(got[0], c.first) || !slices.Equal(got[samplesPerTopic], c.later) {
			t.Errorf("%s: got %v, want first %v and last %v", name, got, c.first, c.later)
		}
	}
}
