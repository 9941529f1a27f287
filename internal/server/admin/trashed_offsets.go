package admin

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"klamm/internal/broker/group"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// trashedOffsets says where the groups that the client may describe stand in a deleted topic.
func (s *Server) trashedOffsets(r *request) (any, error) {
	nodes, err := coord.ReadTrashNodes(r, s.Store, r.args["id"])
	if err != nil {
		return nil, err
	}
	if len(nodes) == 0 || !r.Sees(nodes[0].Topic) {
		return nil, &klammapi.Refusal{Status: http.StatusNotFound, Text: "the trash has no such topic"}
	}
	topic := nodes[0]
	starts, ends, err := s.trashedBounds(r, topic)
	if err != nil {
		return nil, err
	}
	saved, err := coord.ReadTrashedOffsets(r, s.Store, topic.TopicID, func(int32) bool { return true })
	out := klammapi.TrashedOffsets{DeletedAt: time.UnixMilli(topic.DeletedMs).UTC(),
		Records: map[int32]int64{}, Groups: map[string]klammapi.TrashedGroup{}}
	for n, end := range ends {
		out.Records[n] = max(end-starts[n], 0)
	}
	for name, offsets := range saved {
		g := klammapi.TrashedGroup{Read: map[int32]int64{}}
		for _, n := range slices.Sorted(maps.Keys(offsets)) {
			switch o := offsets[n]; {
			case topic.Merged != nil:
				if g.Read[n] = o.Offset; o.FromStart && starts[n] == 0 {
					g.FromStart = append(g.FromStart, n)
				}
			case o.CommittedMs == group.NeverCommitted:
				g.AtStart = append(g.AtStart, n)
			case max(o.Offset, starts[n]) < ends[n]:
				g.Behind = append(g.Behind, n)
			default:
				g.AtEnd = append(g.AtEnd, n)
			}
		}
		if r.SeesGroup(name) {
			out.Groups[name] = g
		}
	}
	return out, err
}

// trashedBounds returns the log start offsets and the high watermarks that the brokers have reported.
func (s *Server) trashedBounds(r *request, topic coord.TrashNode) (starts, ends map[int32]int64, _ error) {
	var reads coord.Reads
	reports := map[cluster.BrokerID]*coord.Found[coord.TrashReport]{}
	for _, p := range topic.Partitions {
		for _, broker := range p.Replicas {
			if reports[broker] == nil {
				reports[broker] = reads.TrashReport(topic.TopicID, broker)
			}
		}
	}
	err := reads.Do(r, s.Store)
	starts, ends = map[int32]int64{}, map[int32]int64{}
	for _, report := range reports {
		if report.Value.Marker != topic.Marker {
			continue
		}
		for n, end := range report.Value.Partitions {
			starts[n], ends[n] = max(starts[n], report.Value.Starts[n]), max(ends[n], end)
		}
	}
	return starts, ends, err
}
