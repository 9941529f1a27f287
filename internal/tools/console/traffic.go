package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/klammapi"
)

// traffic is the last hour of all brokers together.
type traffic struct {
	Since                  time.Time
	Written, Read, Records []float64           // a second
	AckHalf, AckMost       []float64           // milliseconds
	Behind                 []float64           // partitions
	Brokers                map[int32][]float64 // written, by broker
	Without                klammapi.Brokers    // live brokers that have not reported theirs
	topicWritten           map[string][]float64
	topicRead              map[string]float64
	members                []klammapi.MemberChange
}

const sampleSeconds = int64(klammapi.SampleEvery / time.Second)

// sumTraffic adds the samples of the brokers for each interval.
func sumTraffic(all map[int32]klammapi.BrokerHistory, now time.Time) traffic {
	t := traffic{Brokers: map[int32][]float64{}, topicWritten: map[string][]float64{}, topicRead: map[string]float64{}, members: memberChanges(all)}
	last := now.Unix() / sampleSeconds
	first := last
	for _, h := range all {
		if len(h.Samples) > 0 {
			first = min(first, h.Samples[0].At/sampleSeconds)
		}
	}
	first = max(first, last-klammapi.SamplesKept)
	n := int(last - first) // without the present interval, which some brokers have not reported yet
	if n <= 0 {
		return t
	}
	t.Since = time.Unix(first*sampleSeconds, 0)
	for _, list := range []*[]float64{&t.Written, &t.Read, &t.Records, &t.AckHalf, &t.AckMost, &t.Behind} {
		*list = make([]float64, n)
	}
	for id, h := range all {
		mine := make([]float64, n)
		for _, s := range h.Samples {
			i := int(s.At/sampleSeconds - first)
			if i < 0 || i >= n {
				continue
			}
			mine[i] = float64(s.Written)
			t.Written[i] += float64(s.Written)
			t.Read[i] += float64(s.Read)
			t.Records[i] += float64(s.Records)
			t.Behind[i] += float64(s.Behind)
			t.AckHalf[i] = max(t.AckHalf[i], float64(s.AckHalf))
			t.AckMost[i] = max(t.AckMost[i], float64(s.AckMost))
		}
		t.Brokers[id] = mine
		for name, topic := range h.Topics {
			sum := t.topicWritten[name]
			if len(topic.Written) > len(sum) {
				sum = slices.Concat(make([]float64, len(topic.Written)-len(sum)), sum)
			}
			for i, v := range topic.Written {
				sum[len(sum)-len(topic.Written)+i] += float64(v)
			}
			t.topicWritten[name] = sum
			t.topicRead[name] += float64(topic.Read)
		}
	}
	return t
}

// Gap names the brokers that are missing from the sums, or returns "".
func (t traffic) Gap() string {
	switch len(t.Without) {
	case 0:
		return ""
	case 1:
		return "The traffic lacks broker " + t.Without.String() + ", which has not reported it."
	}
	return "The traffic lacks brokers " + t.Without.String() + ", which have not reported it."
}

// mostWritten returns the topics that are written now, the busiest first.
func (t traffic) mostWritten() []string {
	names := slices.SortedFunc(maps.Keys(t.topicWritten), func(a, b string) int {
		return cmp.Or(cmp.Compare(latest(t.topicWritten[b]), latest(t.topicWritten[a])), strings.Compare(a, b))
	})
	idle := slices.IndexFunc(names, func(name string) bool { return latest(t.topicWritten[name]) == 0 })
	if idle >= 0 {
		names = names[:idle]
	}
	return names[:min(len(names), rowsShown)]
}

// latest returns the newest value of a series.
func latest(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return values[len(values)-1]
}
