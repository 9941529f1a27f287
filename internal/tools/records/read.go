// Package records reads, searches, writes, copies, exports and imports the records of topics. Its functions take the
// client whose connections and login they use.
package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/producer"
)

// Read selects the records of a topic to read.
type Read struct {
	Topic     string
	Partition int32     // -1: all
	Last      int       // the newest N records of the topic, by time; 0 for no limit
	MaxBytes  int       // with Last: fewer records if they are larger than this together; 0 for no limit
	Since     time.Time // records at or after it, if set
	Offset    int64     // from this offset in each partition; -1: from the oldest
	Follow    bool      // continue at the end
	New       bool      // with Follow: only new records
	Committed bool      // only records of committed transactions
	// Among selects the records of which Last takes the newest. It may be nil. With it, the whole topic is read.
	Among func(*kgo.Record) bool
	// Skipped is called for each partition that is left out, because no leader has reported its offsets. It may be nil.
	Skipped func(partition int32)
	// Held makes a read with Committed and without Follow wait for the transactions that are open at its start, for
	// TransactionWait. It is called for each partition in which one still hides records then. It may be nil.
	Held func(partition int32)
	// Idle is called before the read waits for records, which is the time to flush an output. It may be nil.
	Idle func()
	// Fetcher gets the records. If it is nil, a new consumer of the client library does.
	Fetcher Fetcher
	// Meter counts the records that the read keeps. It may be nil. With Last, they stay counted after the read.
	Meter Meter
	// Outline is a result of TopicOutline, or nil. It saves the requests that its report needs, too.
	Outline *ops.TopicReport
}

// Fetcher gets records from the leaders of a topic.
type Fetcher interface {
	// Fetch calls yield for each record of a span until it returns false, the end is reached, or ctx ends. Records of one
	// partition come in order. The end of ctx is no error for a span without an end.
	Fetch(ctx context.Context, s Span, yield func(*kgo.Record) bool) error
}

// Span is the offsets of a topic that a Fetcher gets.
type Span struct {
	Topic     kadm.TopicDetail
	From      map[int32]int64 // the first offset of each partition to read, or StartByTime
	Until     map[int32]int64 // the offsets after the last records; nil if the read does not end
	Since     time.Time       // the start of the partitions with StartByTime
	Committed bool            // leaves out aborted records, and waits at an open transaction
	// ResponseBytes is the size beyond which a response is fetched in vain; 0 if that is not known.
	ResponseBytes int
	Idle          func() // as in Read
}

func (r Read) fetcher(c *ops.Client) Fetcher { return cmp.Or[Fetcher](r.Fetcher, consumer{c}) }

func (r Read) span(topic kadm.TopicDetail, from, until map[int32]int64) Span {
	return Span{Topic: topic, From: from, Until: until, Since: r.Since, Committed: r.Committed, Idle: r.Idle}
}

// Meter counts and limits the memory of one read.
type Meter interface {
	// Reserve counts n bytes. It may wait for them.
	Reserve(ctx context.Context, n int) error
	Release(n int)
	// KeptMax returns the bytes that the records which wait for their turn may have together.
	KeptMax() int
}

// Silence is how long Consume waits for records that should exist.
const Silence = 5 * time.Second

// Consume calls yield for each record until it returns false, the end is reached, or ctx ends. Records of one partition
// come in order. With Last they come in the order of their time.
func Consume(ctx context.Context, c *ops.Client, r Read, yield func(*kgo.Record) bool) error {
	detail, err := detailFor(ctx, c, r)
	if err != nil {
		return err
	}
	began := time.Now()
	var held heldBack
	from, until, err := offsetsFor(ctx, c, r, detail, &held)
	if err != nil || len(from)+len(held.from) == 0 {
		return err
	}
	r.Since = cmp.Or(r.Since, began) // for StartByTime
	fetcher := r.fetcher(c)
	present := maps.Clone(until)
	maps.DeleteFunc(present, func(p int32, end int64) bool { return from[p] >= end }) // only of interest with Follow
	fetchPresent := func(yield func(*kgo.Record) bool) (err error) {
		goOn := true
		if len(present) > 0 {
			err = fetcher.Fetch(ctx, r.span(detail, from, present), func(rec *kgo.Record) bool {
				goOn = yield(rec)
				return goOn
			})
		}
		if err != nil || !goOn {
			return err
		}
		return held.fetch(ctx, c, r, detail, yield)
	}
	switch {
	case r.Last == 0 && r.Follow:
		return fetcher.Fetch(ctx, r.span(detail, from, nil), yield)
	case r.Last == 0:
		return fetchPresent(yield)
	}
	if r.Meter != nil {
		r.MaxBytes = min(cmp.Or(r.MaxBytes, math.MaxInt), r.Meter.KeptMax())
	}
	kept := &newest{r: r}
	err = fetchPresent(func(rec *kgo.Record) bool { return r.Among != nil && !r.Among(rec) || kept.add(ctx, rec) })
	if err = cmp.Or(err, kept.err); err != nil {
		return err
	}
	if goOn, err := kept.each(ctx, fetcher, detail, yield); !goOn || !r.Follow {
		return err
	}
	return fetcher.Fetch(ctx, r.span(detail, until, nil), yield)
}

// readsLargeBatches lifts the library's limit of 100 MiB for a response. Only clients for records get it, because
// that limit also recognizes a port that speaks TLS.
var readsLargeBatches = kgo.BrokerMaxReadBytes(producer.MaxBytes)

func detailFor(ctx context.Context, c *ops.Client, r Read) (kadm.TopicDetail, error) {
	if r.Outline != nil {
		return r.Outline.Detail(), nil
	}
	detail, err := c.TopicDetail(ctx, r.Topic)
	return detail, asRefused("read", r.Topic, err)
}

// asRefused replaces a refusal to describe a topic by that of an action, for which that permission is not enough.
func asRefused(action, topic string, err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return ops.Refused(action, "topic "+topic, kerr.TopicAuthorizationFailed, "")
	}
	return err
}

// boundsFor returns the first offsets and the ends of the partitions whose leaders answer.
func boundsFor(ctx context.Context, c *ops.Client, r Read) (starts, ends kadm.ListedOffsets, err error) {
	if r.Outline != nil && !r.Committed {
		return r.Outline.Bounds()
	}
	if starts, err = c.Conn.Admin.ListStartOffsets(ctx, r.Topic); err != nil && len(starts) == 0 {
		return nil, nil, c.Conn.Failed("list offsets", err)
	}
	list := c.Conn.Admin.ListEndOffsets
	if r.Committed {
		list = c.Conn.Admin.ListCommittedOffsets
	}
	if ends, err = list(ctx, r.Topic); err != nil && len(ends) == 0 {
		return nil, nil, c.Conn.Failed("list offsets", err)
	}
	return starts, ends, nil
}

// StartByTime stands for the offset of the first record at or after Read.Since. It is looked up when the partition has
// a leader. It is beyond the end of every log, so a fetch from there returns no records.
const StartByTime = math.MaxInt64

// startWithoutLeader returns the first offset to follow in a partition whose offsets are not known.
func (r Read) startWithoutLeader() int64 {
	if r.New || r.Last > 0 || !r.Since.IsZero() {
		return StartByTime
	}
	return max(r.Offset, 0)
}

// offsetsFor returns the first offset to read for each partition with records to read, and the present end offsets.
// If r has Held, it adds the offsets from open transactions on to held.
func offsetsFor(ctx context.Context, c *ops.Client, r Read, detail kadm.TopicDetail,
	held *heldBack) (from, until map[int32]int64, err error) {
	if _, ok := detail.Partitions[r.Partition]; r.Partition >= 0 && !ok {
		return nil, nil, &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("topic %s has no partition %d, it has %s", r.Topic, r.Partition, klammapi.Plural(len(detail.Partitions), "partition"))}
	}
	var watermarks kadm.ListedOffsets
	awaits := r.Held != nil && r.Committed && !r.Follow
	if awaits { // first, so that new records do not look like a transaction
		if watermarks, err = c.Conn.Admin.ListEndOffsets(ctx, r.Topic); err != nil && len(watermarks) == 0 {
			return nil, nil, c.Conn.Failed("list offsets", err)
		}
	}
	starts, ends, err := boundsFor(ctx, c, r)
	if err != nil {
		return nil, nil, err
	}
	var after kadm.ListedOffsets
	if !r.Since.IsZero() {
		if after, err = ops.ListOffsetsAt(ctx, c.Conn.Admin, r.Since, r.Topic); err != nil && len(after) == 0 {
			return nil, nil, c.Conn.Failed("list offsets", err)
		}
	}
	from, until = map[int32]int64{}, map[int32]int64{}
	longest := int64(-1)
	for p := range detail.Partitions {
		if r.Partition >= 0 && p != r.Partition {
			continue
		}
		start, hasStart := starts.Lookup(r.Topic, p)
		end, hasEnd := ends.Lookup(r.Topic, p)
		then, hasThen := after.Lookup(r.Topic, p)
		watermark, hasWatermark := watermarks.Lookup(r.Topic, p)
		if known := hasStart && hasEnd && (hasThen || r.Since.IsZero()) && hasWatermark == awaits; !known {
			if r.Follow {
				from[p], until[p] = r.startWithoutLeader(), StartByTime
			} else if r.Skipped != nil {
				r.Skipped(p)
			}
			continue
		}
		if err := cmp.Or(start.Err, end.Err, then.Err, watermark.Err); err != nil {
			return nil, nil, Unreadable(r.Topic, p, err)
		}
		last := max(end.Offset, watermark.Offset)
		longest = max(longest, last)
		first := max(start.Offset, min(r.Offset, last))
		switch o, ok := after.Lookup(r.Topic, p); {
		case r.New:
			first = end.Offset
		case ok && o.Offset >= 0:
			first = o.Offset
		case !r.Since.IsZero():
			first = last
		}
		held.add(p, max(first, end.Offset), watermark.Offset)
		if r.Last > 0 && r.Among == nil {
			first = max(first, startOfLast(r.Last, end.Offset))
		}
		if first < end.Offset || r.Follow {
			from[p], until[p] = first, end.Offset
		}
	}
	if longest < 0 {
		return from, until, nil
	}
	return from, until, ops.CheckNoTime(r.Offset, longest, time.Now())
}

// startOfLast returns the offset from which to look for the last n records of a partition. Compaction and transactions
// leave gaps, so it leaves room for twice as many.
func startOfLast(n int, end int64) int64 { return end - 2*int64(n) - 10 }

// SilentPartition returns the error for a read whose open partitions send no records.
func SilentPartition(topic string, open, until map[int32]int64) error {
	p := slices.Min(slices.Collect(maps.Keys(open)))
	return &ops.Error{Kind: ops.TimedOut, Text: fmt.Sprintf("partition %d of %s sent no records for %v, although it ends at offset %d", p, topic, Silence, until[p]),
		Next: "Its leader may not respond, or compaction may have removed its last records. See the leaders: " +
			shell.Command("klamm partition list", topic)}
}

// Unreadable describes the error of a partition. It returns nil for nil.
func Unreadable(topic string, partition int32, err error) error {
	if err == nil {
		return nil
	}
	return ops.Refused("read", fmt.Sprintf("partition %d of %s", partition, topic), err, "")
}
