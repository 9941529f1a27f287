package sim

import (
	"slices"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// The faults in this file last until a person repairs them. Each affects one victim. All others must continue, which
// Probe checks.

// Protect makes the store reject changes and deletions of a topic's nodes until Heal, like an ACL.
func (w *World) Protect(topic string) {
	w.tracef(nil, "the nodes of topic %s may not be written", topic)
	w.protected[topic] = true
}

// CutOff makes a broker unreachable for controllers until Heal, although it is registered. A wrong port in its
// advertised.listeners has this effect.
func (w *World) CutOff(id cluster.BrokerID) {
	w.tracef(nil, "no controller reaches broker %d", id)
	w.nodes[id].unreachable, w.nodes[id].missed = true, true
}

// CutLink cuts the link between two brokers until Heal. Both keep their sessions.
func (w *World) CutLink(a, b cluster.BrokerID) {
	w.tracef(nil, "the link between brokers %d and %d is cut", a, b)
	w.cutLinks[[2]cluster.BrokerID{min(a, b), max(a, b)}] = true
	w.nodes[a].missed, w.nodes[b].missed = true, true
}

func (w *World) hasCutLink(id cluster.BrokerID) bool {
	for link := range w.cutLinks {
		if link[0] == id || link[1] == id {
			return true
		}
	}
	return false
}

// reaches reports whether a broker gets the requests of the controller on another one.
func (w *World) reaches(from, to *Node) bool {
	return to.up && !to.paused && !to.unreachable && !w.cutLinks[[2]cluster.BrokerID{min(from.id, to.id), max(from.id, to.id)}]
}

// PutClockBack sets back the clock of a broker's machine, but never behind the world's clock.
func (w *World) PutClockBack(id cluster.BrokerID, by controller.Time) {
	n := w.nodes[id]
	n.clock = max(0, n.clock-by)
	w.tracef(nil, "the clock of broker %d is put back to %d ms ahead", id, n.clock)
}

func (w *World) disturbForLong(n *Node) {
	switch w.rng.IntN(4) {
	case 0:
		w.Protect(w.names[w.rng.IntN(len(w.names))])
	case 1:
		if !n.isKafka() { // it would never forget topics whose deletion it missed
			w.CutOff(n.id)
		}
	case 2:
		w.PutClockBack(n.id, controller.Time(w.rng.IntN(10*3_600_000)))
	case 3:
		if other := w.sorted[w.rng.IntN(len(w.sorted))]; other != n && !n.isKafka() && !other.isKafka() {
			w.CutLink(n.id, other.id)
		}
	}
}

// reconcile makes klamm's brokers forget topics whose deletion they missed (lifecycle.Reconciler).
func (w *World) reconcile() {
	for _, n := range w.Nodes() {
		if !n.missed || !n.up || n.isKafka() {
			continue
		}
		for _, tp := range sortedPartitions(n.cache) {
			if t := w.store.topics[tp.Topic]; t == nil || !t.id.IsZero() && t.id != n.cacheIDs[tp.Topic] {
				delete(n.cache, tp)
			}
		}
	}
}

// Probe creates and deletes a topic on a broker without faults. Faults of other brokers must not affect it.
func (w *World) Probe() {
	const name, timeout = "probe", 60_000
	active := w.Active()
	if active == nil || len(w.failures) > 0 {
		return
	}
	i := slices.IndexFunc(w.sorted, func(n *Node) bool { return w.reaches(active, n) && !n.stopping && !n.badDirs[0] && !n.badDirs[1] })
	if i < 0 {
		return
	}
	id := w.sorted[i].id
	w.CreateTopic(name, []cluster.BrokerID{id})
	w.SettleFor(timeout)
	if s := w.store.topics[name].states[0]; s.Leader != id {
		w.failf("a topic on broker %d, which is well, is led by %d while others have faults", id, s.Leader)
		return
	}
	w.DeleteTopic(name)
	w.SettleFor(timeout)
	if _, marked := w.store.markers[name]; marked && !w.opts.DeletionDisabled {
		w.failf("a topic on broker %d, which is well, cannot be deleted while others have faults", id)
	}
}
