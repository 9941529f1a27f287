package finding

import (
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

func notReadyFinding(g klammapi.Group) Finding {
	n := g.NotReady
	f := Finding{Code: "group-not-ready", Severity: Warning, Subject: "group " + g.Name,
		What: "Streams group " + g.Name + " is not ready.", Means: n.Why(), Ends: n.Advice(),
		Next: shell.Command("klamm group describe", g.Name)}
	switch {
	case n.Cause == klammapi.TopicInTrash && len(n.Topics) > 0:
		f.Ends, f.Next = "The application continues by itself after the undo.", shell.Command("klamm undo", n.Topics[0])
	case n.Cause == klammapi.SourceMissing:
		f.Next = "klamm trash list"
	}
	return f
}

// stateAhead returns a sentence about the streams groups whose changelogs are among partitions with a lost end, or "".
// Kafka Streams names a changelog after the application and the store.
func stateAhead(lost []Evidence, groups []klammapi.Group) string {
	var applications []string
	for _, partition := range lost {
		topic, owner := partition.Where[:max(0, strings.LastIndexByte(partition.Where, '-'))], ""
		for _, g := range groups {
			if g.Type == "streams" && len(g.Name) > len(owner) && strings.HasPrefix(topic, g.Name+"-") {
				owner = g.Name
			}
		}
		if owner != "" && strings.HasSuffix(topic, "-changelog") && !slices.Contains(applications, owner) {
			applications = append(applications, owner)
		}
	}
	if len(applications) == 0 {
		return ""
	}
	return " The local state of Kafka Streams can be ahead of a changelog: stop all instances of " +
		strings.Join(applications, ", ") + ", and delete their state directories."
}
