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
		if g.Members == 0 && g.Behind > manyBehind {
			out = append(out, Finding{Code: "group-without-members", Severity: Warning, Subject: "group " + g.Name, What: fmt.Sprintf("Group %s has no members.", g.Name),
				Means: fmt.Sprintf("%s records wait in %s.", g.Behind, g.SomeTopics()), Ends: "It ends when the group's consumers run again, or the group is deleted.",
				Next: shell.Command("klamm group show", g.Name)})
		}
		if f := g.Falling; f != nil {
			behind := klammapi.Plural(int(g.Behind), "record")
			if g.Age > 0 {
				behind = g.Age.String()
			}
			out = append(out, Finding{Code: "group-falls-behind", Severity: Warning, Subject: "group " + g.Name, What: fmt.Sprintf("Group %s is %s behind, and falling further.", g.Name, behind),
				Means: f.Why(g.Members), Ends: "It ends when the group reads faster, or when fewer records arrive.",
				Next: shell.Command("klamm group show", g.Name)})
		}
	}
	return out
}
