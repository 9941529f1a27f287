package finding

import (
	"fmt"

	"klamm/internal/klammapi"
)

// schemaFindings reports what another registry has left in _schemas that does not work in klamm's.
func schemaFindings(n klammapi.NotedLogs) (out []Finding) {
	const subject = "the schema registry"
	if troubles := n.Schemas; len(troubles.First) > 0 {
		out = append(out, Finding{Code: "schemas-unusable", Severity: Warning, Subject: subject, Evidence: troubles.First,
			What: fmt.Sprintf("The schema registry cannot use %s that another registry wrote to topic _schemas.",
				klammapi.Plural(troubles.Count, "record")),
			Means: "An application may be unable to register its next version, or to find its schema.",
			Ends:  "Each line says what to do. To clear a skipped record, produce a tombstone for its key.",
			Next:  "klamm schema list --versions"})
	}
	if n.UnexaminedSchemas > 0 {
		out = append(out, Finding{Code: "schemas-unexamined", Severity: Info, Subject: subject,
			What:  fmt.Sprintf("The schema registry has not checked %s yet.", klammapi.Plural(n.UnexaminedSchemas, "version")),
			Means: "It serves them, but does not know yet whether it can parse them.",
			Ends:  "It checks about 30 MB a minute.", Next: "klamm doctor"})
	}
	return out
}
