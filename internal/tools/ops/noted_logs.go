package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// NotedLogs are the facts about a broker's logs that an operator should know.
type NotedLogs struct {
	Broker int32     `json:"broker"`
	Lost   NotedDirs `json:"lost"`  // notes about segments that a leader has given up
	Cut    NotedDirs `json:"cut"`   // records that recovery cut off logs
	Kept   NotedDirs `json:"kept"`  // logs that the coordination store did not know
	Stray  NotedDirs `json:"stray"` // other logs without an assignment
	// OlderStore is the evidence that the coordination store was older than the logs; "" for none.
	OlderStore string `json:"olderStore,omitempty"`
	// OnlyCopy is set if some of the cut records belong to a partition without another replica.
	OnlyCopy bool `json:"onlyCopy"`
}

// NotedDirs are directories of one kind.
type NotedDirs struct {
	Count int        `json:"count"`
	First []Evidence `json:"first"` // at most notedMax
}

const notedMax = 100

// Add counts a directory.
func (d *NotedDirs) Add(path, about string) {
	if d.Count++; len(d.First) < notedMax {
		d.First = append(d.First, Evidence{Where: path, Value: about})
	}
}

// notedLogs returns the brokers' answers by id. Brokers refuse a client that may not describe the cluster.
func (c *Client) notedLogs(ctx context.Context, of []Broker) []NotedLogs {
	out := askAnswering[NotedLogs](ctx, c, of, "/noted-logs")
	slices.SortFunc(out, func(a, b NotedLogs) int { return cmp.Compare(a.Broker, b.Broker) })
	return out
}

func (n NotedLogs) findings() (out []Finding) {
	subject := fmt.Sprintf("broker %d", n.Broker)
	if len(n.Lost.First) > 0 {
		out = append(out, Finding{Code: "records-lost", Severity: SeverityError, Subject: subject, Evidence: n.Lost.First,
			What:  fmt.Sprintf("Broker %d has lost segment files of %s.", n.Broker, Plural(n.Lost.Count, "log")),
			Means: "No complete replica could lead, so readers skip their records. Check the disk. If you have a backup of the files, stop the broker and put them back.",
			Ends:  "It ends after 7 days, or five minutes after you remove the directory of the note.", Next: "cat " + n.Lost.First[0].Where + "/about.txt"})
	}
	if n.OlderStore != "" {
		out = append(out, Finding{Code: "store-was-older", Severity: SeverityWarning, Subject: subject,
			What:  fmt.Sprintf("The coordination store was older than the logs of broker %d: %s.", n.Broker, n.OlderStore),
			Means: "A backup was restored, or the configuration names a former store. Later topics and settings are missing, but no log was deleted. If this is the wrong store, stop all brokers and correct their configuration.",
			Ends:  "The broker has raised the leader epochs, and reports this for a day or until its restart. See docs/guide/recovery.md.", Next: "klamm topic list"})
	}
	if len(n.Stray.First) > 0 {
		out = append(out, Finding{Code: "stray-replicas", Severity: SeverityInfo, Subject: subject, Evidence: n.Stray.First,
			What:  fmt.Sprintf("Broker %d has %s without an assignment.", n.Broker, Plural(n.Stray.Count, "log")),
			Means: "They take disk space. A deletion or a move of their partition is running, or has left them.",
			Ends:  "It ends with the deletion or the move. Otherwise stop the broker and move the directories away.", Next: "klamm deletion list"})
	}
	if len(n.Kept.First) > 0 {
		out = append(out, Finding{Code: "kept-logs", Severity: SeverityWarning, Subject: subject, Evidence: n.Kept.First,
			What:  fmt.Sprintf("Broker %d keeps %s outside of the cluster's partitions.", n.Broker, Plural(n.Kept.Count, "log")),
			Means: "The coordination store was older than the disks, or a log was lost during a move. No other replica may have these records.",
			Ends:  "It ends when you use the logs again as docs/guide/recovery.md describes, or stop the broker and remove them.", Next: "klamm log dump " + n.Kept.First[0].Where})
	}
	if len(n.Cut.First) > 0 {
		f := Finding{Code: "records-set-aside", Severity: SeverityInfo, Subject: subject, Evidence: n.Cut.First,
			What:  fmt.Sprintf("Broker %d keeps %s of records that recovery cut off its logs.", n.Broker, Plural(n.Cut.Count, "set")),
			Means: "After a crash or damage, a log ends at its first invalid batch. The broker copies later records again if another replica has them.",
			Ends:  "It ends after 7 days, when the broker removes them.", Next: "klamm log dump " + n.Cut.First[0].Where}
		if n.OnlyCopy {
			f.Severity, f.Means = SeverityWarning, "Some of their partitions have no other replica, so readers do not get these records. Produce them again, or copy them to a safe place."
		}
		out = append(out, f)
	}
	return out
}
