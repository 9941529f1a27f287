package node

import (
	"context"
	"fmt"
	"time"

	"klamm/internal/broker/group/coordinator"
	"klamm/internal/broker/lag"
	"klamm/internal/broker/lifecycle"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/settings"
	"klamm/internal/broker/topics"
	txncoordinator "klamm/internal/broker/txn/coordinator"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// The parts of the broker do not import recovery. Each declares in its own recovery.go what it asks, and this file says
// who answers.

func (b *member) registrationRecovery() lifecycle.Recovery {
	return lifecycle.Recovery{CompareStore: b.storeWitness.Compare}
}

func (b *storage) replicaRecovery() replica.Recovery {
	return replica.Recovery{
		AwaitsMarkers: b.later.awaitsMarkers,
		AwaitsMerge:   b.later.awaitsMerge,
		StoredStarts:  b.later.storedStarts,
		EnterLostEnds: b.losses.Enter,
		LatestLostEnd: b.losses.Latest,
	}
}

func (b *storage) groupRecovery() coordinator.Recovery {
	return coordinator.Recovery{
		KeepOffsets:   b.trash.KeepOffsets,
		NoteLoad:      b.trash.NoteLoad,
		AwaitsRestore: b.trash.AwaitsRestore,
		AwaitsLostEnd: b.losses.AwaitsReset,
		Causes:        []coordinator.CauseSource{b.trash, b.losses},
		KnowsRestores: b.trash.KnowsRestores,
		IsRestoring:   b.trash.IsRestoring,
		EndSince:      b.losses.EndSince,
		Floors: func(ctx context.Context, partitions []cluster.TopicPartition) map[cluster.TopicPartition]int64 {
			return lag.Reader{Topics: b.cache, Peers: b.network()}.Floors(ctx, b.cfg.ID, partitions)
		},
		Starts: func(ctx context.Context, partitions []cluster.TopicPartition) map[cluster.TopicPartition]int64 {
			return lag.Reader{Topics: b.cache, Peers: b.network()}.Starts(ctx, partitions)
		},
		OffsetsGaveWay: func(groups []string) {
			b.later.noteChange(klammapi.Change{At: time.Now(), By: fmt.Sprint("broker ", b.cfg.ID),
				What: "remove old offsets of idle groups for good, because klamm.state.memory.max is near: " + klammapi.Some(groups)})
		},
	}
}

func (b *storage) transactionRecovery() txncoordinator.Recovery {
	return txncoordinator.Recovery{KeepMarker: b.trash.KeepMarker, HasLostEnd: b.losses.InDoubt}
}

func (b *service) topicRecovery() topics.Recovery {
	return topics.Recovery{
		StayingPartitions: b.trash.StayingPartitions,
		MakeRoom:          b.trash.MakeRoom,
		ChosenPartitions:  b.trash.ChosenPartitions,
		IsLastOfName:      b.trash.IsLastOfName,
		Merges:            b.onlyKlamm,
		CheckCopy:         b.merges.CheckCopy,
		Withhold:          b.merges.Withhold,
	}
}

func (b *service) settingRecovery() settings.Recovery {
	return settings.Recovery{BeforeWrites: b.undo.BeforeSettings}
}
