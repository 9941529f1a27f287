package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/storage/commitlog"
	"klamm/internal/tools/ops"
)

// Ages answers a list of ops.Position in JSON with the age of each record. The age is 0 if this broker does not lead
// the partition, or if the topic does not pass sees.
func (s *Resources) Ages(logs *commitlog.Manager, query []byte, sees func(topic string) bool) ([]ops.Age, error) {
	var positions []ops.Position
	if err := json.Unmarshal(query, &positions); err != nil || len(positions) > ops.PositionsMax {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("want a list of at most %d positions", ops.PositionsMax)}
	}
	ages, image, now := make([]ops.Age, len(positions)), s.Topics.Image(), time.Now().UnixMilli()
	for i, at := range positions {
		tp := cluster.TopicPartition{Topic: at.Topic, Partition: at.Partition}
		log, here := logs.Get(tp)
		if p, known := image.Partition(tp); !here || !known || p.Leader != s.Broker || !sees(at.Topic) {
			continue
		}
		if written, ok := log.TimestampAt(at.Offset); ok {
			ages[i] = ops.Age(max(now-written, 1))
		}
	}
	return ages, nil
}
