package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/replica"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

const (
	historyTopics   = 200 // the busiest topics, which have a history of their own
	samplesPerTopic = int(time.Minute / klammapi.SampleEvery)
)

// History keeps the broker's figures of the last hour in memory, so that the console has charts without Prometheus. It
// uses about 100 KB.
type History struct {
	replicas *replica.Manager
	requests func() *wire.Stats
	mu       struct {
		sync.Mutex
		samples []klammapi.Sample // oldest first
		topics  map[string]*topicHistory
	}
	before traffic // at the last sample
	ticks  int
	// allTopicsAt is the time of the last look at the topics, if it has seen all of them. Others have begun since.
	allTopicsAt time.Time
}

// traffic holds counters since the broker's start.
type traffic struct {
	at               time.Time
	in, out, records int64
}

type topicHistory struct {
	klammapi.TopicHistory
	begun         traffic // at the start of the present minute
	written, read float32 // a second, in the present minute
}

// add takes the counters of a sample.
func (t *topicHistory) add(now traffic, endsMinute bool) {
	passed := now.at.Sub(t.begun.at)
	t.written, t.read = perSecond(now.in, t.begun.in, passed), perSecond(now.out, t.begun.out, passed)
	switch {
	case endsMinute:
		t.Written, t.Read = lastOf(append(t.Written, t.written), klammapi.TopicSamples), t.read
		t.begun = now
	case len(t.Written) == 0 && t.written == 0 && t.read == 0: // the time before its first use does not count
		t.begun = now
	}
}

// report returns the minutes of a topic. If the last one had no traffic, the present one takes its place, so that a
// topic does not seem idle when its clients have just begun.
func (t *topicHistory) report() klammapi.TopicHistory {
	out := klammapi.TopicHistory{Written: slices.Clone(t.Written), Read: cmp.Or(t.Read, t.read)}
	if n := len(out.Written); n > 0 {
		out.Written[n-1] = cmp.Or(out.Written[n-1], t.written)
	} else if t.written > 0 || t.read > 0 {
		out.Written = []float32{t.written}
	}
	return out
}

// NewHistory returns an empty History. requests returns the measures of the request server.
func NewHistory(replicas *replica.Manager, requests func() *wire.Stats) *History {
	h := &History{replicas: replicas, requests: requests}
	h.mu.topics = map[string]*topicHistory{}
	return h
}

// Run takes samples until ctx ends.
func (h *History) Run(ctx context.Context) error {
	tick := time.NewTicker(klammapi.SampleEvery)
	defer tick.Stop()
	for {
		h.take()
		h.takeTopics(time.Now(), h.replicas.TopicMetrics(historyTopics))
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

func perSecond(now, before int64, passed time.Duration) float32 {
	return float32(float64(now-before) / max(passed.Seconds(), 0.001))
}

func (h *History) take() {
	m := h.replicas.Metrics()
	now, was := traffic{time.Now(), m.BytesIn, m.BytesOut, m.MessagesIn}, h.before
	h.before = now
	if was.at.IsZero() {
		return
	}
	passed := now.at.Sub(was.at)
	s := klammapi.Sample{At: now.at.Unix(), Written: perSecond(now.in, was.in, passed), Read: perSecond(now.out, was.out, passed),
		Records: perSecond(now.records, was.records, passed), Behind: m.UnderReplicated}
	if times := h.requests().Key(int16(kmsg.Produce)).Times(); times != nil {
		q := times.Total.Quantiles(0.5, 0.99)
		s.AckHalf, s.AckMost = float32(q[0].Seconds()*1000), float32(q[1].Seconds()*1000)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.samples = lastOf(append(h.mu.samples, s), klammapi.SamplesKept)
}

func lastOf[T any](list []T, n int) []T { return slices.Delete(list, 0, max(len(list)-n, 0)) }

func (h *History) takeTopics(at time.Time, busiest []replica.TopicMetrics) {
	h.mu.Lock()
	defer h.mu.Unlock()
	endsMinute, before := h.ticks%samplesPerTopic == 0, h.allTopicsAt
	h.ticks, h.allTopicsAt = h.ticks+1, at
	seen := make(map[string]*topicHistory, len(busiest))
	for _, t := range busiest {
		if t.Topic == "" { // the sum of the others
			h.allTopicsAt = time.Time{}
			continue
		}
		now, one := traffic{at: at, in: t.BytesIn, out: t.BytesOut}, h.mu.topics[t.Topic]
		if one == nil || now.in < one.begun.in { // new, or another topic with the same name
			one = &topicHistory{begun: traffic{at: before}}
		}
		if one.begun.at.IsZero() { // its counters may be of any age
			one.begun = now
		} else {
			one.add(now, endsMinute)
		}
		seen[t.Topic] = one
	}
	h.mu.topics = seen
}

// Report returns the last hour, with the topics for which sees returns true.
func (h *History) Report(sees func(topic string) bool) klammapi.BrokerHistory {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := klammapi.BrokerHistory{Samples: slices.Clone(h.mu.samples), Topics: map[string]klammapi.TopicHistory{}}
	for name, t := range h.mu.topics {
		if topic := t.report(); len(topic.Written) > 0 && sees(name) {
			out.Topics[name] = topic
		}
	}
	return out
}

// Rates returns the bytes a second that clients have written and read in the last sample.
func (h *History) Rates() (in, out klammapi.Rate) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.mu.samples); n > 0 {
		return klammapi.Rate(h.mu.samples[n-1].Written), klammapi.Rate(h.mu.samples[n-1].Read)
	}
	return 0, 0
}

func (s *Server) groupTrends(r *request) (any, error) {
	var q klammapi.TrendQuery
	if err := json.Unmarshal(r.Body, &q); err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want an object with the field groups"}
	}
	trends := s.Trends.Trends(q, r.SeesGroup, r.Sees)
	s.Trends.AddPresent(r, trends, r.SeesGroup, r.Sees)
	if q.Rates {
		s.Trends.AddBegan(trends, q.Groups, r.SeesGroup, r.Sees)
	}
	s.Trends.DropMoved(r, trends)
	return trends, nil
}

func (s *Server) history(r *request) (any, error) {
	h := s.History.Report(r.Sees)
	h.Members = s.Controller.MemberChanges()
	return h, nil
}
