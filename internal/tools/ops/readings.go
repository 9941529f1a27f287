package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/klammapi"
)

// A group is also behind in the partitions of its topics in which it has no commit. kadm has an entry for each of them,
// so 2,000 groups with one commit in a topic of 2,000 partitions take gigabytes. Here these partitions are added up
// once for each topic.

// commit is a committed offset. It is negative for none.
type commit struct {
	partition int32
	code      int16
	offset    int64
}

// reading is the progress of a group in one topic.
type reading struct {
	topic   string
	commits []commit // after measure only the valid ones, by partition
	told    *toldLag // nil unless it is a share group

	behind    int64 // as far as the leaders have answered
	next, end int64 // summed over the commits
	isPartial bool  // the lag of a partition is not known
	unread    []klammapi.Position
	removed   []klammapi.OffsetRange // the offsets in Missed, until countMissed
	klammapi.OutOfRange
}

// partitionLag is the first unread record of a partition, and the number of records from there on.
type partitionLag struct {
	partition       int32
	offset, records int64
}

// extent has the records of a topic.
type extent struct {
	starts, ends map[int32]kadm.ListedOffset
	records      int64
	filled       []partitionLag // the partitions with records, the longest first
	isPartial    bool           // a leader has not answered
}

func newExtent(starts, ends map[int32]kadm.ListedOffset) *extent {
	e := &extent{starts: starts, ends: ends}
	for p, end := range ends {
		if end.Err != nil {
			e.isPartial = e.isPartial || !errors.Is(end.Err, kerr.UnknownTopicOrPartition)
		} else if n := e.recordsOf(p); n > 0 {
			e.records, e.filled = e.records+n, append(e.filled, partitionLag{partition: p, records: n})
		}
	}
	e.isPartial = e.isPartial || len(ends) == 0
	slices.SortFunc(e.filled, longestFirst)
	return e
}

func longestFirst(a, b partitionLag) int {
	return cmp.Or(cmp.Compare(b.records, a.records), cmp.Compare(a.partition, b.partition))
}

func (e *extent) recordsOf(partition int32) int64 {
	if start, ok := e.starts[partition]; ok && start.Err == nil {
		return max(e.ends[partition].Offset-start.Offset, 0)
	}
	return max(e.ends[partition].Offset, 0)
}

// knownOffset returns -1 for a failed request.
func knownOffset(o kadm.ListedOffset) int64 {
	if o.Err != nil {
		return -1
	}
	return o.Offset
}

// measure computes the lag, and the first unread records of at most some partitions with the longest lags. Its time
// does not depend on the number of the topic's partitions.
func (r *reading) measure(e *extent, positions int) {
	r.behind, r.isPartial = e.records, e.isPartial
	var lags []partitionLag
	valid := r.commits[:0]
	for _, c := range r.commits {
		switch end, ok := e.ends[c.partition]; {
		case !ok:
			r.isPartial = true
		case end.Err != nil:
		case c.code != 0:
			r.behind, r.isPartial = r.behind-e.recordsOf(c.partition), true
		case c.offset >= 0:
			start := knownOffset(e.starts[c.partition])
			r.Add(c.offset, start, end.Offset)
			r.removed = appendRemoved(r.removed, klammapi.Position{Topic: r.topic, Partition: c.partition, Offset: c.offset}, start)
			lag := max(end.Offset-c.offset, 0)
			r.behind += lag - e.recordsOf(c.partition)
			r.next, r.end, valid = r.next+c.offset, r.end+end.Offset, append(valid, c)
			if lag > 0 {
				lags = append(lags, partitionLag{c.partition, c.offset, lag})
			}
		}
	}
	r.commits = valid
	slices.SortFunc(r.commits, func(a, b commit) int { return cmp.Compare(a.partition, b.partition) })
	for _, p := range e.filled[:min(len(e.filled), len(r.commits)+positions)] {
		if _, found := committedIn(r.commits, p.partition); !found {
			lags = append(lags, p)
		}
	}
	if r.told != nil {
		r.behind, r.isPartial = r.told.records, r.told.isPartial
		lags = slices.DeleteFunc(lags, func(p partitionLag) bool {
			_, hasBegun := committedIn(r.commits, p.partition)
			return !hasBegun || r.behind == 0
		})
	}
	slices.SortFunc(lags, longestFirst)
	for _, p := range lags[:min(len(lags), positions)] {
		r.unread = append(r.unread, klammapi.Position{Topic: r.topic, Partition: p.partition, Offset: p.offset})
	}
}

// committedIn returns the offset of a partition in sorted commits.
func committedIn(commits []commit, partition int32) (offset int64, found bool) {
	at, found := slices.BinarySearchFunc(commits, partition, func(c commit, p int32) int { return cmp.Compare(c.partition, p) })
	if !found {
		return -1, false
	}
	return commits[at].offset, true
}

// behind returns the records that a group has not read, as far as the leaders have answered. It returns -1 instead of
// 0 if one has not.
func (g *listedGroup) behind() (total klammapi.Count) {
	isPartial := g.err != nil
	for _, r := range g.readings {
		total, isPartial = total+klammapi.Count(r.behind), isPartial || r.isPartial
	}
	if total == 0 && isPartial {
		return -1
	}
	return total
}

// askLags returns the groups whose coordinators answer, by name.
func (c *Client) askLags(ctx context.Context, scope groupScope) ([]listedGroup, error) {
	groups, err := c.askGroups(ctx, scope)
	if err != nil {
		return nil, err
	}
	var topics []string
	for _, g := range groups {
		for _, r := range g.readings {
			topics = append(topics, r.topic)
		}
	}
	b, err := c.boundsOfTopics(ctx, topics)
	if err != nil {
		return nil, err
	}
	measureAll(groups, b)
	c.countMissed(ctx, groups)
	if errors.Is(ctx.Err(), context.Canceled) { // others would miss the brokers that have not answered yet
		return nil, ctx.Err()
	}
	return groups, nil
}

// measureAll gives each reading one position, and all of them together PositionsMax more.
func measureAll(groups []listedGroup, b readBounds) {
	extents, more := map[string]*extent{}, klammapi.PositionsMax
	for _, g := range groups {
		for i := range g.readings {
			r := &g.readings[i]
			if b.isDeleted(r.topic) {
				r.commits = nil
				continue
			}
			if extents[r.topic] == nil {
				extents[r.topic] = newExtent(b.starts[r.topic], b.ends[r.topic])
			}
			r.measure(extents[r.topic], 1+more)
			more -= max(len(r.unread)-1, 0)
		}
	}
}
