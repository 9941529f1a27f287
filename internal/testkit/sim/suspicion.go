package sim

import (
	"context"
	"errors"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Peers evict a broker that seems to have crashed, with the shipped operations (coord.Suspect). Here they may suspect
// any broker at any time, and an answer may come at any later time.

// suspicion is the state of a peer that waits for an answer.
type suspicion struct {
	coord.Suspicion
	answered bool
}

// Suspect makes a peer suspect the present registration of a broker, whether it runs or not.
func (w *World) Suspect(id cluster.BrokerID) {
	for watched := range decoded(coord.ReadWatched(context.Background(), w.store.tree)) {
		if watched.Broker == id {
			w.tracef(nil, "broker %d is suspected", id)
			w.suspicions = append(w.suspicions, suspicion{Suspicion: decoded(coord.Suspect(context.Background(), w.store.tree, watched))})
		}
	}
}

// AnswerSuspicion lets a running broker answer. If it has been evicted, it ends its session and registers again.
func (w *World) AnswerSuspicion(id cluster.BrokerID) {
	n := w.nodes[id]
	if !n.up || n.paused || n.session == 0 || n.isKafka() {
		return
	}
	err := coord.AnswerSuspicion(context.Background(), w.store.tree, w.store.sessions[n.session], id)
	if errors.Is(err, coord.ErrEvicted) {
		w.tracef(n, "finds its registration gone")
		n.expire()
		return
	}
	if err != nil {
		w.failf("broker %d cannot answer: %v", id, err)
	}
	w.tracef(n, "answers suspicions")
	for i, s := range w.suspicions {
		w.suspicions[i].answered = s.answered || s.Session == n.session
	}
}

// EndSuspicions ends the time for all answers.
func (w *World) EndSuspicions() {
	for len(w.suspicions) > 0 {
		w.endSuspicion(0)
	}
}

func (w *World) endSuspicion(i int) {
	ctx, s := context.Background(), w.suspicions[i]
	w.suspicions = slices.Delete(w.suspicions, i, i+1)
	owner := func(path string) int64 {
		node, _ := w.store.tree.Get(ctx, path) // an absent node has none
		return node.Stat.EphemeralOwner
	}
	registered, controller := owner(coord.BrokerPath(s.Broker)), owner(coord.ControllerPath)
	if err := coord.Evict(ctx, w.store.tree, s.Suspicion); err != nil {
		w.tracef(nil, "%v", err)
		if !s.answered && registered == s.Session {
			w.failf("broker %d has not answered, but stays: %v", s.Broker, err)
		}
		return
	}
	w.tracef(nil, "broker %d is evicted", s.Broker)
	switch left := owner(coord.ControllerPath); {
	case s.answered || registered != s.Session:
		w.failf("broker %d is evicted although it has answered or registered again", s.Broker)
	case left == s.Session || left != controller && controller != s.Session:
		w.failf("with broker %d of session %d, /controller of session %d becomes that of %d", s.Broker, s.Session, controller, left)
	}
	if n := w.nodes[s.Broker]; n.up && n.session == s.Session {
		n.frozen = true // and unlike after an expiry, its session still works
	}
}

// disturbBySuspicion takes one step of a suspicion.
func (w *World) disturbBySuspicion(n *Node) {
	switch k := w.rng.IntN(8); {
	case k < 2:
		w.AnswerSuspicion(n.id)
	case k < 4 && len(w.suspicions) > 0:
		w.endSuspicion(w.rng.IntN(len(w.suspicions)))
	case k < 6:
		w.Suspect(n.id)
	default:
		w.Suspect(n.id)
		w.EndSuspicions()
	}
}
