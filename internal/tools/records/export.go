package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/shell"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recordfile"
	"klamm/internal/tools/records/batches"
)

const exportFetchBytes = 4 << 20

var errNoRecords = fmt.Errorf("no records: %w", kerr.RequestTimedOut)

// Export reads the committed records that a topic had at one moment. It does not use a consumer of the client library,
// which hides its progress over offsets without records, and changes timestamps after the year 2262.
type Export struct {
	// Held are the partitions in which an open transaction ends the export before the end of the log.
	Held []int32

	leaders     *topicLeaders
	from, until []int64 // by partition
	ends        []int64 // the same, with the records from an open transaction on
	all, passed int64   // offsets
	job         string  // what messages call it
}

// NewExport finds the first offset and the end of each partition. The timeout applies to each request.
func NewExport(ctx context.Context, c *ops.Client, topic string, timeout time.Duration) (*Export, error) {
	leaders, err := findLeaders(ctx, c, topic, timeout)
	if err != nil {
		return nil, err
	}
	e := &Export{leaders: leaders, job: "export"}
	var failed int32
	err = leaders.retry(ctx, func(ctx context.Context) (err error) {
		failed, err = e.findBounds(ctx)
		return err
	})
	if err != nil {
		return nil, e.unreadable(failed, err)
	}
	return e, nil
}

func (e *Export) findBounds(ctx context.Context) (failed int32, err error) {
	*e = Export{leaders: e.leaders, job: e.job}
	adm, topic := e.leaders.c.Conn.Admin, e.leaders.topic.Topic
	starts, _ := adm.ListStartOffsets(ctx, topic) // after an error, partitions are absent
	ends, _ := adm.ListEndOffsets(ctx, topic)     // first, so that new records do not look like a transaction
	stables, _ := adm.ListCommittedOffsets(ctx, topic)
	for p := range int32(len(e.leaders.topic.Partitions)) {
		start, hasStart := starts.Lookup(topic, p)
		end, hasEnd := ends.Lookup(topic, p)
		stable, hasStable := stables.Lookup(topic, p)
		if !hasStart || !hasEnd || !hasStable {
			return p, kerr.LeaderNotAvailable
		}
		if err := cmp.Or(start.Err, end.Err, stable.Err); err != nil {
			return p, err
		}
		if stable.Offset < end.Offset {
			e.Held = append(e.Held, p)
		}
		e.from, e.until = append(e.from, start.Offset), append(e.until, stable.Offset)
		e.ends = append(e.ends, end.Offset)
		e.all += stable.Offset - start.Offset
	}
	return 0, nil
}

// AwaitTransactions waits until the transactions that hold partitions have ended, so that the export reaches the ends
// that the logs had at its start. After some time, Held has the partitions that still wait.
func (e *Export) AwaitTransactions(ctx context.Context, most time.Duration) error {
	var held heldBack
	for _, p := range e.Held {
		held.add(p, e.until[p], e.ends[p])
	}
	held.deadline = time.Now().Add(most)
	stable, err := held.await(ctx, e.leaders.c, e.leaders.topic.Topic)
	e.Held = slices.DeleteFunc(e.Held, func(p int32) bool {
		if stable[p] < e.ends[p] {
			return false
		}
		e.all, e.until[p] = e.all+e.ends[p]-e.until[p], e.ends[p]
		return true
	})
	return err
}

// within returns an export of some offsets of the same topic. It changes from.
func (e *Export) within(from, until []int64) *Export {
	part := &Export{leaders: e.leaders, from: from, until: until, job: e.job}
	for p := range from {
		part.all += max(until[p]-from[p], 0)
	}
	return part
}

// Partitions returns the number of partitions.
func (e *Export) Partitions() int { return len(e.from) }

// Progress returns the number of offsets that Run has passed, and that of all.
func (e *Export) Progress() (passed, all int64) { return e.passed, e.all }

// Run calls write for each record, by partition and offset. The record is only valid during the call.
func (e *Export) Run(ctx context.Context, write func(*recordfile.Record) error) error {
	before := e.leaders.c
	reader, err := before.Again(readsLargeBatches)
	if err != nil {
		return err
	}
	e.leaders.c = reader
	defer func() {
		e.leaders.c = before
		reader.Close()
	}()
	for p := range int32(len(e.from)) {
		for e.from[p] < e.until[p] {
			var fetched *kmsg.FetchResponseTopicPartition
			err := e.leaders.retry(ctx, func(ctx context.Context) (err error) {
				fetched, err = e.fetch(ctx, p)
				return err
			})
			if err != nil {
				return e.unreadable(p, err)
			}
			var writeErr error
			next, err := eachCommitted(fetched, e.from[p], e.until[p], func(r *recordfile.Record) error {
				writeErr = write(r)
				return writeErr
			})
			if err != nil {
				return cmp.Or(writeErr, e.unreadable(p, err))
			}
			e.passed += next - e.from[p]
			e.from[p] = next
		}
	}
	return nil
}

// fetch returns the next batches of a partition. It returns none only if compaction has left none.
func (e *Export) fetch(ctx context.Context, partition int32) (*kmsg.FetchResponseTopicPartition, error) {
	leader, err := e.leaders.leader(partition)
	if err != nil {
		return nil, err
	}
	topic, from := e.leaders.topic, map[int32]int64{partition: e.from[partition]}
	req := batches.FetchesByLeader(topic, from, exportFetchBytes)[topic.Partitions[partition].Leader]
	req.IsolationLevel, req.MinBytes, req.MaxWaitMillis = 1, 1, 500
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	compacted := strings.Contains(e.leaders.settings["cleanup.policy"], "compact")
	return fetchedPartition(resp, e.until[partition], compacted)
}

// fetchedPartition returns the one partition of a response, for a fetch below the offset until.
func fetchedPartition(resp *kmsg.FetchResponse, until int64, compacted bool) (*kmsg.FetchResponseTopicPartition, error) {
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 { // a quota has delayed it
		return nil, cmp.Or[error](kerr.ErrorForCode(resp.ErrorCode), kerr.RequestTimedOut)
	}
	p := &resp.Topics[0].Partitions[0]
	// An answer is also empty from a new leader that is behind, and while tiered storage is slow.
	isEnd := compacted && p.LastStableOffset >= until && resp.ThrottleMillis == 0
	if p.ErrorCode == 0 && len(p.RecordBatches) == 0 && !isEnd {
		return nil, errNoRecords
	}
	return p, kerr.ErrorForCode(p.ErrorCode)
}

func (e *Export) unreadable(partition int32, err error) error {
	topic := e.leaders.topic.Topic
	if errors.Is(err, kerr.OffsetOutOfRange) {
		next := "If retention has deleted them, raise it for that time."
		if e.job == "export" {
			next = "Export again. " + next
		}
		return &ops.Error{Text: fmt.Sprintf("records of partition %d of %s were deleted during the %s", partition, topic, e.job),
			Next: next, Cause: err}
	}
	if errors.Is(err, errNoRecords) {
		return &ops.Error{Kind: ops.TimedOut, Cause: err,
			Text: fmt.Sprintf("partition %d of %s sends no records from offset %d on, although it ends at offset %d",
				partition, topic, e.from[partition], e.until[partition]),
			Next: "Try a longer --timeout. To recognize a compacted topic, the " + e.job + " needs the permission DescribeConfigs."}
	}
	err = Unreadable(topic, partition, err)
	if own, ok := errors.AsType[*ops.Error](err); ok && own.Next == "" {
		own.Next = "See the leaders: " + shell.Command("klamm partition list", topic)
	}
	return err
}
