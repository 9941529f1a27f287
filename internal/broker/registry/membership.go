package registry

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/config"
	"klamm/internal/protocol/record"
	"klamm/internal/schema"
)

// Use is a schema that a producer has named in a record for a topic.
type Use struct {
	Topic    string                 `json:"topic"`
	Strategy config.SubjectStrategy `json:"strategy"`
	record.SchemaRef
}

// Part returns "key" or "value".
func (u Use) Part() string {
	if u.IsKey {
		return "key"
	}
	return "value"
}

// Schema names the id or the GUID.
func (u Use) Schema() string {
	if u.ID == 0 {
		return "schema GUID " + guid(u.GUID).String()
	}
	return fmt.Sprint("schema id ", u.ID)
}

// Registered reports for each use whether its subject has its schema. A softly deleted version counts, because
// consumers can still read it, and running producers keep its id. It only fails if ctx ends.
func (s *State) Registered(ctx context.Context, uses []Use, from Caller) ([]bool, error) {
	r := &request{State: s, Caller: from, ctx: ctx}
	found := make([]bool, len(uses))
	for i, u := range uses {
		ids := []int32{u.ID}
		if u.ID == 0 {
			ids, _ = s.ids.Get(u.GUID)
		}
		found[i] = slices.ContainsFunc(ids, func(id int32) bool {
			places, _ := s.uses.Get(id)
			return slices.ContainsFunc(places, func(p place) bool { return r.serves(s.at(p), u) })
		})
	}
	return found, ctx.Err() // a schema that was not parsed may be the reason for a false
}

// serves reports whether a version with one of the ids of a use has its schema and its subject.
func (r *request) serves(v *version, u Use) bool {
	if u.ID == 0 && v.guid() != u.GUID && v.hash != u.GUID {
		return false
	}
	name, ok := strings.CutPrefix(v.Subject, u.Strategy.Subject(u.Topic, u.Part(), ""))
	if !ok || (name == "") != (u.Strategy == config.TopicNameStrategy) {
		return false
	}
	if name != "" {
		if parsed, err := r.parse(v.content, schema.Stored); err != nil || !parsed.HasRecord(name) {
			return false
		}
	}
	return u.ID == 0 || r.ownsID(v) // otherwise consumers get another schema for the id
}
