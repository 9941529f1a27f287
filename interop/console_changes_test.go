//go:build interop

package interop

import "testing"

// On a slow link, a change happens once and shows its result, whatever a person clicks meanwhile or afterwards.
func TestTheConsoleChangesOnceOnASlowLink(t *testing.T) {
	t.Parallel()
	for _, scene := range []string{"doubleClick", "back", "ownPassword", "phone"} {
		t.Run(scene, func(t *testing.T) {
			t.Parallel()
			playInBrowser(t, "console_changes.mjs", scene, startBrokerOfMira(t, "web.access=full",
				"log.trash.retention.ms=3600000", "log.trash.disk.percent=100",
				"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1"))
		})
	}
}
