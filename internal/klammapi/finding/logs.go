package finding

import (
	"fmt"
	"slices"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

func heldFindings(h klammapi.HeldTopics) (out []Finding) {
	if n := len(h.Unknown); n > 0 {
		out = append(out, Finding{Code: "settings-unknown", Severity: Warning, Subject: "topic " + h.Unknown[0], What: "The settings of " + klammapi.Plural(n, "topic") + " cannot be read.",
			Means: "Retention and compaction are paused, for example for " + h.Unknown[0] + ". The disks may become full.",
			Ends:  "They resume when the metadata store returns the settings. The brokers' logs have the reason.",
			Next:  shell.Command("klamm topic describe", h.Unknown[0])})
	}
	if n := len(h.Earlier); n > 0 {
		out = append(out, Finding{Code: "retention-in-doubt", Severity: Warning, Subject: "topic " + h.Earlier[0],
			What:  "The retention of " + klammapi.Plural(n, "topic") + " has reverted to an older version in the metadata store.",
			Means: "Retention and compaction are paused, for example for " + h.Earlier[0] + ". The disks may become full.",
			Ends:  "Set the retention of each topic again, even to the same value.",
			Next:  shell.Command("klamm topic alter", h.Earlier[0], "retention.ms=...")})
	}
	return out
}

func notedFindings(n klammapi.NotedLogs, groups []klammapi.Group) (out []Finding) {
	subject := fmt.Sprintf("broker %d", n.Broker)
	if len(n.Lost.First) > 0 {
		out = append(out, Finding{Code: "records-lost", Severity: Error, Subject: subject, Evidence: n.Lost.First,
			What: fmt.Sprintf("Broker %d has lost segment files of %s.", n.Broker, klammapi.Plural(n.Lost.Count, "log")),
			Means: "No complete replica could become leader, so consumers skip the lost records. Check the disk. " +
				"If you have a backup of the files, stop the broker and put them back.",
			Ends: "This clears after 7 days, or five minutes after you remove the directory that has about.txt.",
			Next: "cat " + n.Lost.First[0].Where + "/about.txt"})
	}
	if len(n.Failed.First) > 0 {
		out = append(out, Finding{Code: "replica-failed", Severity: Error, Subject: subject, Evidence: n.Failed.First,
			What:  fmt.Sprintf("Broker %d cannot use the files of %s.", n.Broker, klammapi.Plural(n.Failed.Count, "replica")),
			Means: "Such a replica is offline, and so is its partition unless another replica can lead.",
			Ends: "Check the disk and the kernel's log, and restart the broker. If the error returns, rebuild the replica as " +
				"the runbook describes.",
			Next: "klamm partition list --offline"})
	}
	out = slices.Concat(out, lossFindings(n, groups), holdFindings(n))
	for _, e := range n.Unread {
		out = append(out, Finding{Code: "unread-records-hidden", Severity: Warning, Subject: "undo entry " + e.ID,
			What: fmt.Sprintf("A change by %s deleted records that %s had not read: %s.", e.By,
				klammapi.Plural(len(e.Unread), "group"), e.What),
			Means: "The consumers of " + klammapi.Some(e.Unread) + " skip them.",
			Ends: fmt.Sprintf("It can be undone until %s. If it was intended, purge it: %s",
				e.Until.UTC().Format(time.RFC3339), shell.Command("klamm undo purge", e.ID)),
			Next: shell.Command("klamm undo apply", e.ID)})
	}
	if n.OlderStore != "" {
		out = append(out, Finding{Code: "store-was-older", Severity: Warning, Subject: subject,
			What: fmt.Sprintf("The metadata store was older than the logs of broker %d: %s.", n.Broker, n.OlderStore),
			Means: "A backup was restored, or the configuration names a metadata store that is no longer in use. Newer " +
				"topics and settings are missing, but no log was deleted. If it is the wrong one, stop all brokers and correct " +
				"their configuration.",
			Ends: "This clears after a day, or when the broker restarts.",
			Next: "klamm topic list"})
	}
	if len(n.Stray.First) > 0 {
		out = append(out, Finding{Code: "stray-replicas", Severity: Info, Subject: subject, Evidence: n.Stray.First,
			What:  fmt.Sprintf("Broker %d has %s without an assignment.", n.Broker, klammapi.Plural(n.Stray.Count, "log")),
			Means: "They take disk space. A topic deletion or a reassignment is still running, or has left them behind.",
			Ends:  "If none is running, stop the broker and move the directories away.",
			Next:  "klamm deletion list"})
	}
	if len(n.Kept.First) > 0 {
		out = append(out, Finding{Code: "kept-logs", Severity: Warning, Subject: subject, Evidence: n.Kept.First,
			What: fmt.Sprintf("Broker %d has %s that the cluster metadata does not assign to it.", n.Broker,
				klammapi.Plural(n.Kept.Count, "log")),
			Means: "They may have records that no other replica has. Either the metadata store was older than the disks, or " +
				"a log was lost during a reassignment.",
			Ends: "To recover them, see docs/reference/failures.md#use-a-kept-log-again. " +
				"Otherwise stop the broker and remove them.",
			Next: shell.Command("klamm log dump", n.Kept.First[0].Where)})
	}
	if len(n.Cut.First) > 0 {
		f := Finding{Code: "records-set-aside", Severity: Info, Subject: subject, Evidence: n.Cut.First,
			What: fmt.Sprintf("Broker %d has saved %s of records that it truncated from its logs.", n.Broker,
				klammapi.Plural(n.Cut.Count, "set")),
			Means: "After a crash or damage, a log is truncated at its first invalid batch, and later records are fetched " +
				"again if another replica has them. A follower also truncates records that its new leader lacks. " +
				"The file about.txt in each directory has the reason.",
			Ends: "You can remove the directories. The broker does so after 7 days, or after the topic's retention if the " +
				"records were acknowledged.",
			Next: shell.Command("klamm log dump", n.Cut.First[0].Where)}
		if n.OnlyCopy {
			f.Severity, f.Means = Warning, "Some of their partitions have no other replica, so consumers do not get these records. Produce them again, or copy them to a safe place."
		}
		out = append(out, f)
	}
	return out
}
