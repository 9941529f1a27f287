package integrity

import "klamm/internal/protocol/cluster"

// Loss returns why a partition may lose acknowledged records if a replica begins to lead it, or "". synced is set if
// each batch is on disk before it is acknowledged.
//
// It is stricter than Judge, whose doubts only cost a comparison of the logs. A loss aborts transactions. So a lost
// table of ends alone is none, because each crash of a container would be one.
func Loss(f Facts, election cluster.Election, synced bool) cluster.LossCause {
	isShort := f.Short || f.Files == Vanished
	switch {
	case election == cluster.Proven:
		return ""
	case election == cluster.Unclean:
		return cluster.UncleanElection
	case f.Dir.OlderCopy, f.whyLost() != "", isShort && f.Dir.Stop != PowerCut:
		return cluster.ShortLog
	case synced && !isShort:
		return ""
	case f.Dir.Stop == PowerCut, f.Noted >= cluster.EndMissing:
		return cluster.PowerCut
	case election == cluster.MostComplete && Judge(f).Missing == cluster.NothingMissing:
		return cluster.ShortLog // that of the last in-sync replica
	}
	return ""
}
