package coordinator

import (
	"context"

	"klamm/internal/broker/group"
	"klamm/internal/protocol/cluster"
)

// Recovery is all that the group coordinator asks of the packages in internal/recovery. Except for the last two, the
// functions run on a shard's goroutine, and must not block. A nil one answers as in a cluster without any accident.
type Recovery struct {
	// KeepOffsets receives the offsets that are removed with a topic, and their partition of __consumer_offsets. The log
	// keeps them until it calls saved, on any goroutine.
	KeepOffsets func(partition int32, offsets []group.DroppedOffset, saved func())

	// NoteLoad is called when the groups of a partition are loaded, before their first request.
	NoteLoad func()

	// AwaitsRestore is asked before a commit, an offset fetch or a share group's heartbeat. It reports whether the
	// request must wait, because the offsets of a restored topic are not back yet.
	AwaitsRestore func(group.RestoreQuery) bool

	// AwaitsLostEnd is asked before a commit or an offset fetch. It reports whether the groups of a partition of
	// __consumer_offsets still need a ResetPositions for a lost end of a topic, or of any topic if that is "".
	AwaitsLostEnd func(partition int32, topic string) bool

	// Causes has the restores and lost log ends whose resets are in force. KnowsRestores is asked before a join, which
	// waits until they have been read.
	Causes        []CauseSource
	KnowsRestores func() bool

	// IsRestoring is asked before a member gets a partition of a topic. It reports whether a restore may still change
	// the offsets there for the groups of a partition of __consumer_offsets.
	IsRestoring func(partition int32, topic string) bool

	// EndSince is asked before offsets come back from the trash. If a partition has lost its end since a time of day, it
	// returns the lowest end at which the partition has continued.
	EndSince func(id cluster.TopicID, partition int32, ms int64) (end int64, lost bool)

	// Floors is asked before overdue offsets expire. It returns the offsets below which partitions have no records, not
	// even hidden ones that an undo could bring back. It leaves out the partitions whose leaders do not say.
	Floors func(context.Context, []cluster.TopicPartition) map[cluster.TopicPartition]int64

	// Starts is asked before a member gets an offset that may be behind its commits. It returns log start offsets, and
	// leaves out the same partitions.
	Starts func(context.Context, []cluster.TopicPartition) map[cluster.TopicPartition]int64

	// OffsetsGaveWay reports the groups that have lost overdue offsets to klamm.state.memory.max, the oldest first.
	OffsetsGaveWay func(groups []string)
}

// complete returns r without nil functions.
func (r Recovery) complete() Recovery {
	if r.KeepOffsets == nil {
		r.KeepOffsets = func(_ int32, _ []group.DroppedOffset, saved func()) { saved() }
	}
	if r.NoteLoad == nil {
		r.NoteLoad = func() {}
	}
	if r.AwaitsRestore == nil {
		r.AwaitsRestore = func(group.RestoreQuery) bool { return false }
	}
	if r.AwaitsLostEnd == nil {
		r.AwaitsLostEnd = func(int32, string) bool { return false }
	}
	if r.KnowsRestores == nil {
		r.KnowsRestores = func() bool { return true }
	}
	if r.IsRestoring == nil {
		r.IsRestoring = func(int32, string) bool { return false }
	}
	if r.EndSince == nil {
		r.EndSince = func(cluster.TopicID, int32, int64) (int64, bool) { return 0, false }
	}
	if r.Floors == nil {
		r.Floors = func(context.Context, []cluster.TopicPartition) map[cluster.TopicPartition]int64 { return nil }
	}
	if r.Starts == nil {
		r.Starts = func(context.Context, []cluster.TopicPartition) map[cluster.TopicPartition]int64 { return nil }
	}
	if r.OffsetsGaveWay == nil {
		r.OffsetsGaveWay = func([]string) {}
	}
	return r
}
