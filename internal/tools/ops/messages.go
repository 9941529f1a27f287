package ops

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/producer"
)

// Producer writes records to one topic.
type Producer struct {
	client *producer.Producer
	topic  string
}

// Producer returns a producer for an existing topic. With partition -1, the key chooses the partition.
func (c *Client) Producer(ctx context.Context, topic string, partition int32, opts ...kgo.Opt) (*Producer, error) {
	detail, err := c.topicDetail(ctx, topic)
	if err != nil {
		return nil, err
	}
	opts = append(c.Conn.Options(opts...), kgo.DefaultProduceTopic(topic))
	if partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	client, err := producer.New(batchBytes(c.visibleSettings(ctx, detail)), largestRecord, opts...)
	if err != nil {
		return nil, err
	}
	return &Producer{client, topic}, nil
}

const (
	largestBatch = 1_000_000
	// largestRecord is below the default of socket.request.max.bytes. Above that, a broker disconnects without a reason.
	largestRecord = 99 << 20
)

// batchBytes returns a size of batches that a topic accepts. If its limit is unknown, it returns Java's default.
func batchBytes(settings map[string]string) int {
	if limit, err := strconv.Atoi(settings["max.message.bytes"]); err == nil {
		return min(limit, largestBatch)
	}
	return producer.DefaultBatchBytes
}

// visibleSettings returns the settings of a topic, or none if the user may not see them or no broker answers.
func (c *Client) visibleSettings(ctx context.Context, topic kadm.TopicDetail) map[string]string {
	if !slices.Contains(topic.AuthorizedOperations, kadm.OpDescribeConfigs) { // the broker would log a denial
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	described, _ := c.Conn.Admin.DescribeTopicConfigs(ctx, topic.Topic)
	settings := map[string]string{}
	for _, resource := range described {
		for _, setting := range resource.Configs {
			settings[setting.Key] = setting.MaybeValue()
		}
	}
	return settings
}

// CheckWrite returns an error if the topic or the partition does not exist, or if the user may not write to the topic.
// Partition -1 stands for any.
func (c *Client) CheckWrite(ctx context.Context, topic string, partition int32) error {
	detail, err := c.topicDetail(ctx, topic)
	if err != nil {
		return err
	}
	if _, ok := detail.Partitions[partition]; !ok && partition >= 0 {
		return noPartition(topic, partition)
	}
	if !(&TopicReport{allowed: detail.AuthorizedOperations}).Allows("write") {
		return refused("write to", "topic "+topic, kerr.TopicAuthorizationFailed, "")
	}
	return nil
}

func noPartition(topic string, partition int32) error {
	return &Error{Kind: NotFound, Text: fmt.Sprintf("topic %s has no partition %d", topic, partition),
		Next: "See its partitions: " + shell.Command("klamm partition list", topic)}
}

// Produce writes a record and calls done with the outcome, in any order. It blocks while too many records are
// unanswered.
func (p *Producer) Produce(ctx context.Context, r *kgo.Record, done func(*kgo.Record, error)) {
	p.client.Produce(ctx, r, func(r *kgo.Record, err error) {
		if errors.Is(err, kgo.ErrRecordTimeout) || errors.Is(err, kerr.LeaderNotAvailable) { // at the timeout, the client reports its last error
			err = &Error{Kind: TimedOut, Text: "no broker accepted a record for topic " + p.topic + " in time",
				Next:  "If a disk is full, klamm doctor says so. See the leaders: " + shell.Command("klamm partition list", p.topic),
				Cause: err}
		} else if err != nil {
			err = refused("write to", "topic "+p.topic, err, "")
		}
		done(r, err)
	})
}

// Close waits for all records and ends the producer.
func (p *Producer) Close(ctx context.Context) error {
	err := p.client.Flush(ctx)
	p.client.Close()
	return err
}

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
	// Meter counts the memory of the console. It may be nil. With Last, the records count until it is closed. Otherwise
	// a record only counts during the call of yield.
	Meter *Meter
	// Outline is a result of TopicOutline, or nil. It saves the requests that its report needs, too.
	Outline *TopicReport

	fetchBytes int // limits the responses for the console further; 0 for no limit
}

// silence is how long Consume waits for records that should exist.
const silence = 5 * time.Second

// Consume calls yield for each record until it returns false, the end is reached, or ctx ends. Records of one partition
// come in order. With Last they come in the order of their time.
func (c *Client) Consume(ctx context.Context, r Read, yield func(*kgo.Record) bool) error {
	detail, err := c.detailFor(ctx, r)
	if err != nil {
		return err
	}
	began := time.Now()
	from, until, err := c.span(ctx, r, detail)
	if err != nil {
		return err
	}
	if len(from) == 0 {
		return nil
	}
	r.Since = cmp.Or(r.Since, began) // for startByTime
	read := c.read
	if c.forConsole() {
		if r.Meter == nil {
			r.Meter = c.Meter()
			defer r.Meter.Close()
		}
		r.MaxBytes = r.Meter.share(cmp.Or(r.MaxBytes, math.MaxInt), newestShare)
		read = func(ctx context.Context, r Read, from, until map[int32]int64, yield func(*kgo.Record) bool) error {
			return c.fetch(ctx, r, detail, from, until, yield)
		}
	}
	if r.Last == 0 {
		return read(ctx, r, from, until, yield)
	}
	present := maps.Clone(until)
	maps.DeleteFunc(present, func(p int32, end int64) bool { return from[p] >= end }) // only of interest with Follow
	kept := &newest{r: r}
	if len(present) > 0 {
		err = read(ctx, r, from, present, func(rec *kgo.Record) bool {
			return r.Among != nil && !r.Among(rec) || kept.add(ctx, rec)
		})
	}
	if err = cmp.Or(err, kept.err); err != nil {
		return err
	}
	for kept.records.Len() > 0 {
		if !yield(heap.Pop(&kept.records).(*kgo.Record)) {
			return nil
		}
	}
	if !r.Follow {
		return nil
	}
	r.Last = 0
	return read(ctx, r, until, nil, yield)
}

// readsLargeBatches lifts the library's limit of 100 MiB for a response. Only clients for records get it, because
// that limit also recognizes a port that speaks TLS.
var readsLargeBatches = kgo.BrokerMaxReadBytes(producer.MaxBytes)

// read is poll with a new consumer, which begins at the given offsets.
func (c *Client) read(ctx context.Context, r Read, from, until map[int32]int64, yield func(*kgo.Record) bool) error {
	at := map[int32]kgo.Offset{}
	var leaderless []int32
	for p, o := range from {
		if o == startByTime {
			leaderless = append(leaderless, p)
		} else {
			at[p] = kgo.NewOffset().At(o)
		}
	}
	login := watchLogin(ctx)
	defer login.stop(nil)
	opts := c.Conn.Options(kgo.WithHooks(login), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: at}),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.KeepControlRecords(), readsLargeBatches)
	if r.Committed {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	adding, ctx := errgroup.WithContext(login.ctx)
	adding.Go(func() error { return c.addWhenLed(ctx, client, r, leaderless) })
	err = c.poll(ctx, client, r, from, until, yield)
	login.stop(nil)
	return cmp.Or(login.refusal(c), adding.Wait(), err)
}

func (c *Client) detailFor(ctx context.Context, r Read) (kadm.TopicDetail, error) {
	if r.Outline != nil {
		return r.Outline.detail, nil
	}
	detail, err := c.topicDetail(ctx, r.Topic)
	return detail, asRefused("read", r.Topic, err)
}

// asRefused replaces a refusal to describe a topic by that of an action, for which that permission is not enough.
func asRefused(action, topic string, err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return refused(action, "topic "+topic, kerr.TopicAuthorizationFailed, "")
	}
	return err
}

// boundsFor returns the first offsets and the ends of the partitions whose leaders answer.
func (c *Client) boundsFor(ctx context.Context, r Read) (starts, ends kadm.ListedOffsets, err error) {
	if r.Outline != nil && !r.Committed {
		b := r.Outline.bounds()
		return b.starts, b.ends, b.err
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

// startByTime stands for the offset of the first record at or after Read.Since. It is looked up when the partition has
// a leader. It is beyond the end of every log, so a fetch from there returns no records.
const startByTime = math.MaxInt64

// startWithoutLeader returns the first offset to follow in a partition whose offsets are not known.
func (r Read) startWithoutLeader() int64 {
	if r.New || r.Last > 0 || !r.Since.IsZero() {
		return startByTime
	}
	return max(r.Offset, 0)
}

// span returns the first offset to read for each partition with records to read, and the present end offsets.
func (c *Client) span(ctx context.Context, r Read, detail kadm.TopicDetail) (from, until map[int32]int64, err error) {
	if _, ok := detail.Partitions[r.Partition]; r.Partition >= 0 && !ok {
		return nil, nil, &Error{Kind: NotFound, Text: fmt.Sprintf("topic %s has no partition %d, it has %s", r.Topic, r.Partition, klammapi.Plural(len(detail.Partitions), "partition"))}
	}
	starts, ends, err := c.boundsFor(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	var after kadm.ListedOffsets
	if !r.Since.IsZero() {
		if after, err = ListOffsetsAt(ctx, c.Conn.Admin, r.Since, r.Topic); err != nil && len(after) == 0 {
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
		if known := hasStart && hasEnd && (hasThen || r.Since.IsZero()); !known {
			if r.Follow {
				from[p], until[p] = r.startWithoutLeader(), startByTime
			} else if r.Skipped != nil {
				r.Skipped(p)
			}
			continue
		}
		if err := cmp.Or(start.Err, end.Err, then.Err); err != nil {
			return nil, nil, unreadable(r.Topic, p, err)
		}
		longest = max(longest, end.Offset)
		first := max(start.Offset, min(r.Offset, end.Offset))
		switch o, ok := after.Lookup(r.Topic, p); {
		case r.New:
			first = end.Offset
		case ok && o.Offset >= 0:
			first = o.Offset
		case !r.Since.IsZero():
			first = end.Offset
		}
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
	return from, until, checkNoTime(r.Offset, longest, time.Now())
}

// startOfLast returns the offset from which to look for the last n records of a partition. Compaction and transactions
// leave gaps, so it leaves room for twice as many.
func startOfLast(n int, end int64) int64 { return end - 2*int64(n) - 10 }

// poll reads until each partition has reached its offset in until. If r.Follow is set, it does not end.
func (c *Client) poll(ctx context.Context, client *kgo.Client, r Read, from, until map[int32]int64,
	yield func(*kgo.Record) bool) error {
	left, next, quiet := maps.Clone(until), maps.Clone(from), time.Duration(0)
	endless := r.Follow && r.Last == 0
	for endless || len(left) > 0 {
		wait, cancel := ctx, context.CancelFunc(func() {})
		if !endless {
			wait, cancel = context.WithTimeout(ctx, quietStep)
		}
		fetches := client.PollFetches(wait)
		silent := wait.Err() != nil
		cancel()
		if ctx.Err() == nil && silent && fetches.NumRecords() == 0 {
			c.dropEmptyRests(ctx, r.Topic, next, left)
			quiet += quietStep
			if len(left) > 0 && quiet >= silence {
				return silentPartition(r.Topic, left, until)
			}
			continue
		}
		quiet = 0
		if ctx.Err() != nil {
			if endless && errors.Is(ctx.Err(), context.Canceled) {
				return nil
			}
			return c.Conn.Failed("read "+r.Topic, ctx.Err())
		}
		if failed := fetches.Errors(); len(failed) > 0 {
			return unreadable(failed[0].Topic, failed[0].Partition, failed[0].Err)
		}
		for it := fetches.RecordIter(); !it.Done(); {
			rec := it.Next()
			next[rec.Partition] = rec.Offset + 1
			end, open := left[rec.Partition]
			if !endless && (!open || rec.Offset >= end) {
				delete(left, rec.Partition)
				continue
			}
			if !rec.Attrs.IsControl() && !yield(rec) {
				return nil
			}
			if !endless && rec.Offset+1 >= end {
				delete(left, rec.Partition)
			}
		}
	}
	return nil
}

// quietStep is the time without records after which a read asks whether there are any.
const quietStep = 500 * time.Millisecond

// dropEmptyRests removes the partitions from ends that have no record from their next offset on. Compaction can leave
// an empty batch at the end of a log, which the client library does not show.
func (c *Client) dropEmptyRests(ctx context.Context, topic string, next, ends map[int32]int64) {
	ctx, cancel := context.WithTimeout(ctx, quietStep)
	defer cancel()
	var rests []klammapi.OffsetRange
	for p, end := range ends {
		rests = append(rests, klammapi.OffsetRange{Topic: topic, Partition: p, From: next[p], To: end})
	}
	counts := c.countEach(ctx, rests)
	for _, rest := range rests {
		if counts.Sum(rest).Records == 0 {
			delete(ends, rest.Partition)
		}
	}
}

// silentPartition returns the error for a read whose open partitions send no records.
func silentPartition(topic string, open, until map[int32]int64) error {
	p := slices.Min(slices.Collect(maps.Keys(open)))
	return &Error{Kind: TimedOut, Text: fmt.Sprintf("partition %d of %s sent no records for %v, although it ends at offset %d", p, topic, silence, until[p]),
		Next: "Its leader may not respond, or compaction may have removed its last records. See the leaders: " +
			shell.Command("klamm partition list", topic)}
}

// unreadable describes the error of a partition. It returns nil for nil.
func unreadable(topic string, partition int32, err error) error {
	if err == nil {
		return nil
	}
	return refused("read", fmt.Sprintf("partition %d of %s", partition, topic), err, "")
}
