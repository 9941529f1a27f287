package records

import (
	"bytes"
	"cmp"
	"container/heap"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// newest keeps the newest records, within Last and MaxBytes of a read.
type newest struct {
	r       Read
	records byTime
	bytes   int
	err     error // of the meter
}

// add adds a record and removes the oldest ones above the limits. It returns false if there is no memory.
func (n *newest) add(ctx context.Context, rec *kgo.Record) bool {
	if n.r.Meter != nil {
		if rec, n.err = Keep(ctx, n.r.Meter, rec); n.err != nil {
			return false
		}
	}
	heap.Push(&n.records, rec)
	n.bytes += MemoryOf(rec)
	for n.records.Len() > n.r.Last || n.r.MaxBytes > 0 && n.bytes > n.r.MaxBytes && n.records.Len() > 1 {
		size := MemoryOf(heap.Pop(&n.records).(*kgo.Record))
		if n.bytes -= size; n.r.Meter != nil {
			n.r.Meter.Release(size)
		}
	}
	return true
}

// Keep reserves MemoryOf a record and returns a copy. The record itself would keep the memory of its whole batch.
func Keep(ctx context.Context, m Meter, rec *kgo.Record) (*kgo.Record, error) {
	if err := m.Reserve(ctx, MemoryOf(rec)); err != nil {
		return nil, err
	}
	out := *rec
	out.Key, out.Value, out.Headers = bytes.Clone(rec.Key), bytes.Clone(rec.Value), slices.Clone(rec.Headers)
	for i, h := range out.Headers {
		out.Headers[i].Key, out.Headers[i].Value = strings.Clone(h.Key), bytes.Clone(h.Value)
	}
	return &out, nil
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

// byTime is a heap with the oldest record on top.
type byTime []*kgo.Record

func (h byTime) Len() int      { return len(h) }
func (h byTime) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *byTime) Push(x any)   { *h = append(*h, x.(*kgo.Record)) }

func (h byTime) Less(i, j int) bool {
	if !h[i].Timestamp.Equal(h[j].Timestamp) {
		return h[i].Timestamp.Before(h[j].Timestamp)
	}
	return cmp.Or(cmp.Compare(h[i].Partition, h[j].Partition), cmp.Compare(h[i].Offset, h[j].Offset)) < 0
}

func (h *byTime) Pop() any {
	old := *h
	x := old[len(old)-1]
	*h = old[:len(old)-1]
	return x
}
