package registry

import (
	"slices"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

// Target says what a request is about. It is the zero value for one that the API lacks.
type Target struct {
	Route   string // the method, and the path without its arguments
	Subject string // "" if the path has no valid one
	ID      string // the id or the GUID of the schema that it reads
	// Needs is the operation on the subject's topic that allows the request, for those that serializers send.
	Needs acl.Operation
}

// TargetOf returns the target of a request.
func TargetOf(q klammapi.RegistryRequest) (t Target) {
	path, _, _ := strings.Cut(q.URI, "?")
	parts := partsOf(path)
	for _, candidate := range routes {
		subject, arg, ok := match(candidate.path, parts)
		if !ok || !slices.Contains(strings.Fields(candidate.methods), q.Method) {
			continue
		}
		t.Route = q.Method + " /" + candidate.path
		t.Subject, _ = parseSubject(subject)
		switch {
		case strings.HasPrefix(candidate.path, "schemas/"):
			t.ID = arg
		case t.Subject == "":
		case t.Route == "POST /subjects/{subject}/versions":
			t.Needs = acl.Write
		case strings.HasPrefix(candidate.path, "subjects/") && q.Method != "DELETE":
			t.Needs = acl.Describe
		}
		break
	}
	return t
}
