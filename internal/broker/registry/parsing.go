package registry

import (
	"cmp"
	"errors"
	"fmt"

	"klamm/internal/schema"
)

// Work is a kind of slow work. Each has turns of its own, so that the lookups of producers wait for no check.
type Work uint8

const (
	// Lookup parses a schema in order to find or to serve it.
	Lookup Work = iota
	// Check validates a new schema, or compares it with one version.
	Check
)

// derived is what requests need of a parsed schema. It is much smaller than that, and stays as long as the schema.
type derived struct {
	identity   schema.Identity
	serialized string // the descriptor of Protobuf
	err        error
}

// passing marks an error that says nothing about the schema itself.
type passing struct{ error }

func isPassing(err error) bool {
	_, ok := errors.AsType[passing](err)
	return ok
}

// sourcesOf returns the direct and indirect references of a schema, each after its own ones.
func (s *State) sourcesOf(c *content) (sources []schema.Source, _ error) {
	seen := map[string]bool{}
	var add func(references []reference) error
	add = func(references []reference) error {
		for _, ref := range references {
			if seen[ref.Name] {
				continue
			}
			seen[ref.Name] = true
			v := s.at(ref.place)
			switch {
			case v == nil: // an import may still bring it
				return passing{fmt.Errorf("its reference %s names %v, which does not exist", ref.Name, ref.place)}
			case len(seen) > schema.MaxReferences:
				return fmt.Errorf("it has more than %d direct and indirect references", schema.MaxReferences)
			}
			if err := add(v.references); err != nil {
				return err
			}
			sources = append(sources, schema.Source{Name: ref.Name, Text: v.text})
		}
		return nil
	}
	err := add(c.references)
	return sources, err
}

// parse parses a schema with its references, unless the cache has it.
func (r *request) parse(c *content, strictness schema.Strictness) (schema.Schema, error) {
	sources, err := r.sourcesOf(c)
	if err != nil {
		return nil, err
	}
	in := schema.Input{Type: c.schemaType, Text: c.text, References: sources, Strictness: strictness,
		SkipsEntries: c.skipsEntries}
	return r.Parsed.Parse(in, func() (func(), error) { return r.begin(Lookup) })
}

// begin waits for a turn, unless the request has one. The caller must call end.
func (r *request) begin(work Work) (end func(), _ error) {
	if err := r.ctx.Err(); err != nil {
		return nil, passing{err}
	}
	if r.hasTurn {
		return func() {}, nil
	}
	give := r.Turn(work)
	if give == nil {
		return nil, passing{r.ctx.Err()}
	}
	r.hasTurn = true
	return func() {
		r.hasTurn = false
		give()
	}, nil
}

// derive returns what is derived from a stored schema, and parses it the first time.
func (r *request) derive(c *content) *derived {
	if d := c.derived.Load(); d != nil {
		return d
	}
	end, err := r.begin(Lookup)
	if err != nil {
		return &derived{err: err}
	}
	defer end()
	if d := c.derived.Load(); d != nil { // the instances of an application start together
		return d
	}
	parsed, err := r.parse(c, schema.Stored)
	d := &derived{err: err}
	if err == nil {
		d.identity = parsed.Identity()
		d.serialized, _ = schema.Serialized(parsed)
	}
	if !isPassing(err) {
		c.derived.Store(d)
	}
	return d
}

// parseCandidate parses the schema of a client.
func (r *request) parseCandidate(c *candidate, strictness schema.Strictness) (err error) {
	if c.parsed, err = r.parse(c.content, strictness); err != nil {
		return r.invalid(c, err)
	}
	return nil
}

func (r *request) invalid(c *candidate, reason error) error {
	return cmp.Or(r.ctx.Err(), Errorf(invalidSchema, "Invalid %.20s schema: %v.", c.schemaType, reason))
}
