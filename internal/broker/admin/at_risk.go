package admin

import (
	"math"

	"klamm/internal/protocol/klammapi"
)

func (s *Server) atRisk(r *request) (any, error) { return s.topicsAtRisk(r.Sees), nil }

func (s *Server) topicsAtRisk(sees func(topic string) bool) (out klammapi.TopicsAtRisk) {
	image := s.Topics.Image()
	if len(image.Brokers()) < 2 {
		return out
	}
	for t := range image.Topics() {
		if !sees(t.Name) {
			continue
		}
		fewest := math.MaxInt
		for _, p := range t.Partitions {
			fewest = min(fewest, len(p.Replicas))
		}
		out.Add(t.Name, fewest, s.Config.LogConfig(t.Name).MinInSyncReplicas)
	}
	return out
}
