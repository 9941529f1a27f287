package finding

import (
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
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
			What: fmt.Sprintf("Topic %s was deleted, and a client has auto-created it again.", d.Topic),
			Means: "Applications may still use the name. The new topic lacks the settings and records of the deleted " +
				"one. A restore keeps the records of both.",
			Ends: "This clears when the deleted topic is restored or purged. If the deletion was intended: " +
				shell.Command("klamm trash purge", d.TopicID),
			Next: shell.Command("klamm undo", d.Topic)})
	}
	return out
}

// blameDeletion adds the likely cause to the finding of a group that is beyond the end, if one of its topics has taken
// the name of a deleted one. Its consumers have then kept their positions in that.
func (s State) blameDeletion(f *Finding, g klammapi.Group) {
	at := slices.IndexFunc(s.Trash, func(d klammapi.DeletedTopic) bool {
		return d.NameTaken && d.Merged == nil && !d.Displaced && slices.Contains(g.Topics, d.Topic)
	})
	if at < 0 {
		return
	}
	topic := s.Trash[at].Topic
	f.Means = fmt.Sprintf("Topic %s was deleted and created again, and the group may still have its offsets in the "+
		"deleted one, which is in the trash. The consumers may skip that many new records.", topic)
	f.Ends = "Restore the deleted topic. If the deletion was intended, reset the offsets before the log has grown that far."
	f.Next = shell.Command("klamm undo", topic)
}
