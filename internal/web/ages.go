package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/storage/commitlog"
)

// Ages answers a list of klammapi.Position in JSON with the age of each record. The age is 0 if this broker does not lead
// the partition, or if the topic does not pass sees.
func (s *Resources) Ages(logs *commitlog.Manager, query []byte, sees func(topic string) bool) ([]klammapi.Age, error) {
	var positions []klammapi.Position
	if err := json.Unmarshal(query, &positions); err != nil || len(positions) > klammapi.PositionsMax {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: fmt.Sprintf("want a list of at most %d positions", klammapi.PositionsMax)}
	}
	ages, image, now := make([]klammapi.Age, len(positions)), s.Topics.Image(), time.Now().UnixMilli()
	for i, at := range positions {
		tp := cluster.TopicPartition{Topic: at.Topic, Partition: at.Partition}
		log, here := logs.Get(tp)
		if p, known := image.Partition(tp); !here || !known || p.Leader != s.Broker || !sees(at.Topic) {
			continue
		}
		if written, ok := log.TimestampAt(at.Offset); ok {
			ages[i] = klammapi.Age(max(now-written, 1))
		}
	}
	return ages, nil
}
