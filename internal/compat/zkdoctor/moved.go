package zkdoctor

import (
	"fmt"

	"klamm/internal/coord"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/klammapi/finding"
)

// moved returns the only finding about a store that takes part in a move, or that the cluster has left. The other rules
// would take its frozen tree and its closed door for faults. The record is no evidence, because it may have passwords.
func (v *view) moved() []finding.Finding {
	r, err := move.Decode(v.nodes[coord.EnginePath].Data)
	switch {
	case err != nil || r.State == move.Here:
		return nil
	case r.Counts():
		return []finding.Finding{{Code: "store-moves", Severity: finding.Warning, Subject: "cluster",
			What:  fmt.Sprintf("The cluster metadata is migrating to %s; the migration is in the state %s.", r.Move.To, r.State),
			Means: "The tree is not examined meanwhile. A migration takes seconds, or minutes for a large cluster.", Next: "klamm engine status"}}
	}
	return []finding.Finding{{Code: "store-left", Severity: finding.Error, Subject: "cluster",
		What:  fmt.Sprintf("The cluster no longer uses this ZooKeeper. Its metadata has moved to %s.", move.Locate(r, "").Next),
		Means: "The tree is stale, and is not examined. Kafka's brokers cannot start on it.",
		Next:  "Ask the brokers: klamm doctor -b HOST:PORT"}}
}
