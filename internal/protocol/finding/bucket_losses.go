package finding

import (
	"cmp"
	"fmt"

	"klamm/internal/base/shell"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

// keptFindings reports the restore points that stay because of lost records.
func keptFindings(kept []klammapi.BucketKept) []Finding {
	if len(kept) == 0 {
		return nil
	}
	f := Finding{Code: "records-only-in-backup", Severity: Warning, Subject: "cluster",
		Means: fmt.Sprintf("The bucket keeps %s for them, with all topics of that time.", klammapi.Plural(len(kept), "restore point")),
		Ends:  "When you have restored the records, or do not need them, end that with klamm bucket release."}
	partitions, example := 0, ""
	for _, k := range kept {
		partitions += k.Partitions
		at := klammapi.PointTime(k.Point)
		for _, l := range k.Losses {
			f.Evidence = append(f.Evidence, Evidence{Where: "restore point of " + at, Value: l.String()})
			if f.Next == "" && !cluster.IsInternalTopic(l.Topic) {
				example = ", such as " + l.String()
				f.Next = shell.Command("klamm bucket restore", l.Topic, "retention.ms=forever", shell.Option("--at", at),
					shell.Option("--as", l.Topic+"-lost"))
			}
		}
	}
	f.What = fmt.Sprintf("The cluster has lost records of %s that the backup has%s.", klammapi.Plural(partitions, "partition"), example)
	f.Next = cmp.Or(f.Next, "klamm bucket release --dry-run")
	return []Finding{f}
}
