package replica

import "klamm/internal/protocol/cluster"

// Recovery is all that the replicas ask of the packages in internal/recovery. A nil function answers as in a cluster
// without any accident.
type Recovery struct {
	// AwaitsMarkers is asked before each transactional batch or marker is appended. It reports whether the partition
	// must refuse them, because it lacks the markers of transactions that ended while its topic was in the trash. It
	// must not block.
	AwaitsMarkers func(id cluster.TopicID, partition int32) bool

	// AwaitsMerge is asked before a client's batch is appended to a restored topic. It reports whether the topic must
	// refuse producers, because the records of its stand-in come first. It may wait briefly for the store.
	AwaitsMerge func(topic string, id cluster.TopicID) bool

	// StoredStarts is called before this broker leads partitions. With reread, the result has all that was stored before
	// the call. Otherwise it may lack the last moments, and the call neither blocks nor fails.
	StoredStarts func(reread bool) (StoredStarts, error)

	// EnterLostEnds is called before this broker leads with logs that may lack acknowledged records. It returns when
	// that is stored, and LatestLostEnd knows it. After an error, the broker does not lead.
	EnterLostEnds func([]cluster.LostEnd) error

	// LatestLostEnd is asked before each transactional batch or marker is appended, and for the list of unfinished
	// transactions. It returns the last lost end of a partition, or nil. It must not block.
	LatestLostEnd func(cluster.TopicPartition, cluster.TopicID) *cluster.LostEnd
}

// complete returns r without nil functions.
func (r Recovery) complete() Recovery {
	if r.AwaitsMarkers == nil {
		r.AwaitsMarkers = func(cluster.TopicID, int32) bool { return false }
	}
	if r.AwaitsMerge == nil {
		r.AwaitsMerge = func(string, cluster.TopicID) bool { return false }
	}
	if r.StoredStarts == nil {
		none := func(cluster.TopicID, int32, cluster.LeaderEpoch) cluster.StoredStart { return cluster.StoredStart{} }
		r.StoredStarts = func(bool) (StoredStarts, error) { return none, nil }
	}
	if r.EnterLostEnds == nil {
		r.EnterLostEnds = func([]cluster.LostEnd) error { return nil }
	}
	if r.LatestLostEnd == nil {
		r.LatestLostEnd = func(cluster.TopicPartition, cluster.TopicID) *cluster.LostEnd { return nil }
	}
	return r
}
