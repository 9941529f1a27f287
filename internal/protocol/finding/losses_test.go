package finding

import (
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

func TestALossSaysWhichTransactionsCanBeIncomplete(t *testing.T) {
	for cause, want := range map[cluster.LossCause]string{
		cluster.PowerCut:        "Any transaction of about the last 35 seconds",
		cluster.UncleanElection: "Any transaction from the time of the lost records",
	} {
		for _, isReconciled := range []bool{false, true} {
			losses := []klammapi.Loss{{Topic: "orders", Cause: string(cause), Reconciled: isReconciled}}
			got := lossFindings(klammapi.NotedLogs{LostEnds: klammapi.SummaryOf(losses, func(klammapi.Loss) bool { return true })})
			if len(got) != 1 || !strings.Contains(got[0].Means, want) {
				t.Errorf("after a %s: %v, want %q", cause, got, want)
			}
		}
	}
}
