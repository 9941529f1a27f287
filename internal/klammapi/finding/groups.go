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
				Means: fmt.Sprintf("Its lag is %s, in %s.", klammapi.Plural(int(g.Behind), "record"), g.SomeTopics()),
				Ends:  "Start its consumers, or delete the group if it is no longer used.",
				Next:  shell.Command("klamm group describe", g.Name)})
		}
		if g.NotReady.Stays() { // this is why it is stuck or falls behind
			out = append(out, notReadyFinding(g))
			continue
		}
		stuck := stuckFindings(g)
		out = append(out, stuck...)
		if f := g.Falling; f != nil {
			means, ends := f.Why(g.Members), "The lag grows until the group consumes faster, or fewer records arrive."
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

// stuckFindings reports the record at which a group is stuck longest, and the oldest transaction for which it waits.
func stuckFindings(g klammapi.Group) (out []Finding) {
	describe := shell.Command("klamm group describe", g.Name)
	if v, others, ok := firstStuck(g, klammapi.StandsAtRecord); ok {
		skip := "Fix the consumer, or skip the record: "
		if g.Members == 0 {
			skip = "Fix the consumer, or stop it and skip the record: "
		}
		severity := Warning
		if v.NoCommit == klammapi.NeverCommitted {
			severity = Info
		}
		out = append(out, Finding{Code: "group-stuck", Severity: severity, Subject: "group " + g.Name,
			What: fmt.Sprintf("Group %s has been stuck at offset %d of %s-%d for %s.%s",
				g.Name, v.Offset, v.Topic, v.Partition, v.For, others),
			Means: v.Means(),
			Ends:  skip + v.SkipCommand(g.Name, g.Members > 0), Next: v.ShowCommand()})
	}
	if v, others, ok := firstStuck(g, klammapi.WaitsForTransaction); ok {
		f := Finding{Code: "group-waits-for-transaction", Severity: Warning, Subject: "group " + g.Name,
			What: fmt.Sprintf("Group %s is blocked: %s.%s", g.Name, v, others), Means: v.Means(),
			Ends: "The group continues when the transaction is committed, is aborted, or times out.", Next: describe}
		if v.Transaction.ID != "" {
			f.Next = v.ShowCommand()
		}
		out = append(out, f)
	}
	return out
}

// firstStuck returns the first stuck partition with a motion, and a sentence that counts the others, or "".
func firstStuck(g klammapi.Group, m klammapi.Motion) (first klammapi.Verdict, others string, ok bool) {
	all := slices.DeleteFunc(slices.Clone(g.Stuck), func(v klammapi.Verdict) bool { return v.Motion != m })
	switch len(all) {
	case 0:
		return first, "", false
	case 1:
		return all[0], "", true
	}
	return all[0], fmt.Sprintf(" It is one of %d such partitions.", len(all)), true
}

// rangeFindings reports the offsets of a group that their logs do not have.
func (s State) rangeFindings(g klammapi.Group) (out []Finding) {
	if g.Beyond > 0 {
		f := Finding{Code: "group-beyond-end", Severity: Warning, Subject: "group " + g.Name,
			What:  fmt.Sprintf("Group %s is %s past the log end offset.", g.Name, klammapi.Plural(int(g.Beyond), "offset")),
			Means: "A log has lost its last records, or an offset was set too high. The consumers may skip that many new records.",
			Ends:  "Reset the offsets before the log has grown that far.", Next: shell.Command("klamm group describe", g.Name)}
		if g.Type == "share" {
			f.Means = "A log has lost its last records, or an offset was set too high."
			f.Ends = "If records were lost, the group continues with the first new one. Otherwise reset its offsets."
		}
		s.blameDeletion(&f, g)
		out = append(out, f)
	}
	if g.Missed > 0 {
		out = append(out, Finding{Code: "group-missed-records", Severity: Warning, Subject: "group " + g.Name,
			What:  fmt.Sprintf("Group %s has missed up to %s.", g.Name, klammapi.Plural(int(g.Missed), "record")),
			Means: "Retention or a client deleted records before the group had read them.",
			Ends:  "This clears when the group commits again, its offsets are reset, or it is deleted.",
			Next:  shell.Command("klamm group describe", g.Name)})
	}
	return out
}
