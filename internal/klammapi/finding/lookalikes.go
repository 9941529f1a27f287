package finding

import (
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// unreadLookalikes returns the auto-created topics that are one letter from an older one, and that no client reads. It
// returns none if a broker has not reported, because that one may have the readers.
func (j clientJudge) unreadLookalikes() []klammapi.Lookalike {
	if !j.Complete {
		return nil
	}
	var all []klammapi.Lookalike
	for _, page := range j.Reports {
		all = append(all, page.Lookalikes...)
	}
	return slices.DeleteFunc(slices.Clone(all), func(l klammapi.Lookalike) bool {
		isNewer := func(other klammapi.Lookalike) bool { return other.Topic == l.Near && other.Age < l.Age }
		reads := func(r *klammapi.ClientReport) bool { return slices.Contains(r.Reads, l.Topic) }
		return slices.ContainsFunc(all, isNewer) || slices.ContainsFunc(j.all, reads)
	})
}

// misspelt returns a problem for each unread lookalike to which a client writes.
func (j clientJudge) misspelt(r *klammapi.ClientReport) (problems []klammapi.Problem) {
	for _, l := range j.unread {
		if !slices.Contains(r.Writes, l.Topic) {
			continue
		}
		key := klammapi.SymptomKey{Kind: klammapi.TopicMisspelt, Cause: klammapi.MayBeMisspelt, Resource: "topic",
			Subject: l.Topic}
		problems = append(problems, klammapi.Problem{SymptomKey: key, Count: 1, First: l.Age, Last: l.Age,
			What: fmt.Sprintf("It writes to topic %s, which is new and auto-created, and %s. "+
				"Its name differs from %s by one letter.",
				l.Topic, j.noReader(), l.Near),
			Next: steps{
				{Text: fmt.Sprintf("If it means %s, correct the name in the client. Then copy the records, and delete %s:",
					l.Near, l.Topic), Command: shell.Command("klamm topic copy", l.Topic, l.Near)},
				{Text: "Otherwise this clears when a consumer reads the topic, or after a day."},
			}})
	}
	return problems
}

// noReader says that a topic is not read, as far as the reports can show that.
func (j clientJudge) noReader() string {
	switch {
	case slices.ContainsFunc(j.Reports, func(p klammapi.ClientsPage) bool { return p.OnlyOwn }):
		return "which no client of your user reads"
	case slices.ContainsFunc(j.all, func(r *klammapi.ClientReport) bool { return r.MoreTopics }):
		return "which has no known consumer"
	}
	return "which nobody reads"
}
