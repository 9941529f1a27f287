package finding

import (
	"fmt"

	"klamm/internal/klammapi"
)

// taskFindings returns a finding for each kind of background task that fails on a broker.
func taskFindings(n klammapi.NotedLogs) (out []Finding) {
	for _, t := range n.Tasks {
		if len(t.First) == 0 {
			continue
		}
		f := Finding{
			Code: "task-failing", Severity: Warning, Subject: fmt.Sprintf("broker %d", n.Broker), Means: t.Effect,
			Ends: "The broker retries. Remove the cause; its log has the details.",
			Next: fmt.Sprintf("klamm broker describe %d", n.Broker),
		}
		state, objects := "keeps failing", ""
		if t.GaveUp {
			state, f.Ends = "has failed", "Remove the cause, and restart the broker if this finding stays."
		}
		if t.First[0].Where != "" {
			objects = " for " + t.First[0].Where
		}
		if t.Count > 1 {
			objects, f.Evidence = fmt.Sprintf("%s and %d more", objects, t.Count-1), t.First
		}
		f.What = fmt.Sprintf("On broker %d, the %s %s%s: %s.", n.Broker, t.Name, state, objects, t.First[0].Value)
		out = append(out, f)
	}
	return out
}
