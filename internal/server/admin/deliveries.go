package admin

import (
	"encoding/json"
	"net/http"
	"slices"

	"klamm/internal/klammapi"
)

// deliveries reports on a share group in the partitions that this broker leads. Like DescribeShareGroupOffsets, it
// needs DESCRIBE on the group, and leaves out the topics that the client may not describe.
func (s *Server) deliveries(r *request) (any, error) {
	var q klammapi.DeliveriesQuery
	if err := json.Unmarshal(r.Body, &q); err != nil || len(q.Topics) > klammapi.PositionsMax {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want a group and a short list of topics"}
	}
	if !r.SeesGroup(q.Group) {
		return nil, forbidden("the ACLs do not allow you to describe the group")
	}
	out := []klammapi.PartitionDeliveries{}
	slices.Sort(q.Topics)
	for _, topic := range slices.Compact(q.Topics) {
		if r.Sees(topic) {
			out = append(out, s.Deliveries(q.Group, topic)...)
		}
	}
	return out, nil
}
