package records

import (
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/tools/recordfile"
	"klamm/internal/tools/records/batches"
)

// quietStep is the time without records after which a read asks whether there are any.
const quietStep = 500 * time.Millisecond

// signsOfLife notices the answers of leaders that give a poll no records: batches that are aborted or still being
// decoded, and the delays of quotas.
type signsOfLife struct {
	batches   atomic.Bool
	throttled atomic.Pointer[time.Time] // until then
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (s *signsOfLife) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	s.batches.Store(true)
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (s *signsOfLife) OnBrokerThrottle(_ kgo.BrokerMetadata, delay time.Duration, _ bool) {
	s.throttled.Store(new(time.Now().Add(delay)))
}

// seen reports whether there was one since the last call.
func (s *signsOfLife) seen() bool {
	until := s.throttled.Load()
	return s.batches.Swap(false) || until != nil && time.Now().Before(*until)
}

// passUnseen moves the next offsets over the batches that the client library does not show, and removes the partitions
// from ends that then have none left. Those are aborted batches, and the empty ones that compaction leaves. It reports
// whether it has moved any.
func (c consumer) passUnseen(ctx context.Context, s Span, next, ends map[int32]int64) (moved bool) {
	const probeBytes = 64 << 10 // little, because the link may be the reason
	ctx, cancel := context.WithTimeout(ctx, quietStep)
	defer cancel()
	topic, err := c.TopicDetail(ctx, s.Topic.Topic) // the leaders may have changed
	if err != nil {
		return false
	}
	for goOn := true; goOn; moved = moved || goOn {
		from := maps.Clone(next)
		maps.DeleteFunc(from, func(p int32, _ int64) bool { return ends[p] == 0 })
		goOn = false
		for leader, req := range batches.FetchesByLeader(topic, from, probeBytes) {
			if s.Committed {
				req.IsolationLevel = batches.ReadCommitted
			}
			resp, err := req.RequestWith(ctx, c.Conn.Kafka.Broker(int(leader)))
			if err != nil || len(resp.Topics) == 0 {
				continue
			}
			for _, p := range resp.Topics[0].Partitions {
				at := firstSeen(&p, from[p.Partition], ends[p.Partition])
				next[p.Partition], goOn = at, goOn || at > from[p.Partition]
				if at >= ends[p.Partition] {
					delete(ends, p.Partition)
				}
			}
		}
	}
	return moved
}

// firstSeen returns the offset up to which a response shows that a consumer gets no record.
func firstSeen(p *kmsg.FetchResponseTopicPartition, from, until int64) int64 {
	if len(p.RecordBatches) == 0 {
		return from
	}
	first := from
	next, err := eachCommitted(p, from, until, func(r *recordfile.Record) error {
		first = r.Offset
		return errors.New("found")
	})
	if err != nil {
		return first
	}
	return next
}
