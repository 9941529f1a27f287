package records

import (
	"bytes"
	"cmp"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/protocol/record"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recordfile"
)

// chunkBytes is the memory of the records that a copy collects before it writes them.
const chunkBytes = 4 << 20

// errStopped ends a read at the limit of a copy.
var errStopped = errors.New("the copy has reached its limit")

// CopyRequest selects records, and says how they are written to another topic.
type CopyRequest struct {
	// Read selects the records by Topic, Partition, Since, Offset, Last and Among.
	Read Read
	// Selects is the filter. The record is only valid during the call. An error ends the copy at that record.
	Selects func(*kgo.Record) (bool, error)
	Limit   int // 0 for none
	// Resume is the Rest of an earlier copy. It replaces the selection of Read.
	Resume []string

	To             string
	Partitioner    Partitioner // "" lets the copy choose
	KeepTimestamps bool
	// Registry tells the schemas of the records, which must be like those of the target unless AllowsMixing is set.
	Registry     *ops.Registry
	AllowsMixing bool
	Codec        record.Codec

	Timeout time.Duration // for each request
	Now     func() time.Time
}

// Copy appends the committed records that a topic had at one moment to a topic. It reads like an export, and writes
// like an import. Its whole state is a copyRest, so a later command can go on from any point.
type Copy struct {
	CopyRequest
	// Checked and Selected count the records of the last call of Count or Run.
	Checked, Selected int
	// After an error of Run, Refused reports whether one record is its cause.
	Refused bool

	source  *Export
	target  *Import
	rest    copyRest
	reading *Export // the present pass over rest
	tally   copyTally
	check   copyCheck
	deleted int64 // offsets of Resume that the source no longer has

	chunk     []outgoing // records of one partition that wait to be written
	chunkSize int
}

// outgoing is a record for the target. Its Offset is that in the source.
type outgoing struct {
	recordfile.Record
	source int32
}

// NewCopy prepares a copy, and fixes its end. It changes nothing.
func NewCopy(ctx context.Context, c *ops.Client, r CopyRequest) (_ *Copy, err error) {
	cp := &Copy{CopyRequest: r}
	if cp.source, err = NewExport(ctx, c, r.Read.Topic, r.Timeout); err != nil {
		return nil, asRefused("read", r.Read.Topic, err)
	}
	cp.source.job = "copy"
	if r.Read.Partition >= 0 {
		cp.source.Held = slices.DeleteFunc(cp.source.Held, func(p int32) bool { return p != r.Read.Partition })
	}
	if err := cp.source.AwaitTransactions(ctx, min(r.Timeout, TransactionWait)); err != nil {
		return nil, err
	}
	if cp.target, err = NewImport(ctx, c, r.To, r.Codec, r.Timeout); err != nil {
		return nil, asRefused("write to", r.To, err)
	}
	if cp.target.leaders.topic.IsInternal {
		return nil, &ops.Error{Kind: ops.Usage, Text: r.To + " is an internal topic, which only the brokers write", Next: "Name another one."}
	}
	if len(r.Resume) > 0 {
		err = cp.resume()
	} else {
		err = cp.begin(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	if err := cp.examineTarget(ctx, c); err != nil {
		return nil, err
	}
	if m := cp.rest.mark; m != nil && (m.partitioner != cp.Partitioner || m.targets != cp.target.Partitions()) {
		cp.rest.mark, cp.tally.repeats = nil, true
	}
	return cp, nil
}

// begin finds the offsets that Read selects.
func (cp *Copy) begin(ctx context.Context, c *ops.Client) (err error) {
	r, source := cp.Read, cp.source
	if int(r.Partition) >= source.Partitions() {
		return ops.NoPartition(r.Topic, r.Partition)
	}
	var since map[int32]int64
	if !r.Since.IsZero() {
		lookup, cancel := context.WithTimeout(ctx, cp.Timeout)
		defer cancel()
		if since, err = c.OffsetsAt(lookup, r.Topic, r.Since); err != nil {
			return err
		}
	}
	cp.rest = newCopyRest(ops.IDText(source.leaders.topic.ID), source.Partitions())
	for p := range int32(source.Partitions()) {
		if r.Partition >= 0 && p != r.Partition {
			continue
		}
		first, known := since[p]
		if !known && !r.Since.IsZero() {
			return &ops.Error{Kind: ops.TimedOut, Text: fmt.Sprintf("no leader of partition %d of %s answers", p, r.Topic),
				Next: "See the leaders: " + shell.Command("klamm partition list", r.Topic)}
		}
		cp.rest.from[p], cp.rest.until[p] = max(source.from[p], r.Offset, first), source.ends[p]
	}
	if err := ops.CheckNoTime(r.Offset, slices.Max(source.ends), cp.Now()); err != nil || r.Last == 0 {
		return err
	}
	return cp.keepNewest(ctx)
}

// keepNewest narrows the rest to the records of Read.Last.
func (cp *Copy) keepNewest(ctx context.Context) error {
	r, rest := cp.Read, &cp.rest
	for p := range rest.from {
		if r.Among == nil {
			rest.from[p] = max(rest.from[p], startOfLast(r.Last, cp.readableEnd(int32(p))))
		}
	}
	var kept entries
	err := cp.read(ctx, func(_ *recordfile.Record, rec *kgo.Record) error {
		if r.Among == nil || r.Among(rec) {
			if heap.Push(&kept, entryOf(rec)); len(kept) > r.Last {
				heap.Pop(&kept)
			}
		}
		return nil
	})
	if err != nil || len(kept) == 0 {
		return err
	}
	for p := range rest.from {
		rest.from[p] = max(rest.from[p], cp.readableEnd(int32(p)))
	}
	for _, e := range kept {
		rest.from[e.partition] = min(rest.from[e.partition], e.offset)
	}
	rest.oldest = new(kept[0])
	return nil
}

// resume takes over the rest of an earlier copy, if the source still has its offsets.
func (cp *Copy) resume() (err error) {
	source, topic := cp.source, cp.Read.Topic
	if cp.rest, err = parseCopyRest(cp.Resume, ops.IDText(source.leaders.topic.ID), source.Partitions()); err != nil {
		return err
	}
	for p, until := range cp.rest.until {
		from := &cp.rest.from[p]
		if *from < until && until > source.ends[p] {
			return &ops.Error{Text: fmt.Sprintf("partition %d of %s ends at offset %d, but it had reached %d when the copy began",
				p, topic, source.ends[p], until), Next: "Try again in a moment. If it has lost records, copy without --resume."}
		}
		if start := min(source.from[p], until); *from < start {
			cp.deleted, *from = cp.deleted+start-*from, start
		}
	}
	return nil
}

// readableEnd returns the end of the rest in a partition, or the offset of an open transaction before it.
func (cp *Copy) readableEnd(p int32) int64 { return min(cp.rest.until[p], cp.source.until[p]) }

// read passes the committed records of the rest, as they are stored and for a filter. Both are only valid during the
// call.
func (cp *Copy) read(ctx context.Context, use func(*recordfile.Record, *kgo.Record) error) error {
	until := make([]int64, len(cp.rest.until))
	for p := range until {
		until[p] = cp.readableEnd(int32(p))
	}
	cp.reading = cp.source.within(slices.Clone(cp.rest.from), until)
	var rec kgo.Record
	return cp.reading.Run(ctx, func(r *recordfile.Record) error {
		rec = kgo.Record{Topic: cp.Read.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: time.UnixMilli(r.Timestamp),
			Key: r.Key, Value: r.Value, Headers: rec.Headers[:0]}
		for _, h := range r.Headers {
			rec.Headers = append(rec.Headers, kgo.RecordHeader(h))
		}
		return use(r, &rec)
	})
}

// Progress returns the number of offsets that Count or Run has passed, and that of all.
func (cp *Copy) Progress() (passed, all int64) { return cp.reading.Progress() }

// Copied returns the number of records that the target has confirmed, and that of the further ones that it may have.
func (cp *Copy) Copied() (confirmed, inDoubt int) { return cp.target.Written, cp.target.InDoubt }

// selects counts a record, and returns its partition in the target, or -1 if it is not to be copied.
func (cp *Copy) selects(ctx context.Context, r *recordfile.Record, rec *kgo.Record) (target int32, err error) {
	target = cp.Partitioner.place(r, cp.target.Partitions())
	if cp.rest.excludes(rec, target) {
		return -1, nil
	}
	cp.Checked++
	stored := *rec // the filter decodes it
	switch selected, err := cp.Selects(rec); {
	case err != nil:
		return -1, cp.atRecord(r.Partition, r.Offset, err)
	case !selected:
		return -1, nil
	}
	if err := cp.checkFit(ctx, &stored, target); err != nil {
		return -1, cp.atRecord(r.Partition, r.Offset, err)
	}
	cp.Selected++
	cp.count(r)
	return target, nil
}

// Count reads the records, and writes none. It calls progress now and then.
func (cp *Copy) Count(ctx context.Context, progress func()) error {
	cp.restartCounts()
	err := cp.read(ctx, func(r *recordfile.Record, rec *kgo.Record) error {
		if _, err := cp.selects(ctx, r, rec); err != nil {
			return err
		}
		return cp.passed(progress)
	})
	if errors.Is(err, errStopped) {
		return nil
	}
	return err
}

// passed ends the work for one record. It returns errStopped at the limit.
func (cp *Copy) passed(progress func()) error {
	const every = 256 // the clock is slower than a filter
	if cp.Checked%every == 0 {
		progress()
	}
	if cp.Limit > 0 && cp.Selected >= cp.Limit {
		return errStopped
	}
	return nil
}

// Run copies the records. It calls progress now and then. Whatever its outcome, Rest has the records that remain.
func (cp *Copy) Run(ctx context.Context, progress func()) error {
	cp.restartCounts()
	partition := int32(0)
	err := cp.read(ctx, func(r *recordfile.Record, rec *kgo.Record) error {
		// A chunk that an earlier copy has written in part must stay one, because its mark describes all of it.
		isDue := r.Partition != partition || cp.chunkSize >= chunkBytes
		if m := cp.rest.mark; m != nil && r.Partition == partition && partition == m.partition {
			isDue = r.Offset >= m.end
		}
		if isDue {
			if err := cp.flush(ctx, progress); err != nil {
				return err
			}
		}
		for ; partition < r.Partition; partition++ {
			cp.rest.advance(partition, cp.readableEnd(partition))
		}
		if len(cp.chunk) == 0 {
			cp.rest.advance(partition, r.Offset)
		}
		target, err := cp.selects(ctx, r, rec)
		if err != nil {
			return cp.stopAt(ctx, r, err, progress)
		}
		if target >= 0 {
			cp.collect(r, rec, target)
		}
		return cp.passed(progress)
	})
	if err != nil && !errors.Is(err, errStopped) {
		return err
	}
	atLimit := err != nil
	if err := cp.flush(ctx, progress); err != nil {
		return err
	}
	for p := range int32(len(cp.rest.from)) {
		if cp.rest.advance(p, cp.readableEnd(p)); atLimit {
			cp.rest.advance(p, cp.rest.until[p])
		}
	}
	return nil
}

// stopAt writes the records before one that the filter cannot judge, so that the rest begins with it.
func (cp *Copy) stopAt(ctx context.Context, r *recordfile.Record, cause error, progress func()) error {
	if cp.rest.mark != nil {
		return cause
	}
	if err := cp.flush(ctx, progress); err != nil {
		return err
	}
	cp.rest.advance(r.Partition, r.Offset)
	cp.Refused, cp.rest.refused = true, r.Partition
	return cause
}

// collect adds a record to the chunk.
func (cp *Copy) collect(r *recordfile.Record, rec *kgo.Record, target int32) {
	own := outgoing{Record: *r, source: r.Partition}
	own.Partition, own.Key, own.Value = target, bytes.Clone(r.Key), bytes.Clone(r.Value)
	for i, h := range own.Headers { // the list is not shared, but the values are
		own.Headers[i].Value = bytes.Clone(h.Value)
	}
	cp.chunk, cp.chunkSize = append(cp.chunk, own), cp.chunkSize+MemoryOf(rec)
}

// flush writes the chunk in the order of chunkMark. In the order of the source, most batches would have one record if
// keys choose the partitions.
func (cp *Copy) flush(ctx context.Context, progress func()) error {
	chunk := cp.chunk
	if len(chunk) == 0 {
		return nil
	}
	cp.chunk, cp.chunkSize = nil, 0
	source, end := chunk[0].source, chunk[len(chunk)-1].Offset+1
	if m := cp.rest.mark; m != nil && m.partition == source {
		end = max(end, m.end)
	}
	slices.SortStableFunc(chunk, func(a, b outgoing) int { return cmp.Compare(a.Partition, b.Partition) })
	before := cp.target.Written
	err := cp.write(ctx, chunk)
	if progress(); err == nil {
		cp.rest.advance(source, end)
		return nil
	}
	next := chunk[cp.target.Written-before] // an import always writes the first records
	if cp.Partitioner == SamePartition {
		cp.rest.advance(source, next.Offset)
	} else {
		cp.rest.mark = &chunkMark{partition: source, end: end, target: next.Partition, offset: next.Offset,
			partitioner: cp.Partitioner, targets: cp.target.Partitions()}
	}
	if own, ok := errors.AsType[*ops.Error](err); ok && isFaultOfRecord(own.Cause) && cp.target.InDoubt == 0 {
		cp.Refused, cp.rest.refused = true, source
	}
	return cp.atRecord(source, next.Offset, err)
}

func (cp *Copy) write(ctx context.Context, chunk []outgoing) error {
	now := cp.Now().UnixMilli()
	for i := range chunk {
		if !cp.KeepTimestamps {
			chunk[i].Timestamp = now
		}
		if err := cp.target.Add(ctx, &chunk[i].Record); err != nil {
			return err
		}
	}
	return cp.target.Flush(ctx)
}

// atRecord adds the place of a record to an error.
func (cp *Copy) atRecord(partition int32, offset int64, err error) error {
	e := ops.Error{Text: err.Error(), Cause: err}
	if own, ok := errors.AsType[*ops.Error](err); ok {
		e = *own
	}
	e.Text = fmt.Sprintf("at offset %d of partition %d of %s: %s", offset, partition, cp.Read.Topic, e.Text)
	return &e
}

// Rest returns the values for Resume, or nil if no offset remains.
func (cp *Copy) Rest() []string { return cp.rest.words() }

// RestAfterRefused is Rest without the refused record.
func (cp *Copy) RestAfterRefused() []string { return cp.rest.withoutRefused().words() }
