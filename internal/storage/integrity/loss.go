package integrity

import "klamm/internal/protocol/cluster"

// Loss returns why a partition may lose acknowledged records if a replica becomes its leader, or "". synced is set if
// each batch is on disk before it is acknowledged (flush.messages=1). The first case that matches decides.
//
// It needs more evidence than Judge. A doubt of Judge only makes the controller compare the replicas' logs, but a loss
// aborts transactions and lowers committed offsets. So a lost table of ends alone is no loss: each crash of a container
// would be one.
func Loss(f Facts, election cluster.Election, synced bool) cluster.LossCause {
	isShort := f.Short || f.Files == Vanished
	switch {
	case election == cluster.Proven:
		// The log has all records of an intact replica that must have had each acknowledged one. So it does not matter
		// what has happened to this broker.
		return ""
	case election == cluster.Unclean:
		// The election has given up the records of in-sync replicas. This log's own state says nothing about those.
		return cluster.UncleanElection
	case f.Dir.OlderCopy, f.whyLost() != "", isShort && f.Dir.Stop != PowerCut:
		// The files were replaced, removed or cut, from which no sync protects. If a power cut explains a short log, a
		// later case names that as the cause.
		return cluster.ShortLog
	case election == cluster.MostComplete && Judge(f).Missing == cluster.NothingMissing:
		// This log is intact, but it had left the ISR. Among equal logs the controller prefers a member, so this one has
		// records that all members lack. Then they may also lack what they have acknowledged after it left. Syncs are no
		// proof against that: a machine that was put back to a snapshot looks as if it had only lost power.
		return cluster.ShortLog
	case synced && !isShort:
		// A power cut only takes what was not synced, and nobody has acknowledged that. But a short log shows that the
		// disk has lost records in spite of their syncs.
		return ""
	case f.Dir.Stop == PowerCut, f.Noted >= cluster.EndMissing:
		// Acknowledged records may have been only in the page cache. The log need not look short, because the power cut
		// has also taken the table of ends, and checkpoints lag behind. A doubt from an earlier start is stored without
		// its cause, and counts as a power cut: a restart must not hide one.
		return cluster.PowerCut
	}
	// Nothing shows a loss, as in an ordinary failover or after a kill.
	return ""
}
