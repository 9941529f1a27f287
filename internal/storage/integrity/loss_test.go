package integrity

import (
	"testing"

	"klamm/internal/protocol/cluster"
)

func TestLoss(t *testing.T) {
	cut := Dir{Stop: PowerCut, Ends: EndsLost}
	for name, c := range map[string]struct {
		facts    Facts
		election cluster.Election
		synced   bool
		want     cluster.LossCause
	}{
		"an ordinary failover":             {},
		"a crash of all containers":        {Facts{Dir: Dir{Stop: Killed, Ends: EndsLost}}, cluster.MostComplete, false, ""},
		"a power cut":                      {Facts{Dir: cut}, cluster.MostComplete, false, cluster.PowerCut},
		"a restart after a power cut":      {Facts{Noted: end}, cluster.MostComplete, false, cluster.PowerCut},
		"another replica is the proof":     {Facts{Dir: cut}, cluster.Proven, false, ""},
		"each batch was synced":            {Facts{Dir: cut}, cluster.MostComplete, true, ""},
		"the disk has lost synced data":    {Facts{Dir: cut, Short: true}, cluster.MostComplete, true, cluster.PowerCut},
		"an older copy":                    {Facts{Dir: Dir{OlderCopy: true}}, cluster.MostComplete, true, cluster.ShortLog},
		"a follower has more than the ISR": {Facts{}, cluster.MostComplete, false, cluster.ShortLog},
		"the ISR has lost synced records":  {Facts{}, cluster.MostComplete, true, cluster.ShortLog},
		"an unclean election":              {Facts{}, cluster.Unclean, true, cluster.UncleanElection},
	} {
		if got := Loss(c.facts, c.election, c.synced); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	for _, f := range everyCombination(t) {
		if Judge(f).Missing == none && Loss(f, cluster.FromISR, false) != "" {
			t.Fatalf("a complete member of the ISR counts as a loss: %+v", f)
		}
	}
}
