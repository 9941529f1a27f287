package finding

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

func TestALossSaysWhichTransactionsCanBeIncomplete(t *testing.T) {
	for cause, want := range map[cluster.LossCause]string{
		cluster.PowerCut:        "Any transaction of about the last 35 seconds",
		cluster.UncleanElection: "Any transaction from the time of the lost records",
	} {
		for _, isReconciled := range []bool{false, true} {
			losses := []klammapi.Loss{{Topic: "orders", Cause: string(cause), Reconciled: isReconciled}}
			got := lossFindings(klammapi.NotedLogs{LostEnds: klammapi.SummaryOf(losses, func(klammapi.Loss) bool { return true })}, nil)
			if len(got) != 1 || !strings.Contains(got[0].Means, want) {
				t.Errorf("after a %s: %v, want %q", cause, got, want)
			}
		}
	}
}

func TestALostChangelogNamesItsApplication(t *testing.T) {
	groups := []klammapi.Group{{Name: "app", Type: "streams"}, {Name: "app-eu", Type: "streams"}, {Name: "old", Type: "classic"}}
	for topic, want := range map[string]string{
		"app-store-changelog":    "app, and delete their state directories.",
		"app-eu-store-changelog": "app-eu, and delete their state directories.",
		"app-store-repartition":  "",
		"old-store-changelog":    "",
	} {
		lost := klammapi.SummaryOf([]klammapi.Loss{{Topic: topic, Partition: 3}}, func(klammapi.Loss) bool { return true })
		found := lossFindings(klammapi.NotedLogs{LostEnds: lost}, groups)
		if _, got, _ := strings.Cut(found[0].Means, "stop all instances of "); got != want {
			t.Errorf("%s: %s", topic, found[0].Means)
		}
	}
}
