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

// agesDecoded limits the time in which one request decodes batches. The client waits a second for all ages.
const agesDecoded = 200 * time.Millisecond

// ages answers a list of positions with the age of each record. The age is 0 if this broker does not lead the
// partition, or if the client does not see the topic.
func (s *Server) ages(r *request) (any, error) {
	var positions []klammapi.Position
	if err := json.Unmarshal(r.Body, &positions); err != nil || len(positions) > klammapi.PositionsMax {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("want a list of at most %d positions", klammapi.PositionsMax)}
	}
	ctx, cancel := context.WithTimeout(r, agesDecoded)
	defer cancel()
	ages, image, now := make([]klammapi.Age, len(positions)), s.Topics.Image(), time.Now().UnixMilli()
	for i, at := range positions {
		tp := cluster.TopicPartition{Topic: at.Topic, Partition: at.Partition}
		log, here := s.Logs.Get(tp)
		if p, known := image.Partition(tp); !here || !known || p.Leader != s.Broker.ID || !r.Sees(at.Topic) {
			continue
		}
		if written, ok := log.TimestampAt(ctx, at.Offset); ok {
			ages[i] = klammapi.Age(max(now-written, 1))
		}
	}
	return ages, nil
}
