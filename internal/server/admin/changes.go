package admin

import (
	"math"
	"strings"

	"klamm/internal/klammapi"
)

// changes returns the entries of the audit that the client may see: all, or those that the query in the path selects.
func (s *Server) changes(r *request) (any, error) {
	q := klammapi.ChangeQuery{Last: math.MaxInt}
	if strings.HasPrefix(r.Path, klammapi.LastChanges) {
		q = klammapi.ParseChangeQuery(r.Path)
	}
	return s.Audit.SeenBy(func(c *klammapi.Change) bool { return q.Matches(c) && r.SeesChange(c) }, q.Last), nil
}
