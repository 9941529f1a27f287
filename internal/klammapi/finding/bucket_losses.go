package finding

import (
	"cmp"
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// keptFindings reports the restore points that stay because of lost records.
func keptFindings(kept []klammapi.BucketKept) []Finding {
	if len(kept) == 0 {
		return nil
	}
	f := Finding{Code: "records-only-in-backup", Severity: Warning, Subject: "cluster",
		Means: fmt.Sprintf("The backup keeps %s for them, with all topics of that time.",
			klammapi.Plural(len(kept), "restore point")),
		Ends: "When you have restored the records, or do not need them, run klamm backup release."}
	partitions, example, hasUnread, upTo := 0, "", false, ""
	for _, k := range kept {
		partitions, hasUnread = partitions+k.Partitions, hasUnread || k.Partitions == 0
		at := klammapi.PointTime(k.Point)
		for _, l := range k.Losses {
			f.Evidence = append(f.Evidence, Evidence{Where: "restore point of " + at, Value: l.String()})
			if l.Doubt != "" {
				upTo = "up to "
			}
			if l.Doubt == klammapi.UnreadablePoint {
				hasUnread = true
			} else if f.Next == "" && !cluster.IsInternalTopic(l.Topic) {
				example = ", such as " + l.String()
				f.Next = shell.Command("klamm backup restore", l.Topic, "retention.ms=forever", shell.Option("--at", at),
					shell.Option("--as", l.Topic+"-lost"))
			}
		}
	}
	f.What = fmt.Sprintf("The cluster has lost records of %s that the backup has%s.",
		upTo+klammapi.Plural(partitions, "partition"), example)
	if !slices.ContainsFunc(kept, klammapi.BucketKept.IsCertain) {
		f.What = fmt.Sprintf("The cluster may have lost records that the backup has%s.", example)
	}
	if hasUnread {
		f.Means += " One of these points could not be read. To restore from it, put the missing or damaged file in points/ " +
			"back. Until then, nothing expires."
	}
	f.Next = cmp.Or(f.Next, "klamm backup release --dry-run")
	return []Finding{f}
}
