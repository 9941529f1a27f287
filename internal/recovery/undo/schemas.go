package undo

import (
	"context"
	"slices"

	"klamm/internal/broker/registry"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
)

func schemasSubject(name string) *subject {
	return &subject{name: "schemas-" + digest(name), UndoSubject: coord.UndoSubject{Schemas: name}}
}

// BeforeSchemas saves what the schema registry is about to delete. It returns the id of the entry, or "" if changes are
// final.
func (s *Service) BeforeSchemas(ctx context.Context, deletion *registry.Change) (id string, _ error) {
	if !s.Keeps() {
		return "", nil
	}
	c := &change{subject: schemasSubject(deletion.Subject),
		entry: s.newEntry(ctx, coord.UndoSchemas, deletion.What, s.o.Retention())}
	c.entry.Permanent = deletion.Deletion.Permanent
	for piece := range slices.Chunk(deletion.Deletion.Saved, partBytes/2) { // base64 makes it longer
		c.items = append(c.items, coord.UndoItem{Schemas: piece})
	}
	s.save(ctx, c)
	return c.entry.ID, c.err
}

// applySchemas gives the deletions of an entry back to the registry.
func (s *Service) applySchemas(ctx context.Context, e entry, dry bool, r *klammapi.UndoResult) error {
	items, err := s.journal.items(ctx, e)
	if err != nil {
		return err
	}
	var deletions []byte
	for _, x := range items {
		deletions = append(deletions, x.Schemas...)
	}
	restored, err := s.o.RestoreSchemas(ctx, e.of.Schemas, deletions, dry)
	r.Effects, r.Notes = restored.Effects, restored.Notes
	return err
}
