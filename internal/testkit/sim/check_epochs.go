package sim

import (
	"klamm/internal/protocol/cluster"
)

// Epochs never go back. The controller epoch grows by one with each election. The leader epoch of a partition starts at
// 0 and never falls. Each state is written with the present controller epoch.

func (k *checks) elected(before, after cluster.ControllerEpoch) {
	if after != before+1 {
		k.w.failf("election from epoch %d to %d", before, after)
	}
}

// firstEpoch returns the leader epoch with which a partition must begin: 0, or that of its restoration.
func (k *checks) firstEpoch(tp cluster.TopicPartition) cluster.LeaderEpoch {
	if t := k.w.store.topics[tp.Topic]; t != nil {
		return t.first[tp.Partition].LeaderEpoch
	}
	return 0
}

func (k *checks) epochs(tp cluster.TopicPartition, old *cluster.LeaderAndISR, s cluster.LeaderAndISR) {
	if old != nil && (s.LeaderEpoch < old.LeaderEpoch || s.ControllerEpoch < old.ControllerEpoch) {
		k.w.failf("%s goes back from {%s} to {%s}", tp, old, s)
	}
	if old == nil && s.LeaderEpoch != k.firstEpoch(tp) {
		k.w.failf("%s begins with {%s}", tp, s)
	}
	if s.ControllerEpoch != k.w.store.epoch {
		k.w.failf("%s is written with controller epoch %d in epoch %d", tp, s.ControllerEpoch, k.w.store.epoch)
	}
}
