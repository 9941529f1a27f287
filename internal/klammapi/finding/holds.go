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
			Ends: "It ends when all replicas are in the ISR. If a broker will not return, decommission it.",
			Next: "klamm broker list"})
	}
	if e := n.Unasked; e != nil {
		out = append(out, Finding{Code: "retention-shortened", Severity: Warning, Subject: "undo entry " + e.ID,
			What: "The brokers' defaults keep less than before, after this: " + e.What + ".",
			Means: fmt.Sprintf("What only the former defaults keep is removed for good at %s. Correcting the files does not "+
				"bring hidden records back.", e.Until.UTC().Format(time.RFC3339)),
			Ends: "Undo a mistake before then. If the change was meant, wait, or free its space: " +
				shell.Command("klamm undo purge", e.ID),
			Next: shell.Command("klamm undo apply", e.ID, shell.Option("--dry-run"))})
	}
	if len(n.Endangered) > 0 {
		e := n.Endangered[0]
		what := fmt.Sprintf("A lack of disk space threatens the undo of %s, such as %s: %s.",
			klammapi.Plural(len(n.Endangered), "change"), e.ID, e.What)
		out = append(out, Finding{Code: "undo-gives-way", Severity: Warning, Subject: subject, What: what,
			Means: strings.Join(e.Warnings(), " "),
			Ends:  "Undo a mistake now. If the change was meant, free its space: " + shell.Command("klamm undo purge", e.ID),
			Next:  "klamm undo list"})
	}
	return out
}
