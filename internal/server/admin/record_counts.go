package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// The limits of one request. Each batch can be a read from the disk.
const (
	batchesCounted = 20_000
	countTimeout   = 500 * time.Millisecond // half of what the tools wait
)

func (s *Server) recordCounts(r *request) (any, error) {
	var ranges []klammapi.OffsetRange
	if err := json.Unmarshal(r.Body, &ranges); err != nil || len(ranges) > klammapi.PositionsMax {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest,
			Text: fmt.Sprintf("want a list of at most %d ranges of offsets", klammapi.PositionsMax)}
	}
	ctx, cancel := context.WithTimeout(r, countTimeout)
	defer cancel()
	counts, image := make([]*klammapi.RecordCount, len(ranges)), s.Topics.Image()
	for i, x := range ranges {
		tp := cluster.TopicPartition{Topic: x.Topic, Partition: x.Partition}
		log, here := s.Logs.Get(tp)
		if p, known := image.Partition(tp); here && known && p.Leader == s.Broker.ID && r.Sees(x.Topic) {
			n, exact := log.CountRecords(ctx, max(x.From, 0), x.To, batchesCounted/len(ranges))
			counts[i] = &klammapi.RecordCount{Records: klammapi.Count(n), Exact: exact}
		}
	}
	return counts, nil
}
