package admin

import (
	"cmp"

	"klamm/internal/klammapi"
)

// queuedChanges returns the entries of the audit log that wait on this broker, and that the query in the path selects.
func (s *Server) queuedChanges(r *request) (any, error) {
	q := klammapi.ParseChangeQuery(r.Path)
	return s.Audit.Queued(r.selects(q), q.Last), nil
}

// storedChanges is like queuedChanges for a page of the audit topic.
func (s *Server) storedChanges(r *request) (any, error) {
	q := klammapi.ParseChangeQuery(r.Path)
	return s.Audit.ReadPage(r, cmp.Or(q.Before, klammapi.LogEnd), r.selects(q), q.Last)
}

// selects returns the filter for the changes that match a query, and that the client may see.
func (r *request) selects(q klammapi.ChangeQuery) func(*klammapi.Change) bool {
	return func(c *klammapi.Change) bool { return q.Matches(c) && r.SeesChange(c) }
}
