package admin

import (
	"context"
	"math"
	"slices"

	"klamm/internal/broker/metadata"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

func (s *Server) atRisk(r *request) (any, error) { return s.topicsAtRisk(r, r.Sees), nil }

func (s *Server) topicsAtRisk(ctx context.Context, sees func(topic string) bool) (out klammapi.TopicsAtRisk) {
	image := s.Topics.Image()
	if len(image.Brokers()) < 2 {
		return out
	}
	out.Racks = s.rackRisks(ctx, image, sees)
	for t := range image.Topics() {
		if !sees(t.Name) {
			continue
		}
		fewest := math.MaxInt
		for _, p := range t.Partitions {
			fewest = min(fewest, len(p.Replicas))
		}
		out.Add(t.Name, fewest, s.Config.MinISR(s.Config.LogConfig(t.Name), fewest))
	}
	return out
}

func (s *Server) rackRisks(ctx context.Context, image *metadata.Image, sees func(topic string) bool) klammapi.RackRisks {
	if !slices.ContainsFunc(image.Brokers(), func(b cluster.Broker) bool { return b.Rack != "" }) {
		return klammapi.RackRisks{}
	}
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	retired, _ := coord.ReadRetired(ctx, s.Store) // other findings report the store
	var racks klammapi.Racks
	for _, b := range image.Brokers() {
		racks.AddBroker(int32(b.ID), b.Rack, slices.Contains(retired, b.ID))
	}
	var replicas []int32
	for t := range image.Topics() {
		if !sees(t.Name) {
			continue
		}
		settings := s.Config.LogConfig(t.Name)
		for _, p := range t.Partitions {
			replicas = replicas[:0]
			for _, id := range p.Replicas {
				replicas = append(replicas, int32(id))
			}
			racks.AddPartition(t.Name, replicas, len(p.ISR), s.Config.MinISR(settings, len(replicas)))
		}
	}
	return racks.Risks
}
