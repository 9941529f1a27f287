package finding

import (
	"fmt"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// Bucket returns the state of the backup, if possible as the controller's broker knows it. It is nil without one.
func (s State) Bucket() (found *klammapi.Bucket) {
	for _, b := range s.Brokers {
		if b.Bucket() != nil && (found == nil || b.Controller) {
			found = b.Bucket()
		}
	}
	return found
}

// BucketFindings returns the problems of a backup, which may be nil.
func BucketFindings(b *klammapi.Bucket) []Finding {
	if b == nil {
		return nil
	}
	return slices.Concat(keptFindings(b.Kept), skippedFindings(b.SkippedProtected), lateFindings(b))
}

func lateFindings(b *klammapi.Bucket) []Finding {
	switch {
	case b.ReadOnly:
		return []Finding{{Code: "backup-not-adopted", Severity: Warning, Subject: "cluster",
			What:  "This cluster was restored from a backup that it has not adopted yet.",
			Means: "New records are not backed up, and retention is paused.",
			Ends:  "Unless this is a rehearsal, adopt the backup.", Next: "klamm backup adopt"}}
	case !b.IsLate():
		return nil
	}
	f := Finding{Code: "backup-late", Severity: Warning, Subject: "cluster", What: "The backup has no whole restore point.",
		Means: "If the cluster is lost, the records that are not backed up are lost with it.",
		Ends:  "The controller keeps trying.", Next: "klamm backup status"}
	if !b.Point.IsZero() {
		f.What = fmt.Sprintf("The newest whole restore point is %s old.", b.Age)
	}
	if b.Error != "" {
		f.What += " The cause: " + b.Error + "."
	} else if b.Behind > 0 {
		f.What += fmt.Sprintf(" The backup lags for %s.", klammapi.Plural(b.Behind, "partition"))
	} else {
		f.Ends = "A long upload may still be running. Otherwise check that the controller's broker has bucket.url, too."
	}
	return []Finding{f}
}

func skippedFindings(protected []string) (out []Finding) {
	for _, topic := range protected {
		out = append(out, Finding{Code: "backup-skips-topic", Severity: Warning, Subject: "topic " + topic,
			What:  "The topic " + topic + " is protected against deletion, but has bucket.copy=false.",
			Means: "A restore brings it back without records.", Ends: "Include it in the backup, or unprotect it.",
			Next: shell.Command("klamm topic set", topic, "bucket.copy=true")})
	}
	return out
}
