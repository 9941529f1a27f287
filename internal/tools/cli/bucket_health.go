package cli

import (
	"fmt"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
)

// describeHealth returns the lines of backup status about the cluster's checks.
func describeHealth(b *klammapi.Bucket) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if !b.Measured.IsZero() {
		add("With all restore points, the backup used %s of storage at %s.", b.Stored, PointTime(b.Measured))
	}
	if b.KeyID != "" {
		add("New objects are encrypted with the key %s.", b.KeyID)
	}
	if !b.Checked.IsZero() && !b.IsInDoubt() {
		add("The last check, at %s, found no damage.", PointTime(b.Checked))
	}
	if b.Refusal != "" {
		add("Some expired objects stay until the bucket allows their deletion: %s.", b.Refusal)
	}
	for _, f := range finding.BucketHealthFindings(b) {
		add("%s %s %s", f.What, f.Means, f.Ends)
	}
	return lines
}
