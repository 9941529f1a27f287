package sim

import (
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// While links are cut, a leader that cannot learn of its leadership is of no use. So if the controller has written the
// state of a partition and reaches any in-sync replica, the leader knows of its leadership. Leaders that an earlier
// controller has elected are assumed to know.

func (k *checks) leadersKnow() {
	active := k.w.Active()
	if active == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(k.w.store.topics)) {
		if _, marked := k.w.store.markers[name]; marked || k.w.protected[name] {
			continue
		}
		t := k.w.store.topics[name]
		for _, p := range slices.Sorted(maps.Keys(t.states)) {
			tp, s := cluster.TopicPartition{Topic: name, Partition: p}, t.states[p]
			leader := k.w.nodes[s.Leader]
			if leader == nil || s.ControllerEpoch != active.core.Epoch() {
				continue
			}
			if h := leader.hosted[tp]; h != nil && h.state.Leader == leader.id && h.state.LeaderEpoch == s.LeaderEpoch {
				continue
			}
			if i := slices.IndexFunc(s.ISR, func(id cluster.BrokerID) bool { return k.canLead(active, k.w.nodes[id], tp) }); i >= 0 {
				k.w.failf("broker %d should lead %s {%s} and does not know of it, although the controller reaches broker %d", leader.id, tp, s, s.ISR[i])
			}
		}
	}
}

// canLead reports whether a broker could lead a partition by order of the controller on another one.
func (k *checks) canLead(active, n *Node, tp cluster.TopicPartition) bool {
	log, onDisk := n.logs[tp]
	return k.w.reaches(active, n) && n.session != 0 && !n.frozen && !n.stopping && onDisk && !n.badDirs[log.dir]
}
