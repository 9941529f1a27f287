package records

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/ops"
)

// copyRest is what a copy still has to read. As text it is the value of --resume, such as
//
//	0:120-500,2:0-80,id:Xnv73pwESBOBDDIJYCX8mA
type copyRest struct {
	topicID     string
	from, until []int64    // by partition
	oldest      *entry     // the place of the oldest record of Read.Last; nil for none
	mark        *chunkMark // nil unless a chunk is written in part
	refused     int32      // the partition of the refused record, if there is one
}

// chunkMark says how far the first records of a partition are written. A chunk is written by the partitions of the
// target, and in each of them by offset. So all records before target and offset, in that order, are written, and no
// others.
type chunkMark struct {
	partition int32
	end       int64 // of the chunk
	target    int32
	offset    int64
	// The mark only has its meaning while the records get the same partitions.
	partitioner Partitioner
	targets     int
}

func newCopyRest(topicID string, partitions int) copyRest {
	return copyRest{topicID: topicID, from: make([]int64, partitions), until: make([]int64, partitions)}
}

// excludes reports whether a record between the offsets of the rest does not belong to it.
func (r *copyRest) excludes(rec *kgo.Record, target int32) bool {
	if r.oldest != nil && entryOf(rec).isBefore(*r.oldest) {
		return true
	}
	m := r.mark
	return m != nil && rec.Partition == m.partition && rec.Offset < m.end &&
		(target < m.target || target == m.target && rec.Offset < m.offset)
}

// advance removes the offsets of a partition below one.
func (r *copyRest) advance(partition int32, to int64) {
	r.from[partition] = max(r.from[partition], to)
	if m := r.mark; m != nil && m.partition == partition && to >= m.end {
		r.mark = nil
	}
}

// withoutRefused returns the rest without the record that would be written next.
func (r copyRest) withoutRefused() *copyRest {
	if r.mark != nil {
		mark := *r.mark
		mark.offset++
		r.mark = &mark
	} else {
		r.from = slices.Clone(r.from)
		r.from[r.refused]++
	}
	return &r
}

// The forms of the items of a rest.
const (
	rangeForm  = "%d:%d-%d"
	oldestForm = "oldest:%d:%d:%d"
	markForm   = "written:%d:%d:%d:%d:%d:%s"
)

// itemsInWord keeps an argument below the 128 KiB that Linux allows.
const itemsInWord = 1000

// words returns the rest as arguments, or nil if it is empty.
func (r *copyRest) words() (words []string) {
	items := []string{"id:" + r.topicID}
	for p, from := range r.from {
		if from < r.until[p] {
			items = append(items, fmt.Sprintf(rangeForm, p, from, r.until[p]))
		}
	}
	if len(items) == 1 {
		return nil
	}
	if o := r.oldest; o != nil {
		items = append(items, fmt.Sprintf(oldestForm, o.millis, o.partition, o.offset))
	}
	if m := r.mark; m != nil {
		items = append(items, fmt.Sprintf(markForm, m.partition, m.end, m.target, m.offset, m.targets, m.partitioner))
	}
	// The id comes last, so that a command that was cut while it was pasted is refused.
	for some := range slices.Chunk(append(items[1:], items[0]), itemsInWord) {
		words = append(words, strings.Join(some, ","))
	}
	return words
}

// parseCopyRest parses the result of words, for a topic with an id and a number of partitions.
func parseCopyRest(words []string, topicID string, partitions int) (copyRest, error) {
	const next = "Use the whole command that the stopped copy has printed."
	r, items := newCopyRest(topicID, partitions), strings.Split(strings.Join(words, ","), ",")
	switch id, hasID := strings.CutPrefix(items[len(items)-1], "id:"); {
	case !hasID || len(id) != len(topicID):
		return r, &ops.Error{Kind: ops.Usage, Text: "--resume does not end with the id of a topic", Next: next}
	case id != topicID:
		return r, &ops.Error{Kind: ops.Usage, Text: "--resume is for another topic, or the topic was deleted and created again", Next: next}
	}
	for _, item := range items[:len(items)-1] {
		if !r.parseItem(item) {
			return r, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("--resume has %.60q, which does not fit this topic", item), Next: next}
		}
	}
	return r, nil
}

func (r *copyRest) parseItem(item string) bool {
	scans := func(form string, into ...any) bool {
		_, err := fmt.Sscanf(item+"\n", form+"\n", into...)
		return err == nil
	}
	var (
		p                   int32
		from, until, millis int64
		m                   chunkMark
	)
	switch {
	case scans(rangeForm, &p, &from, &until) && p >= 0 && int(p) < len(r.from) && 0 <= from && from < until:
		r.from[p], r.until[p] = from, until
	case scans(oldestForm, &millis, &p, &from):
		r.oldest = &entry{millis: millis, partition: p, offset: from}
	case scans(markForm, &m.partition, &m.end, &m.target, &m.offset, &m.targets, &m.partitioner):
		r.mark = &m
	default:
		return false
	}
	return true
}
