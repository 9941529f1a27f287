package registry

import (
	"slices"

	"klamm/internal/schema"
)

// likeness says how close a version must be to a client's schema.
type likeness uint8

const (
	// same is for a client that would otherwise add its schema.
	same likeness = iota
	// nearest is for one that cannot. If there is no such version, it takes one that only differs in the positions of
	// nested Protobuf messages, or in which parts of an Avro schema are references.
	nearest
)

// find returns the last of some versions that has the candidate's schema in any spelling, or nil.
func (r *request) find(c *candidate, versions []*version, want likeness) (*version, error) {
	var verbatim *version
	for _, v := range slices.Backward(versions) {
		if v.equal(c.content) && r.ownsID(v) {
			verbatim = v
			break
		}
	}
	// The same Protobuf text has other positions for a client that skips entries.
	if verbatim != nil && !c.skipsEntries {
		return verbatim, nil
	}
	if c.parsed == nil { // a schema that another registry has let pass must still be found
		if err := r.parseCandidate(c, schema.Stored); err != nil {
			if verbatim != nil {
				return verbatim, nil
			}
			return nil, err
		}
	}
	if len(versions) == 0 {
		return nil, nil
	}
	id, near := c.parsed.Identity(), (*version)(nil)
	for _, v := range slices.Backward(versions) {
		if v.schemaType != c.schemaType {
			continue
		}
		stored := r.derive(v.content)
		if stored.err != nil { // it equals no schema that can be parsed
			continue
		}
		isSpelling := id.Is(stored.identity) && haveSameReferences(c.content, v.content)
		switch isWhole := id.IsWhole(stored.identity); {
		case !isSpelling && !isWhole, !r.ownsID(v):
		// A generated Avro class has the types of its references inside.
		case isSpelling && id.HasPositionsOf(stored.identity), isWhole && len(c.references) == 0:
			return v, r.ctx.Err()
		case near == nil && want == nearest:
			near = v
		}
	}
	return near, r.ctx.Err()
}

// haveSameReferences ignores their order, and repetitions.
func haveSameReferences(a, b *content) bool {
	lacks := func(c *content) func(reference) bool {
		return func(ref reference) bool { return !slices.Contains(c.references, ref) }
	}
	return !slices.ContainsFunc(a.references, lacks(b)) && !slices.ContainsFunc(b.references, lacks(a))
}

// ownsID reports whether the id of a version names its schema. Other registries have given ids twice. Then the first
// version in the log keeps the id, and no producer may get the later one: its consumers would decode with the first.
func (r *request) ownsID(v *version) bool {
	named := r.contentOf(v.id)
	if named == nil || named == v.content || named.equal(v.content) {
		return true
	}
	a, b := r.derive(named), r.derive(v.content)
	return a.err == nil && b.err == nil && named.schemaType == v.schemaType && haveSameReferences(named, v.content) &&
		a.identity.Is(b.identity) && a.identity.HasPositionsOf(b.identity)
}

// rivalOf returns a version that has been given the id of v for another schema, or nil.
func (r *request) rivalOf(v *version) *version {
	uses, _ := r.uses.Get(v.id)
	for _, p := range uses {
		if other := r.at(p); !r.ownsID(other) && r.ownsID(v) {
			return other
		}
	}
	return nil
}
