package finding

import (
	"fmt"

	"klamm/internal/klammapi"
)

// engineFindings reports a move of the cluster's state to another store, and the files that it has outdated.
func (s State) engineFindings() (out []Finding) {
	var move *klammapi.RunningMove
	var outdated klammapi.Brokers
	setting := ""
	for _, b := range s.Brokers {
		store := b.Store()
		if store.Move != nil && (move == nil || store.Move.Stuck) {
			move = store.Move
		}
		if store.Setting != "" {
			outdated, setting = append(outdated, b.ID), store.Setting
		}
	}
	if move != nil {
		return append(out, moveFinding(*move))
	}
	if len(outdated) > 0 {
		out = append(out, Finding{Code: "store-setting-outdated", Severity: Info, Subject: "cluster",
			What:  fmt.Sprintf("The configuration of %s is outdated: the cluster now uses %s.", outdated.Named(), setting),
			Means: "A broker that starts with empty log dirs would depend on the old address.",
			Ends:  "Put that line into their configuration files. It takes effect at the next restart.",
			Next:  "klamm engine status"})
	}
	return out
}

func moveFinding(m klammapi.RunningMove) Finding {
	f := Finding{Code: "store-move-stuck", Severity: Error, Subject: "cluster", What: fmt.Sprintf("The migration of the cluster metadata to %s is stuck.", m.To),
		Means: "Clients can produce and consume, but topics and settings cannot change, and no leader can be elected.", Next: "klamm engine status"}
	switch {
	case !m.Stuck:
		f.Code, f.Severity, f.What = "store-moves", Info, fmt.Sprintf("The cluster metadata is migrating to %s.", m.To)
		f.Means, f.Ends = "Clients keep running. A broker that stops now may make the migration fail.",
			"If it fails, the old metadata store stays in use."
	case m.State == "preparing":
		f.Severity, f.Means = Warning, "The old metadata store is still in use. No other migration can begin."
		f.Ends, f.Next = "It continues when the cluster has a controller and both metadata stores answer.", "klamm engine abort"
	case m.State == "leaving":
		f.Ends = "It is rolled back when the old metadata store answers again. Check that it runs and has a quorum."
	default:
		f.Ends = "It can no longer be rolled back, and completes when the new metadata store answers. " +
			"Check that it runs and has a quorum; the log of a broker has the reason."
	}
	return f
}
