package records

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/record"
	"klamm/internal/tools/recordfile"
	"klamm/internal/tools/records/batches"
)

// eachCommitted calls use for the committed records of a response with offsets from from up to until. It decodes one
// batch at a time. It returns the offset for the next fetch, which is until for an empty response.
func eachCommitted(p *kmsg.FetchResponseTopicPartition, from, until int64, use func(*recordfile.Record) error) (int64, error) {
	if len(p.RecordBatches) == 0 {
		return until, nil
	}
	pass := func(r *record.Record) error {
		if r.Offset < from || r.Offset >= until {
			return nil
		}
		headers, err := r.Headers()
		if err != nil {
			return err
		}
		return use(&recordfile.Record{Partition: p.Partition, Offset: r.Offset, Timestamp: r.Timestamp,
			Key: r.Key, Value: r.Value, Headers: headers})
	}
	aborts, next := batches.NewAborts(p.AbortedTransactions), from
	for raw, rest := batches.Cut(p.RecordBatches); raw != nil && next < until; raw, rest = batches.Cut(rest) {
		var err error
		if record.IsOldMessage(raw) {
			raw, _, err = record.ConvertMessages(raw)
		}
		for err == nil && len(raw) > 0 {
			var b record.Batch
			if b, raw, err = record.NextBatch(raw); err == nil {
				err = b.Validate()
			}
			if err == nil && aborts.IsCommitted(b) {
				err = b.ForEach(0, pass)
			}
			next = max(next, b.NextOffset())
		}
		if err != nil {
			return 0, err
		}
	}
	if next == from {
		return 0, fmt.Errorf("the leader sends no whole batch at offset %d", from)
	}
	return min(next, until), nil
}
