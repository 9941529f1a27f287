package sim

import "klamm/internal/controller"

// In each epoch the writes of at most one controller take effect. Every write of a term is fenced, is applied only in
// the present epoch of the store, and comes from the process that was elected for this epoch.

func (k *checks) write(n *Node, e controller.Store) {
	switch e.Op.(type) {
	case controller.Elect, controller.CreateControllerEpoch, controller.DeleteController:
		return // they begin and end terms, see elected
	}
	epoch := k.w.store.epoch
	if !e.Fenced || n.core.Epoch() != epoch {
		k.w.failf("broker %d of epoch %d has %T applied in epoch %d, fenced: %v", n.id, n.core.Epoch(), e.Op, epoch, e.Fenced)
	}
	if w, ok := k.writers[epoch]; ok && w != n.core {
		k.w.failf("broker %d has %T applied in epoch %d, in which another process had writes applied", n.id, e.Op, epoch)
	}
	k.writers[epoch] = n.core
}

// core checks the core's own invariants after every step, and that no two controllers share an epoch.
func (k *checks) core(n *Node) {
	if err := n.core.CheckInvariants(); err != nil {
		k.w.failf("broker %d: %v", n.id, err)
	}
	for _, o := range k.w.nodes {
		if o != n && o.up && o.core.IsActive() && n.core.IsActive() && o.core.Epoch() == n.core.Epoch() {
			k.w.failf("brokers %d and %d are both active in epoch %d", n.id, o.id, n.core.Epoch())
		}
	}
}

// oneController checks that at the end exactly one controller is active.
func (k *checks) oneController() {
	active := 0
	for _, n := range k.w.Nodes() {
		if n.up && n.core.IsActive() {
			active++
		}
	}
	if active != 1 {
		k.w.failf("%d controllers are active", active)
	}
}
