package finding

import (
	"cmp"
	"slices"
	"time"

	"klamm/internal/klammapi"
)

// A client that is refused for refusedFor, and refusalsMin times, has a problem. A failover takes less.
const (
	refusedFor  = 30 * time.Second
	refusalsMin = 3
)

// refusals returns a problem for each resource at which a client is refused now. Those that have not lasted yet are
// recent, if it is known that the client has not succeeded since.
func (j clientJudge) refusals(r *klammapi.ClientReport) (lasting, recent []klammapi.Problem) {
	for rest := slices.Clone(r.Streaks); len(rest) > 0; {
		key := rest[0].SymptomKey
		var same []klammapi.Streak
		rest = slices.DeleteFunc(rest, func(s klammapi.Streak) bool {
			isSame := s.Resource == key.Resource && s.Subject == key.Subject
			if isSame && !j.hasEnded(r, s) {
				same = append(same, s)
			}
			return isSame
		})
		s, lasted, isCurrent := joinStreaks(same)
		if !isCurrent {
			continue
		}
		p := klammapi.Problem{SymptomKey: s.SymptomKey, Count: s.Count, First: s.First, Last: s.Last}
		p.What, p.Next = j.explainStreak(r, s)
		if lasted >= refusedFor && s.Count >= refusalsMin {
			lasting = append(lasting, p)
		} else if s.Holds {
			recent = append(recent, p)
		}
	}
	return lasting, recent
}

// hasEnded reports whether a client that could not use the schema registry at one broker has since done so at any.
func (j clientJudge) hasEnded(r *klammapi.ClientReport, s klammapi.Streak) bool {
	return s.Resource == klammapi.RegistryResource && j.isCured(r, s.Symptom)
}

// joinStreaks joins the streaks that several brokers have for a resource, with the details of the latest current one.
//
// A streak that is no longer current is that of a former leader. If the present one follows it, its time is added. The
// time between the two is not: a healthy client has worked then, on its way from one new leader to the next.
func joinStreaks(all []klammapi.Streak) (joined klammapi.Streak, lasted time.Duration, isCurrent bool) {
	slices.SortFunc(all, func(a, b klammapi.Streak) int { return cmp.Compare(a.Last, b.Last) })
	for _, s := range all {
		if !s.IsCurrent() {
			continue
		}
		if !isCurrent {
			joined, isCurrent = s, true
			continue
		}
		joined.First, joined.Count = max(joined.First, s.First), joined.Count+s.Count
		if s.Holds && !joined.Holds { // the leader knows the cause
			s.First, s.Last, s.Count = joined.First, joined.Last, joined.Count
			joined = s
		}
	}
	lasted = (joined.First - joined.Last).Duration()
	for _, s := range all {
		if isCurrent && !s.IsCurrent() && s.First > joined.First && (s.Last-joined.First).Duration() <= klammapi.RetryGap {
			lasted += (s.First - max(s.Last, joined.First)).Duration()
			joined.First, joined.Count = s.First, joined.Count+s.Count
		}
	}
	return joined, lasted, isCurrent
}

// addSuspects adds the refusals of the schema registry's clients that may be those of an application: they have its
// user and one of its hosts. An application that fails there sends the brokers nothing, although it reaches them.
func addSuspects(c *klammapi.Client, ofRegistry []klammapi.Client) {
	for _, other := range ofRegistry {
		isOfUser := other.Principal == "" || other.Principal == c.Principal
		if isOfUser && !c.IsOfRegistry() && sharesHost(other.Hosts, c.Hosts) {
			c.Suspected = slices.Concat(c.Suspected, other.Problems, other.Recent)
		}
	}
	if len(c.Suspected) > 0 {
		c.Problems = slices.DeleteFunc(c.Problems, func(p klammapi.Problem) bool { return p.Kind == klammapi.Unreachable })
	}
}

func sharesHost(a, b []string) bool {
	return slices.ContainsFunc(a, func(host string) bool { return slices.Contains(b, host) })
}
