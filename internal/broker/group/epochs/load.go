package epochs

import (
	"slices"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/codec"
)

// A Loader applies the records of a kind, whose groups have the type G. It only collects the last value of each key, in
// any order, because compaction leaves no order to rely on. Membership.Loaded then builds the indexes.
type Loader[G any] struct {
	// The key of a record has the group id. That of the NamedTypes also has a name: a member id or a pattern.
	GroupTypes, NamedTypes []int16

	Find   func(id string) *G // returns nil if there is no such group
	Create func(id string) *G
	// Read reads a value after its version, and returns the function that applies it.
	Read      func(value *codec.Reader, recordType int16, name string) func(*G)
	Tombstone func(g *G, recordType int16, name string)
}

// Load does the work of group.Kind.Load. It skips a record that it cannot read.
func (l *Loader[G]) Load(recordType int16, r group.LoadRecord) {
	hasName := slices.Contains(l.NamedTypes, recordType)
	if !hasName && !slices.Contains(l.GroupTypes, recordType) {
		return
	}
	key := codec.NewReader(r.Key[2:])
	id, name := key.String(), ""
	if hasName {
		name = key.String()
	}
	if !key.Ok() {
		return
	}
	g := l.Find(id)
	if r.Value == nil {
		if g != nil {
			l.Tombstone(g, recordType, name)
		}
		return
	}
	value := codec.NewReader(r.Value)
	if value.Int16() != 0 {
		return
	}
	apply := l.Read(value, recordType, name)
	if !value.Ok() {
		return
	}
	if g == nil {
		g = l.Create(id)
	}
	apply(g)
}
