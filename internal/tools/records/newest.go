package records

import (
	"bytes"
	"cmp"
	"container/heap"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const (
	// newestBytes limits the contents that a read without a Meter keeps. It fetches the others again in their turn.
	newestBytes = 16 << 20
	// mostNewest limits the places of those.
	mostNewest = 4_000_000
)

// newest keeps the newest records, within Last and MaxBytes of a read.
type newest struct {
	r       Read
	records entries
	bytes   int   // of all records
	held    int   // of those whose content is in memory
	err     error // there is no memory
}

// entry is the place of a record in the order of time.
type entry struct {
	millis, offset  int64
	partition, size int32
	content         *kgo.Record // nil if it must be fetched again
}

func entryOf(rec *kgo.Record) entry {
	return entry{millis: rec.Timestamp.UnixMilli(), offset: rec.Offset, partition: rec.Partition}
}

func (e entry) isBefore(other entry) bool {
	return cmp.Or(cmp.Compare(e.millis, other.millis), cmp.Compare(e.partition, other.partition),
		cmp.Compare(e.offset, other.offset)) < 0
}

// add adds a record and removes the oldest ones above the limits. It returns false if there is no memory.
func (n *newest) add(ctx context.Context, rec *kgo.Record) bool {
	e, size := entryOf(rec), MemoryOf(rec)
	switch e.size = int32(min(size, math.MaxInt32)); {
	case len(n.records) == n.r.Last && e.isBefore(n.records[0]):
		return true
	case len(n.records) == mostNewest && n.r.Last > mostNewest:
		n.err = &ops.Error{Kind: ops.Usage, Next: "Choose the records with --since or --offset, which have no limit.",
			Text: fmt.Sprintf("--last sorts at most %s in memory", klammapi.Plural(mostNewest, "record"))}
	case n.r.Meter != nil:
		e.content, n.err = Keep(ctx, n.r.Meter, rec)
	case n.held+size <= newestBytes:
		e.content = cloneOf(rec)
	}
	if n.err != nil {
		return false
	}
	heap.Push(&n.records, e)
	n.count(e, 1)
	for len(n.records) > n.r.Last || n.r.MaxBytes > 0 && n.bytes > n.r.MaxBytes && len(n.records) > 1 {
		oldest := heap.Pop(&n.records).(entry)
		if n.count(oldest, -1); n.r.Meter != nil {
			n.r.Meter.Release(int(oldest.size))
		}
	}
	return true
}

func (n *newest) count(e entry, sign int) {
	if n.bytes += sign * int(e.size); e.content != nil {
		n.held += sign * int(e.size)
	}
}

// each passes on the records, the oldest first, and reports whether yield has taken all.
func (n *newest) each(ctx context.Context, by Fetcher, topic kadm.TopicDetail,
	yield func(*kgo.Record) bool) (goOn bool, err error) {
	for len(n.records) > 0 {
		var some []entry
		for size := 0; size < newestBytes && len(n.records) > 0; size += int(some[len(some)-1].size) {
			some = append(some, heap.Pop(&n.records).(entry))
		}
		if err := n.fetchContents(ctx, by, topic, some); err != nil {
			return false, err
		}
		for _, e := range some {
			if e.content != nil && !yield(e.content) { // retention or compaction may have removed it
				return false, nil
			}
		}
	}
	return true, nil
}

// fetchContents completes the entries that lack their records.
func (n *newest) fetchContents(ctx context.Context, by Fetcher, topic kadm.TopicDetail, some []entry) error {
	from, until, lacking := map[int32]int64{}, map[int32]int64{}, map[[2]int64]*entry{}
	for i, e := range some {
		if e.content != nil {
			continue
		}
		if first, has := from[e.partition]; !has || e.offset < first {
			from[e.partition] = e.offset
		}
		until[e.partition] = max(until[e.partition], e.offset+1)
		lacking[[2]int64{int64(e.partition), e.offset}] = &some[i]
	}
	if len(lacking) == 0 {
		return nil
	}
	return by.Fetch(ctx, n.r.span(topic, from, until), func(rec *kgo.Record) bool {
		if e := lacking[[2]int64{int64(rec.Partition), rec.Offset}]; e != nil {
			e.content = cloneOf(rec)
		}
		return true
	})
}

// Keep reserves MemoryOf a record and returns a copy.
func Keep(ctx context.Context, m Meter, rec *kgo.Record) (*kgo.Record, error) {
	if err := m.Reserve(ctx, MemoryOf(rec)); err != nil {
		return nil, err
	}
	return cloneOf(rec), nil
}

// cloneOf returns a copy of a record, which itself would keep the memory of its whole response.
func cloneOf(rec *kgo.Record) *kgo.Record {
	out := *rec
	out.Key, out.Value, out.Headers = bytes.Clone(rec.Key), bytes.Clone(rec.Value), slices.Clone(rec.Headers)
	for i, h := range out.Headers {
		out.Headers[i].Key, out.Headers[i].Value = strings.Clone(h.Key), bytes.Clone(h.Value)
	}
	return &out
}

// The approximate memory of a decoded record and of a header, without their bytes.
const (
	RecordMemory = 300
	HeaderMemory = 80
)

// MemoryOf returns the approximate memory of a record.
func MemoryOf(rec *kgo.Record) int {
	n := RecordMemory + len(rec.Key) + len(rec.Value)
	for _, h := range rec.Headers {
		n += HeaderMemory + len(h.Key) + len(h.Value)
	}
	return n
}

// entries is a heap with the oldest record on top.
type entries []entry

func (h entries) Len() int           { return len(h) }
func (h entries) Less(i, j int) bool { return h[i].isBefore(h[j]) }
func (h entries) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *entries) Push(x any)        { *h = append(*h, x.(entry)) }

func (h *entries) Pop() any {
	last := len(*h) - 1
	x := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return x
}
