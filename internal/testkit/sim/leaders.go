package sim

import (
	"maps"
	"slices"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// The functions in this file change ISRs as leaders do.

// proposal is an ISR that a leader has proposed. The leader repeats the request until the ISR is committed or dropped,
// or a new leadership begins (Kafka: PendingPartitionChange).
type proposal struct {
	req   controller.AlterPartitionPartition
	token controller.ReplyToken // of the request in flight; 0 if there is none, and the leader repeats the request later
}

// ProposeISR makes the leader of a partition propose an ISR. It runs the cluster until the ISR is committed or the
// leader cannot change it now.
func (w *World) ProposeISR(tp cluster.TopicPartition, isr ...cluster.BrokerID) {
	for range 10 {
		leader := w.nodes[w.Leader(tp)]
		if leader == nil || !leader.up || !slices.Contains(isr, leader.id) {
			return
		}
		h := leader.hosted[tp]
		if h == nil || h.state.Leader != leader.id || h.proposed == nil && slices.Equal(h.state.ISR, isr) {
			return
		}
		if to := w.Active(); to != nil {
			w.propose(leader, to, tp, isr)
		}
		w.SettleUntil(func() bool { return h.proposed == nil || h.proposed.token == 0 })
		w.SettleFor(settleMs)
	}
}

// propose sends the ISR of a leader to a controller, or repeats the leader's pending proposal. It returns false if that
// is in flight.
func (w *World) propose(leader, to *Node, tp cluster.TopicPartition, isr []cluster.BrokerID) bool {
	h := leader.hosted[tp]
	if h.proposed == nil {
		h.proposed = &proposal{req: controller.AlterPartitionPartition{
			Partition: tp.Partition, LeaderEpoch: h.state.LeaderEpoch, ISR: isr, BrokerEpochs: w.epochsAsTold(leader, isr), Recovery: cluster.Recovered,
			PartitionEpoch: h.state.PartitionEpoch, Eligible: leader.eligibleWith(h, isr),
		}}
		if !slices.Contains(isr, leader.id) {
			h.proposed.req.Recovery = cluster.Recovering // it resigns
		}
	} else if h.proposed.token != 0 {
		return false
	}
	h.proposed.token = w.nextToken()
	req := controller.AlterPartition{
		Broker: leader.id, BrokerEpoch: leader.epoch, Version: alterPartitionVersion(h.id), Conn: leader.brokenConns + 1,
		Topics: []controller.AlterPartitionTopic{{Name: tp.Topic, ID: h.id, Partitions: []controller.AlterPartitionPartition{h.proposed.req}}},
	}
	if w.chance(w.faults.breaks) {
		// The connection breaks. The leader repeats the request on another one, and the first copy may be read at any
		// later time.
		w.inFlight = append(w.inFlight, flight{to: to.id, asked: new(req)})
		leader.brokenConns++
		req.Conn++
	}
	w.ask(to, h.proposed.token, req)
	return true
}

// claim makes the ISR in a request the pending proposal of its leader.
func (w *World) claim(token controller.ReplyToken, req controller.AlterPartition) {
	t := req.Topics[0]
	for tp, h := range w.nodes[req.Broker].hosted {
		if (tp.Topic == t.Name || h.id == t.ID) && tp.Partition == t.Partitions[0].Partition {
			h.proposed = &proposal{t.Partitions[0], token}
		}
	}
}

// epochsAsTold returns the broker epochs of the members of an ISR, which the leader knows from their fetches. Kafka's
// brokers do not send them to the controller.
func (w *World) epochsAsTold(leader *Node, isr []cluster.BrokerID) []cluster.BrokerEpoch {
	if leader.isKafka() {
		return nil
	}
	epochs := make([]cluster.BrokerEpoch, len(isr))
	for i, id := range isr {
		if epochs[i] = cluster.NoBrokerEpoch; id != leader.id && !w.nodes[id].isKafka() {
			epochs[i] = w.nodes[id].epoch
		}
	}
	return epochs
}

// proposedBy returns the partition whose pending proposal is in a request, or nil if it is no longer pending.
func (w *World) proposedBy(leader cluster.BrokerID, token controller.ReplyToken) *hosted {
	for _, h := range w.nodes[leader].hosted {
		if h.proposed != nil && h.proposed.token == token {
			return h
		}
	}
	return nil
}

// proposalFailed ends the request of a pending proposal, because the controller and the connection are gone.
func (w *World) proposalFailed(leader cluster.BrokerID, token controller.ReplyToken) {
	if h := w.proposedBy(leader, token); h != nil {
		h.proposed.token = 0
	}
}

// proposalAnswered commits a proposal, drops it, or leaves it pending to be repeated.
func (w *World) proposalAnswered(leader cluster.BrokerID, token controller.ReplyToken, res controller.AlterPartitionResult) {
	h := w.proposedBy(leader, token)
	if h == nil || !w.nodes[leader].up {
		return // the answer to a late copy, to an earlier leadership, or to a process that has ended
	}
	h.proposed.token = 0
	if res.Err != cluster.None {
		return
	}
	switch p := res.Topics[0].Partitions[0]; {
	case p.Err == cluster.OperationNotAttempted || p.Err == cluster.IneligibleReplica,
		h.proposed.req.Recovery == cluster.Recovering && p.Err != cluster.NewLeaderElected:
		h.proposed = nil
	case p.Err == cluster.None && p.State.LeaderEpoch == h.state.LeaderEpoch && p.State.PartitionEpoch >= h.state.PartitionEpoch:
		h.state, h.proposed = p.State.Clone(), nil
		for tp, other := range w.nodes[leader].hosted {
			if other == h {
				w.nodes[leader].noteLeadership(tp)
			}
		}
	}
}

// CatchUp lets all followers outside of their ISR catch up, until nothing changes. Leaders propose to add them, as
// brokers do on their own.
func (w *World) CatchUp() {
	w.reconcile()
	w.GiveUpRecords()
	w.SettleFor(settleMs) // followers learn of the new leaders
	for range 20 {
		grown := w.Active() != nil && w.growISRs()
		w.reportISRs()
		if !grown || len(w.failures) > 0 {
			w.Settle()
			return
		}
		w.Settle()
	}
	w.failf("ISRs keep changing")
}

func (w *World) growISRs() (asked bool) {
	for _, name := range slices.Sorted(maps.Keys(w.store.topics)) {
		t := w.store.topics[name]
		for _, p := range slices.Sorted(maps.Keys(t.states)) {
			tp := cluster.TopicPartition{Topic: name, Partition: p}
			if n := w.nodes[t.states[p].Leader]; n != nil && n.up && !n.frozen && w.growISR(n, tp) {
				asked = true
			}
		}
	}
	return asked
}

// growISR makes the leader of a partition propose an ISR of all live replicas.
func (w *World) growISR(leader *Node, tp cluster.TopicPartition) bool {
	h := leader.hosted[tp]
	if h == nil || h.state.Leader != leader.id {
		return false
	}
	if h.proposed != nil {
		return w.propose(leader, w.Active(), tp, nil)
	}
	isr := slices.Clone(h.state.ISR)
	for _, id := range h.replicas {
		f := w.nodes[id]
		if f == nil || !f.up || f.frozen || f.stopping || slices.Contains(isr, id) || f.hosted[tp] == nil || f.hosted[tp].id != h.id {
			continue
		}
		if w.fetch(leader, f, tp) {
			isr = append(isr, id)
		}
	}
	if len(isr) == len(h.state.ISR) {
		return false
	}
	if leader.writesISR {
		return w.WriteISR(tp, isr...)
	}
	return w.propose(leader, w.Active(), tp, isr)
}

// alterPartitionVersion returns 1, which has topic names, for a topic without an id.
func alterPartitionVersion(id cluster.TopicID) int16 {
	if id.IsZero() {
		return 1
	}
	return 3
}
