package records

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/record"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records/batches"
)

const (
	outcomeFetchBytes = 1 << 20
	outcomeTimeout    = 3 * time.Second
	// An answer that can change is used for a while, so that not each record costs a request, or its timeout.
	pendingFor = 100 * time.Millisecond
	unknownFor = 10 * time.Second
)

// Outcomes looks up how the transactions of records have ended. A consumer with read_uncommitted is not told. So this
// fetches the same batches with read_committed, but only for the records that it is asked about.
type Outcomes struct {
	c       *ops.Client
	topic   string
	leaders *topicLeaders // nil before the first lookup
	known   map[int32]*outcomeRange
}

// outcomeRange is the answer for some offsets of a partition.
type outcomeRange struct {
	from, until int64
	aborted     [][2]int64 // the first and the last offsets of batches, in order
	others      Visibility
	expires     time.Time // unless others is Visible
}

// NewOutcomes returns the lookup for the records of a topic.
func NewOutcomes(c *ops.Client, topic string) *Outcomes {
	return &Outcomes{c: c, topic: topic, known: map[int32]*outcomeRange{}}
}

// Of returns the visibility of a record of a transaction, and Visible for all others.
func (o *Outcomes) Of(ctx context.Context, rec *kgo.Record) Visibility {
	if !rec.Attrs.IsTransactional() {
		return Visible
	}
	r := o.known[rec.Partition]
	if r == nil || rec.Offset < r.from || rec.Offset >= r.until || r.others != Visible && time.Now().After(r.expires) {
		var err error
		if r, err = o.lookUp(ctx, rec.Partition, rec.Offset); err != nil {
			r = &outcomeRange{until: StartByTime, others: UnknownOutcome, expires: time.Now().Add(unknownFor)}
		}
		o.known[rec.Partition] = r
	}
	i, _ := slices.BinarySearchFunc(r.aborted, rec.Offset, func(batch [2]int64, offset int64) int {
		return int(min(max(batch[1]-offset, -1), 1))
	})
	if i < len(r.aborted) && r.aborted[i][0] <= rec.Offset {
		return Aborted
	}
	return r.others
}

func (o *Outcomes) lookUp(ctx context.Context, partition int32, offset int64) (r *outcomeRange, err error) {
	if o.leaders == nil {
		if o.leaders, err = findLeaders(ctx, o.c, o.topic, outcomeTimeout); err != nil {
			return nil, err
		}
	}
	err = o.leaders.retry(ctx, func(ctx context.Context) error {
		topic := o.leaders.topic
		for leader, req := range batches.FetchesByLeader(topic, map[int32]int64{partition: offset}, outcomeFetchBytes) {
			req.IsolationLevel = batches.ReadCommitted
			resp, err := req.RequestWith(ctx, o.c.Conn.Kafka.Broker(int(leader)))
			if err == nil {
				r, err = outcomesIn(resp, offset)
			}
			return err
		}
		return kerr.LeaderNotAvailable
	})
	return r, err
}

// outcomesIn reads the response to a fetch from an offset.
func outcomesIn(resp *kmsg.FetchResponse, offset int64) (*outcomeRange, error) {
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 { // a quota has delayed it
		return nil, errNoRecords
	}
	p := &resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return nil, err
	}
	if p.LastStableOffset <= offset && offset < p.HighWatermark {
		return &outcomeRange{from: offset, until: p.HighWatermark, others: Pending, expires: time.Now().Add(pendingFor)}, nil
	}
	r, aborts := &outcomeRange{from: offset}, batches.NewAborts(p.AbortedTransactions)
	for raw, rest := batches.Cut(p.RecordBatches); raw != nil; raw, rest = batches.Cut(rest) {
		b, _, err := record.NextBatch(raw)
		if err != nil { // old messages have no transactions
			continue
		}
		if r.until = b.NextOffset(); !aborts.IsCommitted(b) {
			r.aborted = append(r.aborted, [2]int64{b.BaseOffset, b.LastOffset()})
		}
	}
	if r.until <= offset {
		return nil, errNoRecords
	}
	return r, nil
}
