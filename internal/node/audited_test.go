package node

import (
	"slices"
	"testing"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/ops"
)

// awaitAudited waits until the audit has an entry, which is written as "BY: WHAT". It returns all entries.
func awaitAudited(t *testing.T, c *ops.Client, want string) (entries []string) {
	t.Helper()
	if !testcluster.Poll(t, func() bool {
		changes, _ := c.Changes(t.Context(), 100)
		entries = nil
		for _, c := range changes {
			entries = append(entries, c.By+": "+c.What)
		}
		return slices.Contains(entries, want)
	}) {
		t.Fatalf("the audit lacks %q: %q", want, entries)
	}
	return entries
}
