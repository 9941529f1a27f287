package producer

import "klamm/internal/protocol/cluster"

// Clients count sequence numbers by the name of a topic. A restored log may have another name now, or another topic
// may have had its name meanwhile. So the numbers from before a restore say nothing about a producer's next batch. That
// may have any sequence number, like the first of an unknown producer.
//
// A restore shows as a rise of the leader epoch. That is in the batches, so all replicas see it without further state.

// EpochAt returns the leader epoch in which the log got an offset. If it is not known, the epoch is NoLeaderEpoch.
type EpochAt func(offset int64) (epoch cluster.LeaderEpoch, known bool)

// maybeRestored reports whether a restore may lie between two leader epochs. The first may be NoLeaderEpoch.
func maybeRestored(then, now cluster.LeaderEpoch) bool {
	return now-max(then, 0) >= cluster.RestorationRise
}

// MaybeRestored reports whether a restore may lie between the batch and a leader epoch. The same sequence numbers then
// do not prove that another batch repeats this one.
func (b Batch) MaybeRestored(now cluster.LeaderEpoch) bool { return maybeRestored(b.leaderEpoch, now) }

// isRestoredSince reports whether a restore may have followed the producer's last batch, or else its last marker.
func (e *entry) isRestoredSince(now cluster.LeaderEpoch, epochAt EpochAt) bool {
	switch {
	case now < cluster.RestorationRise: // the usual case, without a call of epochAt
		return false
	case e.n > 0:
		return e.batches[e.n-1].MaybeRestored(now)
	}
	then, known := epochAt(e.markerOffset)
	return known && maybeRestored(then, now)
}
