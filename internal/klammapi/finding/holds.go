package finding

import (
	"fmt"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// holdFindings reports records that a broker keeps for too long, or cannot keep for as long as it has promised.
func holdFindings(n klammapi.NotedLogs) (out []Finding) {
	subject := fmt.Sprintf("broker %d", n.Broker)
	if held := n.Tombstones; len(held.First) > 0 {
		out = append(out, Finding{Code: "tombstones-held", Severity: Warning, Subject: subject, Evidence: held.First,
			What: fmt.Sprintf("Broker %d keeps the tombstones of %s beyond delete.retention.ms, such as %s.",
				n.Broker, klammapi.Plural(held.Count, "partition"), held.First[0].Where),
			Means: "A replica is outside the ISR, and would serve deleted keys without them. Values are still compacted, " +
				"but tombstones and transaction markers add up, so the disk may become full.",
			Ends: "This clears when all replicas are in the ISR. If a broker will not return, decommission it.",
			Next: "klamm broker list"})
	}
	if e := n.Unasked; e != nil {
		out = append(out, Finding{Code: "retention-shortened", Severity: Warning, Subject: "undo entry " + e.ID,
			What: "The default retention became shorter: " + e.What + ".",
			Means: fmt.Sprintf("Data that only the old defaults would keep is purged at %s. "+
				"Correcting the configuration files does not bring deleted records back.", e.Until.UTC().Format(time.RFC3339)),
			Ends: "If it was a mistake, undo it before then. Otherwise wait, or free the space now: " +
				shell.Command("klamm undo purge", e.ID),
			Next: shell.Command("klamm undo apply", e.ID, shell.Option("--dry-run"))})
	}
	if len(n.Endangered) > 0 {
		e := n.Endangered[0]
		what := fmt.Sprintf("Disk space is too low to keep all deleted records for the undo of %s, such as %s: %s.",
			klammapi.Plural(len(n.Endangered), "change"), e.ID, e.What)
		out = append(out, Finding{Code: "undo-gives-way", Severity: Warning, Subject: subject, What: what,
			Means: strings.Join(e.Warnings(), " "),
			Ends:  "If it was a mistake, undo it now. Otherwise free the space: " + shell.Command("klamm undo purge", e.ID),
			Next:  "klamm undo list"})
	}
	return out
}
