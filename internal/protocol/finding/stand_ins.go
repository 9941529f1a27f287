package finding

import (
	"fmt"

	"klamm/internal/base/shell"
)

// standInFindings reports auto-created topics in place of deleted ones that have records, once for each name.
func (s State) standInFindings() (out []Finding) {
	reported := map[string]bool{}
	for _, d := range s.Trash {
		isEmpty := d.Bytes == 0 && len(d.On) > 0 && len(d.Absent) == 0
		if d.StandInID == "" || isEmpty || reported[d.Topic] {
			continue
		}
		reported[d.Topic] = true
		out = append(out, Finding{Code: "auto-created-after-deletion", Severity: Warning, Subject: "topic " + d.Topic,
			What: fmt.Sprintf("A client has auto-created %s in place of a deleted topic.", d.Topic),
			Means: "Applications still use the name. The new topic lacks the partitions, settings and records of the deleted " +
				"one. A restore keeps the records of both.",
			Ends: "It ends when the deleted topic is restored or leaves the trash. If the deletion was intended: " +
				shell.Command("klamm trash purge", d.TopicID),
			Next: shell.Command("klamm undo", d.Topic)})
	}
	return out
}
