package finding

import (
	"fmt"

	"klamm/internal/base/shell"
	"klamm/internal/protocol/klammapi"
)

// manyBehind is the number of waiting records from which a group without members is reported.
const manyBehind = 10_000

func (s State) groupFindings() (out []Finding) {
	for _, g := range s.Groups {
		out = append(out, s.rangeFindings(g)...)
		if !g.IsRunning() && g.Behind > manyBehind {
			out = append(out, Finding{Code: "group-without-members", Severity: Warning, Subject: "group " + g.Name, What: fmt.Sprintf("Group %s has no members.", g.Name),
				Means: fmt.Sprintf("%s records wait in %s.", g.Behind, g.SomeTopics()), Ends: "It ends when the group's consumers run again, or the group is deleted.",
				Next: shell.Command("klamm group describe", g.Name)})
		}
		if f := g.Falling; f != nil {
			behind := klammapi.Plural(int(g.Behind), "record")
			if g.Age > 0 {
				behind = g.Age.String()
			}
			out = append(out, Finding{Code: "group-falls-behind", Severity: Warning, Subject: "group " + g.Name, What: fmt.Sprintf("The consumer lag of group %s is %s, and growing.", g.Name, behind),
				Means: f.Why(g.Members), Ends: "It ends when the group reads faster, or when fewer records arrive.",
				Next: shell.Command("klamm group describe", g.Name)})
		}
	}
	return out
}

// rangeFindings reports the offsets of a group that their logs do not have.
func (s State) rangeFindings(g klammapi.Group) (out []Finding) {
	if g.Beyond > 0 {
		f := Finding{Code: "group-beyond-end", Severity: Warning, Subject: "group " + g.Name,
			What:  fmt.Sprintf("Group %s is %s beyond the end of its partitions.", g.Name, klammapi.Plural(int(g.Beyond), "offset")),
			Means: "A log has lost its end, or an offset was set too high. The consumers can skip as many new records.",
			Ends:  "Reset the offsets before the log has grown that far.", Next: shell.Command("klamm group describe", g.Name)}
		if g.Type == "share" {
			f.Means = "A log has lost its end, or an offset was set too high."
			f.Ends = "After a loss, the group continues with the first new record at its next fetch. Otherwise reset its offsets."
		}
		s.blameDeletion(&f, g)
		out = append(out, f)
	}
	if g.Missed > 0 {
		out = append(out, Finding{Code: "group-missed-records", Severity: Warning, Subject: "group " + g.Name,
			What:  fmt.Sprintf("Group %s has missed up to %s.", g.Name, klammapi.Plural(int(g.Missed), "record")),
			Means: "The retention or a client has removed records that the group had not read.",
			Ends:  "It ends when the group commits again, its offsets are reset, or it is deleted.",
			Next:  shell.Command("klamm group describe", g.Name)})
	}
	return out
}
