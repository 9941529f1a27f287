package metrics

import (
	"time"

	"klamm/internal/protocol/cluster"
)

// endSample is the end of a partition for as long as nothing was written.
type endSample struct {
	at, until time.Time // the first and the last time at which this end was seen
	end       int64
}

const (
	samplesKept = 64
	// sampleSpacing is the distance of two samples, as a share of their age: old ones are kept further apart.
	sampleSpacing = 16
)

// endHistory remembers how partitions grew. From this it estimates when the record at an offset was written, without
// reading the log.
type endHistory map[cluster.TopicPartition][]endSample

// add notes the present end of a partition.
func (h endHistory) add(tp cluster.TopicPartition, end int64, now time.Time) {
	samples := h[tp]
	if n := len(samples); n > 0 && samples[n-1].end >= end {
		if samples[n-1].end > end { // the topic was created again, or its leader has changed
			samples = nil
		} else {
			samples[n-1].until = now // nothing was written since: a record at the end is newer than now
			h[tp] = samples
			return
		}
	}
	samples = append(samples, endSample{now, now, end})
	if len(samples) > samplesKept {
		samples = thin(samples, now)
	}
	h[tp] = samples
}

// thin removes samples that are too close to their predecessor for their age, and at least the oldest one.
func thin(samples []endSample, now time.Time) []endSample {
	kept := samples[:1]
	for _, s := range samples[1:] {
		if s.at.Sub(kept[len(kept)-1].at) >= now.Sub(s.at)/sampleSpacing {
			kept = append(kept, s)
		}
	}
	if len(kept) > samplesKept {
		kept = kept[1:]
	}
	return kept
}

// behind returns how long ago the record at an offset was written. If that was before the first sample, it returns the
// age of that one.
func (h endHistory) behind(tp cluster.TopicPartition, next, end int64, now time.Time) time.Duration {
	samples := h[tp]
	if next >= end || len(samples) == 0 {
		return 0
	}
	for i := len(samples) - 1; i >= 0; i-- {
		s := samples[i]
		if s.end > next {
			continue
		}
		if i+1 == len(samples) {
			return now.Sub(s.until)
		}
		after := samples[i+1]
		part := float64(next-s.end) / float64(after.end-s.end)
		return now.Sub(s.until.Add(time.Duration(part * float64(after.at.Sub(s.until)))))
	}
	return now.Sub(samples[0].at)
}

// forget drops partitions that no group reads any more.
func (h endHistory) forget(read map[cluster.TopicPartition]bool) {
	for tp := range h {
		if !read[tp] {
			delete(h, tp)
		}
	}
}
