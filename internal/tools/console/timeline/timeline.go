// Package timeline counts the records of a topic by time, for the chart on its page.
package timeline

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const (
	timelineBars  = 72
	timelineParts = 200 // the most partitions of a topic with a timeline
	timelinesKept = 20  // topics
	lookupsAtOnce = 8
	// offsetsCounted is the size up to which brokers tell the records of a topic from its transaction markers and gaps.
	// They read the header of each batch for that, at each update of the page.
	offsetsCounted = 20_000
)

// timelineSteps are the possible intervals of a timeline.
var timelineSteps = []time.Duration{time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, 24 * time.Hour, 7 * 24 * time.Hour, 30 * 24 * time.Hour}

// Counts is the number of records of a topic in each interval of time.
type Counts struct {
	From    time.Time // of the first interval
	Step    time.Duration
	Records []int64 // oldest first; the last interval has not ended
	// All also has the records before the first interval. Unless it is exact, each number is an upper bound.
	All klammapi.RecordCount
}

// Counter counts the records of topics by time. It asks the brokers for offsets, and reads no records. The offsets at
// past times do not change, so it remembers them. It is safe for concurrent use.
type Counter struct {
	client  *ops.Client
	mu      sync.Mutex
	byTopic map[string]*pastOffsets
}

// pastOffsets has the offsets of a topic by time.
type pastOffsets struct {
	oldest time.Time // time of the first record
	seen   time.Time // when that was
	at     map[int64]map[int32]int64
}

// NewCounter returns a Counter that has not counted anything yet.
func NewCounter(c *ops.Client) *Counter {
	return &Counter{client: c, byTopic: map[string]*pastOffsets{}}
}

// Cached returns the approximate bytes of the remembered offsets.
func (t *Counter) Cached() (n int) {
	const mapCost, offsetCost = 200, 30
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, past := range t.byTopic {
		for _, offsets := range past.at {
			n += mapCost + offsetCost*len(offsets)
		}
	}
	return n
}

// Forget frees the remembered offsets.
func (t *Counter) Forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.byTopic)
}

// Count returns the timeline of a topic, or nil if it is empty or has too many partitions.
func (t *Counter) Count(ctx context.Context, topic *ops.TopicReport, now time.Time) (*Counts, error) {
	if len(topic.Partitions) > timelineParts {
		return nil, nil
	}
	t.mu.Lock()
	past := t.byTopic[topic.ID+topic.Name]
	if past == nil {
		if len(t.byTopic) >= timelinesKept {
			clear(t.byTopic)
		}
		past = &pastOffsets{at: map[int64]map[int32]int64{}}
		t.byTopic[topic.ID+topic.Name] = past
	}
	oldest, seen := past.oldest, past.seen
	t.mu.Unlock()
	if now.Sub(seen) > time.Minute {
		var err error
		if oldest, err = t.oldestRecord(ctx, topic.Name); err != nil {
			return nil, err
		}
		t.mu.Lock()
		past.oldest, past.seen = oldest, now
		t.mu.Unlock()
	}
	if oldest.IsZero() {
		return nil, nil
	}
	out := emptyTimeline(oldest, now)
	offsets, err := t.offsetsAt(ctx, topic, past, out.starts())
	if err != nil {
		return nil, err
	}
	ranges := rangesBetween(topic.Partitions, offsets)
	var counts klammapi.RecordCounts
	if all := slices.Concat(ranges...); topic.Records() <= offsetsCounted && len(all) <= klammapi.PositionsMax {
		counts = t.client.CountEach(ctx, all)
	}
	out.fill(ranges, counts)
	return out, nil
}

// emptyTimeline returns the intervals from the oldest record until now.
func emptyTimeline(oldest, now time.Time) *Counts {
	step := timelineSteps[len(timelineSteps)-1]
	for _, s := range slices.Backward(timelineSteps) {
		if now.Sub(oldest) < (timelineBars-1)*s {
			step = s
		}
	}
	_, shift := now.Zone()
	local := time.Duration(shift) * time.Second // Truncate counts from midnight UTC
	from := oldest.Add(local).Truncate(step).Add(-local)
	if earliest := now.Add(-(timelineBars - 1) * step).Add(local).Truncate(step).Add(-local); from.Before(earliest) {
		from = earliest
	}
	return &Counts{From: from, Step: step, Records: make([]int64, max(int(now.Sub(from)/step)+1, 1))}
}

func (t *Counts) starts() []time.Time {
	out := make([]time.Time, len(t.Records))
	for i := range out {
		out[i] = t.From.Add(time.Duration(i) * t.Step)
	}
	return out
}

// rangesBetween cuts the logs at the offsets of some times. The first element has the ranges before the first time.
// Deleted records are in none.
func rangesBetween(parts []ops.Partition, offsets []map[int32]int64) [][]klammapi.OffsetRange {
	ranges := make([][]klammapi.OffsetRange, len(offsets)+1)
	for _, p := range parts {
		from := max(int64(p.First), 0)
		for i := range ranges {
			to := int64(p.Next)
			if i < len(offsets) {
				to = min(to, offsets[i][p.Partition])
			}
			if to > from {
				ranges[i] = append(ranges[i], klammapi.OffsetRange{Topic: p.Topic, Partition: p.Partition, From: from, To: to})
				from = to
			}
		}
	}
	return ranges
}

// fill sets the numbers of records from a result of rangesBetween.
func (t *Counts) fill(ranges [][]klammapi.OffsetRange, counts klammapi.RecordCounts) {
	t.All = counts.Sum(slices.Concat(ranges...)...)
	for i := range t.Records {
		t.Records[i] = int64(counts.Sum(ranges[i+1]...).Records)
	}
}

// hasAll reports whether there is an offset for each partition with records. A partition may have been added after the
// lookup, or have had no leader then.
func hasAll(offsets map[int32]int64, partitions []ops.Partition) bool {
	return !slices.ContainsFunc(partitions, func(p ops.Partition) bool {
		_, known := offsets[p.Partition]
		return p.Next > 0 && !known
	})
}

// offsetsAt returns the offset of each partition at some times.
func (t *Counter) offsetsAt(ctx context.Context, topic *ops.TopicReport, past *pastOffsets, times []time.Time) ([]map[int32]int64, error) {
	out := make([]map[int32]int64, len(times))
	var missing []int
	t.mu.Lock()
	for i, at := range times {
		if out[i] = past.at[at.Unix()]; !hasAll(out[i], topic.Partitions) {
			missing = append(missing, i)
		}
	}
	t.mu.Unlock()
	errs := make([]error, len(times))
	for some := range slices.Chunk(missing, lookupsAtOnce) {
		var asked sync.WaitGroup
		for _, i := range some {
			asked.Go(func() { out[i], errs[i] = t.client.RoughOffsetsAt(ctx, topic.Name, times[i]) })
		}
		asked.Wait()
		for _, i := range some {
			if errs[i] != nil {
				return nil, errs[i]
			}
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, i := range missing {
		past.at[times[i].Unix()] = out[i]
	}
	if len(past.at) > 2*timelineBars { // the intervals have moved on
		wanted := map[int64]bool{}
		for _, at := range times {
			wanted[at.Unix()] = true
		}
		maps.DeleteFunc(past.at, func(at int64, _ map[int32]int64) bool { return !wanted[at] })
	}
	return out, nil
}

// oldestRecord returns the time of the first record of a topic, or zero if there is none.
func (t *Counter) oldestRecord(ctx context.Context, topic string) (time.Time, error) {
	first, err := t.client.Conn.Admin.ListOffsetsAfterMilli(ctx, 0, topic)
	if err != nil && len(first) == 0 {
		return time.Time{}, t.client.Conn.Failed("list offsets", err)
	}
	var oldest time.Time
	first.Each(func(o kadm.ListedOffset) {
		if at := time.UnixMilli(o.Timestamp); o.Err == nil && o.Timestamp > 0 && (oldest.IsZero() || at.Before(oldest)) {
			oldest = at
		}
	})
	return oldest, nil
}
