package finding

import (
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// manyBehind is the number of waiting records from which a group without members is reported.
const manyBehind = 10_000

func (s State) groupFindings() (out []Finding) {
	for _, g := range s.Groups {
		out = append(out, s.rangeFindings(g)...)
		if !g.IsRunning() && g.Behind > manyBehind {
			out = append(out, Finding{Code: "group-without-members", Severity: Warning, Subject: "group " + g.Name, What: fmt.Sprintf("Group %s has no members.", g.Name),
				Means: fmt.Sprintf("%s in %s.", klammapi.PluralWith(int(g.Behind), "record", "waits", "wait"), g.SomeTopics()),
				Ends:  "It ends when the group's consumers run again, or the group is deleted.",
				Next:  shell.Command("klamm group describe", g.Name)})
		}
		if g.NotReady.Stays() { // this is why it is stuck or falls behind
			out = append(out, notReadyFinding(g))
			continue
		}
		stuck := stuckFindings(g)
		out = append(out, stuck...)
		if f := g.Falling; f != nil {
			means, ends := f.Why(g.Members), "It ends when the group reads faster, or when fewer records arrive."
			if len(stuck) > 0 { // more members would not help
				means, ends = g.Stuck[0].String()+".", ""
			}
			behind := klammapi.Plural(int(g.Behind), "record")
			if g.Age > 0 {
				behind = g.Age.String()
			}
			out = append(out, Finding{Code: "group-falls-behind", Severity: Warning, Subject: "group " + g.Name, What: fmt.Sprintf("The consumer lag of group %s is %s, and growing.", g.Name, behind),
				Means: means, Ends: ends,
				Next: shell.Command("klamm group describe", g.Name)})
		}
	}
	return out
}

// stuckFindings reports the record at which a group has stood longest, and the oldest transaction for which it waits.
func stuckFindings(g klammapi.Group) (out []Finding) {
	describe := shell.Command("klamm group describe", g.Name)
	if v, what, ok := firstStuck(g, klammapi.StandsAtRecord); ok {
		skip := "Repair the consumer, or skip the record: "
		if g.Members == 0 {
			skip = "Repair the consumer, or stop it and skip the record: "
		}
		severity := Warning
		if v.NoCommit == klammapi.NeverCommitted {
			severity = Info
		}
		out = append(out, Finding{Code: "group-stuck", Severity: severity, Subject: "group " + g.Name,
			What: "Group " + g.Name + " is stuck: " + what, Means: v.Means(),
			Ends: skip + v.SkipCommand(g.Name, g.Members > 0), Next: v.ShowCommand()})
	}
	if v, what, ok := firstStuck(g, klammapi.WaitsForTransaction); ok {
		f := Finding{Code: "group-waits-for-transaction", Severity: Warning, Subject: "group " + g.Name,
			What: "Group " + g.Name + " is held up: " + what, Means: v.Means(),
			Ends: "It ends when the transaction is committed, is aborted, or times out.", Next: describe}
		if v.Transaction.ID != "" {
			f.Next = v.ShowCommand()
		}
		out = append(out, f)
	}
	return out
}

// firstStuck returns the first stuck partition with a motion, and a text about it that counts the others.
func firstStuck(g klammapi.Group, m klammapi.Motion) (first klammapi.Verdict, text string, ok bool) {
	all := slices.DeleteFunc(slices.Clone(g.Stuck), func(v klammapi.Verdict) bool { return v.Motion != m })
	switch len(all) {
	case 0:
		return first, "", false
	case 1:
		return all[0], all[0].String() + ".", true
	}
	return all[0], fmt.Sprintf("%s, one of %d such partitions.", all[0], len(all)), true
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
