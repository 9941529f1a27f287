package sim

import (
	"strconv"
	"strings"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// Scripts and scenarios control a world with the functions in this file.

// Active returns the node with the active controller, or nil if there is none.
func (w *World) Active() *Node {
	var active *Node
	for _, n := range w.Nodes() {
		if n.up && n.core.IsActive() && (active == nil || n.core.Epoch() > active.core.Epoch()) {
			active = n
		}
	}
	return active
}

// ID returns the node's broker id.
func (n *Node) ID() cluster.BrokerID { return n.id }

// Core returns the node's controller. Callers must only read it.
func (n *Node) Core() *controller.Core { return n.core }

// Bounce ends the session of a running broker, which then registers again.
func (w *World) Bounce(id cluster.BrokerID) {
	w.tracef(nil, "session of broker %d expires", id)
	w.nodes[id].expire()
}

// Pause suspends a process until after its session has expired, like a long garbage collection or a suspended machine.
func (w *World) Pause(id cluster.BrokerID) {
	w.tracef(nil, "broker %d is suspended and its session expires", id)
	n := w.nodes[id]
	w.store.expire(n.session)
	n.frozen, n.paused = true, true
}

// Resume continues a paused process. It does not know that its session has expired until NoticeExpiry.
func (w *World) Resume(id cluster.BrokerID) {
	w.tracef(nil, "broker %d goes on", id)
	w.nodes[id].paused = false
}

// NoticeExpiry makes a process notice that its session has expired.
func (w *World) NoticeExpiry(id cluster.BrokerID) { w.Bounce(id) }

// FailDir breaks one of the two log dirs of a broker until it is healed.
func (w *World) FailDir(id cluster.BrokerID, dir int) {
	w.tracef(nil, "log dir %d of broker %d fails", dir, id)
	w.nodes[id].failDir(dir)
}

// RepairDirs makes the log dirs of a broker that is down usable again.
func (w *World) RepairDirs(id cluster.BrokerID) { w.nodes[id].badDirs = [2]bool{} }

// FailDeletions makes brokers answer a share of their replica deletions, in per cent, with KAFKA_STORAGE_ERROR.
func (w *World) FailDeletions(percent int) { w.faults.deleteFails = percent }

// RefuseItems makes the store reject a share of the items of writes, in per cent.
func (w *World) RefuseItems(percent int) { w.faults.itemFails = percent }

// FaultNext makes the next store operation whose name contains the text fail: "unavailable", "lost-before",
// "lost-after" or "lost-middle".
func (w *World) FaultNext(op, fault string) { w.planned = &plannedFault{op, faultNames[fault]} }

// RefuseNext makes a broker answer the next request whose text contains the given one with UNKNOWN_SERVER_ERROR. The
// request is not applied, and its controller does not repeat it.
func (w *World) RefuseNext(request string) { w.refused = request }

func (w *World) refuses(req controller.Effect) bool {
	if w.refused == "" || !strings.Contains(FormatEffect(req), w.refused) {
		return false
	}
	w.tracef(nil, "is refused: %s", FormatEffect(req))
	w.refused = ""
	return true
}

// refusal returns the answer to a refused request.
func refusal(req controller.Effect) controller.Event {
	const code = cluster.UnknownServerError
	switch req := req.(type) {
	case controller.SendLeaderAndISR:
		return controller.LeaderAndISRReply{Request: req, Err: code}
	case controller.SendUpdateMetadata:
		return controller.UpdateMetadataReply{Request: req, Err: code}
	case controller.SendStopReplica:
		return controller.StopReplicaReply{Request: req, Err: code}
	}
	panic("sim: not a request")
}

type plannedFault struct {
	op string
	f  fault
}

var faultNames = map[string]fault{"unavailable": unavailable, "lost-before": lostBefore, "lost-after": lostAfter, "lost-middle": lostMiddle}

// Ask sends a request of a broker to the active controller. make gets the broker's epoch.
func (w *World) Ask(make func(cluster.BrokerEpoch) controller.Request, from cluster.BrokerID) {
	token, r := w.nextToken(), make(w.nodes[from].epoch)
	if a, ok := r.(controller.AlterPartition); ok {
		w.claim(token, a)
	}
	w.ask(w.Active(), token, r)
}

// Feed puts an event into the active controller's queue.
func (w *World) Feed(ev controller.Event) { w.Active().enqueue(ev) }

// RunUntil settles, but stops as soon as the next effect of a controller contains the given text. It reports whether
// that happened.
func (w *World) RunUntil(effect string) bool {
	hit := false
	w.SettleUntil(func() bool {
		for _, n := range w.Nodes() {
			if n.up && len(n.effects) > 0 && strings.Contains(FormatEffect(n.effects[0]), effect) {
				hit = true
			}
		}
		return hit
	})
	return hit
}

// Step carries out the next effect, or feeds the next event, of the active controller.
func (w *World) Step() { w.Active().step() }

// RequestPreferredElection writes /admin/preferred_replica_election, as old tools do. It returns false if the node
// exists.
func (w *World) RequestPreferredElection(tps ...cluster.TopicPartition) bool {
	if w.store.requests[coord.PreferredElectionPath] {
		return false
	}
	w.tracef(nil, "preferred elections are asked for of %v", tps)
	w.store.put(coord.PreferredElectionPath, coord.EncodePreferredElection(tps))
	w.store.fire(controller.Watched{Kind: controller.WatchPreferredElection})
	return true
}

// BalanceLeaders fires the timer of the leader balancer.
func (w *World) BalanceLeaders() {
	if n := w.Active(); n != nil && n.timers[controller.TimerLeaderBalance] != 0 {
		n.fireTimer(controller.TimerLeaderBalance)
	}
}

// Leader returns the leader of a partition in the store.
func (w *World) Leader(tp cluster.TopicPartition) cluster.BrokerID {
	if t := w.store.topics[tp.Topic]; t != nil {
		if s, ok := t.states[tp.Partition]; ok {
			return s.Leader
		}
	}
	return cluster.NoBroker
}

// UseTopicIDs sets whether the inter-broker protocol has topic ids, for every process that starts later.
func (w *World) UseTopicIDs(on bool) { w.opts.NoTopicIDs = !on }

// CreateWithoutID creates a topic as brokers of an inter-broker protocol below 2.8-IV0 do.
func (w *World) CreateWithoutID(name string, assignment ...[]cluster.BrokerID) {
	w.createNode(name, cluster.TopicID{}, assignment)
}

// TopicID returns the id of a topic in the store.
func (w *World) TopicID(name string) cluster.TopicID {
	if t := w.store.topics[name]; t != nil {
		return t.id
	}
	return cluster.TopicID{}
}

// SetUnclean sets the topic's unclean.leader.election.enable.
func (w *World) SetUnclean(topic string, on bool) {
	w.checks.uncleanTopics[topic] = w.checks.uncleanTopics[topic] || on
	w.store.put(coord.ConfigEntityPath(coord.TopicConfigs, topic), coord.EncodeConfig(map[string]string{"unclean.leader.election.enable": strconv.FormatBool(on)}))
}

// Request sends a request to the active controller and runs the cluster until the answer arrives. If the request is
// lost with its controller, or answered with NOT_CONTROLLER, it is repeated, as clients do. Request returns nil if
// there is no answer.
func (w *World) Request(from cluster.BrokerID, make func(cluster.BrokerEpoch) controller.Request) controller.Reply {
	for range 10 {
		n := w.Active()
		if n == nil || !w.nodes[from].up {
			return nil
		}
		token := w.nextToken()
		w.ask(n, token, make(w.nodes[from].epoch))
		w.SettleUntil(func() bool {
			_, open := w.requests[token]
			return !open
		})
		switch v := w.replies[token].(type) {
		case controller.ControlledShutdownResult:
			if v.Err != cluster.StaleControllerEpoch {
				return v
			}
		case controller.ElectLeadersResult:
			if v.Err != cluster.NotController {
				return v
			}
		case controller.AlterPartitionReassignmentsResult:
			if v.Err != cluster.NotController {
				return v
			}
		case controller.AllocateProducerIDsResult:
			if v.Err != cluster.NotController {
				return v
			}
		case controller.UpdateFeaturesResult:
			if v.Err != cluster.NotController {
				return v
			}
		case nil:
		default:
			return v
		}
		w.SettleFor(settleMs)
	}
	return nil
}

// Shutdown stops a broker in order: its controller resigns, and its session is closed.
func (w *World) Shutdown(id cluster.BrokerID) {
	w.tracef(nil, "broker %d stops", id)
	w.nodes[id].enqueue(controller.Shutdown{})
	w.SettleFor(settleMs)
}

// SwitchDeletion changes delete.topic.enable on all brokers, including those that start later.
func (w *World) SwitchDeletion(on bool) {
	w.tracef(nil, "delete.topic.enable is %v", on)
	w.opts.DeletionDisabled = !on
	for _, n := range w.Nodes() {
		if n.up {
			n.enqueue(controller.TopicDeletionEnable{Enabled: on})
		}
	}
}

// ChangeRack changes the rack in the registration of a running broker.
func (w *World) ChangeRack(id cluster.BrokerID, rack string) {
	if _, ok := w.store.brokers[id]; ok {
		w.store.put(coord.BrokerPath(id), w.nodes[id].registration(rack))
	}
}

// WriteISR makes the leader of a partition write its ISR into the store itself and send a notification, as brokers of
// an inter-broker protocol below 2.7-IV2 do. It reports whether the leader could. The leader of a topic that was
// removed by hand does not write the state of the next topic of that name, although this protocol could not distinguish
// the two.
func (w *World) WriteISR(tp cluster.TopicPartition, isr ...cluster.BrokerID) bool {
	t := w.store.topics[tp.Topic]
	if t == nil {
		return false
	}
	s, ok := t.states[tp.Partition]
	n := w.nodes[s.Leader]
	if !ok || n == nil || !n.up || n.frozen || n.hosted[tp] == nil || n.hosted[tp].id != t.id || n.hosted[tp].state.PartitionEpoch != s.PartitionEpoch {
		return false
	}
	s = s.Clone()
	s.ISR, s.Left, s.Eligible = isr, nil, n.eligibleWith(n.hosted[tp], isr)
	s.PartitionEpoch++
	w.store.putState(tp, s)
	n.hosted[tp].state, w.checks.members.unnoted[tp] = s.Clone(), true
	w.tracef(n, "writes the ISR of %s itself: %v", tp, isr)
	w.store.fire(controller.Watched{Kind: controller.WatchPartition, Topic: tp.Topic, Partition: tp.Partition})
	n.untold = append(n.untold, tp)
	if !n.writesISR || w.rng.IntN(3) > 0 {
		n.reportISRs()
	}
	return true
}

// WriteStateByHand writes another ISR of a partition into the store. Neither the leader nor the controller is notified.
func (w *World) WriteStateByHand(tp cluster.TopicPartition, isr ...cluster.BrokerID) {
	t := w.store.topics[tp.Topic]
	if t == nil {
		return
	}
	s := t.states[tp.Partition].Clone()
	s.ISR = isr
	s.PartitionEpoch++
	w.store.putState(tp, s)
	w.tracef(nil, "the state of %s is written by hand: {%s}", tp, s)
}

// reportISRs notifies the controller of the ISRs that the broker has written since the last notification.
func (n *Node) reportISRs() {
	if len(n.untold) == 0 {
		return
	}
	n.w.tracef(n, "tells of its ISRs: %v", n.untold)
	n.w.store.notify(coord.ISRChangePrefix, coord.EncodeISRChange(n.untold), controller.WatchISRChanges)
	n.untold = nil
}

// reportISRs makes every leader send its pending notification, as brokers do after a while.
func (w *World) reportISRs() {
	for _, n := range w.sorted {
		if n.up && !n.frozen {
			n.reportISRs()
		}
	}
}

// settleMs limits the simulated time in which the cluster settles, because some retries never end.
const settleMs controller.Time = 60_000
