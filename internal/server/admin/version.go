package admin

import (
	"context"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
)

func (s *Server) clusterVersion(r *request) (any, error) { return s.readVersion(r) }

func (s *Server) readVersion(ctx context.Context) (klammapi.ClusterVersion, error) {
	v, err := coord.ReadVersions(ctx, s.Store)
	out := klammapi.ClusterVersion{Version: v.Stored.Version, Release: v.Stored.Release, Brokers: []klammapi.BrokerVersion{}}
	if s.NewGroups != nil {
		out.NewGroups = s.NewGroups()
	}
	for _, id := range slices.Sorted(maps.Keys(v.Brokers)) {
		b := v.Brokers[id]
		out.Brokers = append(out.Brokers, klammapi.BrokerVersion{ID: int32(id), Supports: b.Version, Release: coord.ReleaseOf(b.Version), Running: b.Running})
	}
	for _, id := range slices.Sorted(slices.Values(v.Forgotten)) {
		out.Forgotten = append(out.Forgotten, int32(id))
	}
	return out, err
}
