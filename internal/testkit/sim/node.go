package sim

import (
	"maps"
	"slices"
	"strings"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// Node is one broker process. It has a controller core with the state of its driver, and the broker that obeys the
// active controller.
type Node struct {
	id cluster.BrokerID
	w  *World
	broker

	up       bool
	exiting  bool // it stops when the event in progress has ended
	stopping bool // it has requested a controlled shutdown
	// movedAway are replicas that left the broker since this process started, with the controller epoch of the write.
	movedAway map[stray]cluster.ControllerEpoch
	// writesISR is set if the process has an inter.broker.protocol.version below 2.7-IV2.
	writesISR bool
	// untold are partitions whose ISR this process has written without a notification yet.
	untold []cluster.TopicPartition
	// brokenConns counts the broken connections of this broker to controllers.
	brokenConns uint64
	backup      Disk // a copy of its disks, for random schedules
	frozen      bool // its session has expired and it has not noticed
	paused      bool // it is suspended
	// unreachable is set while controllers cannot reach the registered broker. missed is set if that happened since the
	// process started.
	unreachable, missed bool
	// gaveUp are brokers whose silence the controller on this node knows of.
	gaveUp   map[cluster.BrokerID]bool
	clock    controller.Time // how far its clock is ahead of the world's
	session  int64           // 0 for none
	closed   bool            // the last process ended in order
	lostDisk bool            // a log dir is missing or was replaced, and the broker knows it

	core    *controller.Core
	queue   []controller.Event
	effects []controller.Effect // to carry out, in order
	result  *controller.StoreResult
	links   map[cluster.BrokerID][]controller.Effect // waiting requests per broker; a key exists while there is a sender
	conns   map[cluster.BrokerID]connection          // present connections of the senders
	timers  map[controller.TimerID]controller.Time
	watches map[controller.Watched]bool
	// changedTopics has the topic nodes that were created or deleted since the last TopicChange; nil if unknown.
	changedTopics map[string]bool
}

// start starts a new process.
func (n *Node) start() {
	n.up, n.exiting, n.stopping, n.frozen, n.paused = true, false, false, false, false
	n.clock, n.missed = n.w.opts.ClockAhead, n.unreachable || n.w.hasCutLink(n.id)
	n.movedAway, n.untold = map[stray]cluster.ControllerEpoch{}, nil
	n.writesISR = n.w.opts.LeadersWriteISR || n.w.opts.ProtocolRolls && n.w.rng.IntN(2) == 0
	n.forgetMemory()
	n.core = controller.New(n.w.coreConfig(n.id))
	n.queue, n.effects, n.result = nil, nil, nil
	n.links, n.conns = map[cluster.BrokerID][]controller.Effect{}, map[cluster.BrokerID]connection{}
	n.gaveUp = map[cluster.BrokerID]bool{}
	n.timers = map[controller.TimerID]controller.Time{}
	n.watches, n.changedTopics = map[controller.Watched]bool{}, nil
	n.checkLogs()
	n.removeUnassigned()
	n.trashFormerNames(func(id cluster.TopicID) bool { _, recorded := n.w.store.trash[id]; return recorded })
	n.w.store.register(n)
	n.removeLeftovers() // before the first request of a controller, as klamm's brokers do
	n.enqueue(controller.Startup{})
}

// kill ends the process. Its session stays in the store until it expires. Requests in flight may still arrive.
func (n *Node) kill() {
	for _, id := range slices.Sorted(maps.Keys(n.links)) {
		n.dropLink(id)
	}
	n.up = false
	n.lostDisk = n.lostDisk && !n.hasAssigned()
	n.core.Close()
	n.w.dropRequests(n.id)
	n.queue, n.effects, n.result = nil, nil, nil
	n.timers, n.watches = nil, nil
}

// expire ends the session of a running process. Its controller resigns, and the broker registers again and stands for
// election.
func (n *Node) expire() {
	n.w.store.expire(n.session)
	n.session, n.frozen = 0, false
	for _, ev := range n.queue {
		if a, ok := controller.Preempted(ev); ok {
			n.w.answered(a)
		}
	}
	n.queue = []controller.Event{controller.Expire{}, controller.TopicDeletionEnable{Enabled: !n.w.opts.DeletionDisabled}, controller.RegisterBrokerAndReelect{}}
}

func (n *Node) enqueue(ev controller.Event) {
	if e, ok := ev.(controller.UncleanLeaderElectionEnable); ok && e.Enabled {
		n.w.uncleanAsked = true
	}
	n.queue = append(n.queue, ev)
}

// enqueueOnce adds the event of a watch unless it is already waiting, because watches coalesce.
func (n *Node) enqueueOnce(ev controller.Event) {
	for _, q := range n.queue {
		if q, ok := plain(q); ok && q == ev {
			return
		}
	}
	n.enqueue(ev)
}

// topicChange returns the event as the driver feeds it.
func (n *Node) topicChange() controller.TopicChange {
	ev := controller.TopicChange{Only: strings.Join(slices.Sorted(maps.Keys(n.changedTopics)), "/")}
	if n.w.opts.NamedTopics {
		n.changedTopics = map[string]bool{}
	}
	return ev
}

// plain returns the event and true if it is comparable.
func plain(ev controller.Event) (controller.Event, bool) {
	switch ev.(type) {
	case controller.LeaderAndISRReply, controller.UpdateMetadataReply, controller.StopReplicaReply, controller.Asked:
		return nil, false
	}
	return ev, true
}

// busy reports whether the controller can do a step now.
func (n *Node) busy() bool {
	return n.up && (len(n.effects) > 0 || n.result != nil || len(n.queue) > 0)
}

// step carries out one effect, or feeds one event if there is no effect. A process that was asked to stop ends once its
// controller has resigned, and closes its session.
func (n *Node) step() {
	n.stepOnce()
	if n.up && n.exiting && len(n.effects) == 0 && n.result == nil && !n.core.AwaitsStore() {
		session := n.session
		n.w.Kill(n.id)
		n.closed = true
		n.w.closeSession(session)
	}
}

func (n *Node) stepOnce() {
	switch {
	case len(n.effects) > 0:
		e := n.effects[0]
		n.effects = n.effects[1:]
		n.carryOut(e)
		n.w.afterEffect(n.id)
	case n.result != nil:
		r := *n.result
		n.result = nil
		n.feed(r)
	default:
		ev := n.queue[0]
		n.queue = n.queue[1:]
		if _, ok := ev.(controller.TopicChange); ok {
			ev = n.topicChange()
		}
		if _, ok := ev.(controller.RegisterBrokerAndReelect); ok && n.session == 0 {
			// klamm's broker begins a new registration with an empty cache. Kafka's broker keeps its cache, including
			// topics that were deleted meanwhile.
			clear(n.cache)
			clear(n.cacheIDs)
			n.w.store.register(n)
		}
		_, n.exiting = ev.(controller.Shutdown)
		n.feed(ev)
	}
}

func (n *Node) feed(ev controller.Event) {
	if n.w.tracing() {
		n.w.tracef(n, "> %s", FormatEvent(ev))
	}
	for _, e := range n.core.Step(n.w.now+n.clock, ev) {
		if n.w.opts.Filter != nil {
			n.effects = append(n.effects, n.w.opts.Filter(e)...)
		} else {
			n.effects = append(n.effects, e)
		}
	}
	n.w.steps++
	n.w.checks.core(n)
}

func (n *Node) carryOut(e controller.Effect) {
	if n.w.tracing() {
		n.w.tracef(n, "  %s", FormatEffect(e))
	}
	n.w.carried++
	switch e := e.(type) {
	case controller.Store:
		n.w.now += controller.Time(e.DelayMs)
		r := n.w.store.execute(n, e, n.w.storeFault(e))
		n.result = &r
	case controller.Resigned:
		for _, id := range slices.Sorted(maps.Keys(n.links)) {
			n.dropLink(id)
		}
		n.timers = map[controller.TimerID]controller.Time{}
		n.watches = map[controller.Watched]bool{{Kind: controller.WatchController}: true}
	case controller.Watch:
		n.watches[e.Watched] = true
	case controller.Unwatch:
		delete(n.watches, e.Watched)
	case controller.StartTimer:
		n.timers[e.Timer] = n.w.now + controller.Time(e.AfterMs)
	case controller.CancelTimer:
		delete(n.timers, e.Timer)
	case controller.StartSender:
		if n.links[e.Broker.ID] == nil {
			n.links[e.Broker.ID] = []controller.Effect{}
			n.connect(e.Broker.ID)
		}
	case controller.StopSender:
		n.dropLink(e.Broker)
	case controller.SendLeaderAndISR:
		n.send(e.Target.Broker, e)
	case controller.SendUpdateMetadata:
		n.send(e.Target.Broker, e)
	case controller.SendStopReplica:
		n.send(e.Target.Broker, e)
	case controller.Answer:
		n.w.answered(e)
	}
}

func (n *Node) send(to cluster.BrokerID, e controller.Effect) {
	if n.links[to] == nil {
		n.w.failf("broker %d sends to %d without a sender: %s", n.id, to, FormatEffect(e))
		return
	}
	n.links[to] = append(n.links[to], e)
}

// dropLink closes a sender. Its first request may be in flight and arrive at any later time.
func (n *Node) dropLink(id cluster.BrokerID) {
	if q := n.links[id]; len(q) > 0 && n.w.chance(n.w.faults.zombie) {
		n.w.inFlight = append(n.w.inFlight, flight{to: id, req: q[0], on: n.conns[id]})
	}
	delete(n.links, id)
	delete(n.gaveUp, id)
}

// giveUp tells the controller that a broker leaves its requests unanswered.
func (n *Node) giveUp(on *Node) {
	n.gaveUp[on.id], n.w.checks.unreached[on.id] = true, true
	n.enqueue(controller.BrokerUnreachable{Broker: on.id, BrokerEpoch: targetOf(n.links[on.id][0]).BrokerEpoch, Reason: "no answer"})
}

// connect gives a sender a new connection.
func (n *Node) connect(to cluster.BrokerID) {
	n.w.connections++
	n.conns[to] = n.w.connections
}

// deliver passes the first request of a link to its broker. If the connection breaks or the answer is lost, the request
// is repeated on another connection. The first copy may already be in the broker's socket and be read at any later
// time.
func (n *Node) deliver(to *Node) {
	req := n.links[to.id][0]
	if n.w.chance(n.w.faults.breaks) && !to.isKafka() {
		n.w.inFlight = append(n.w.inFlight, flight{to: to.id, req: req, on: n.conns[to.id]})
		n.connect(to.id)
		return
	}
	if n.w.tracing() {
		n.w.tracef(to, "= from %d: %s", n.id, FormatEffect(req))
	}
	if n.w.refuses(req) {
		n.links[to.id] = n.links[to.id][1:]
		n.enqueue(refusal(req))
		return
	}
	reply := to.handle(req, n.conns[to.id])
	if reply == nil {
		n.w.failf("broker %d takes the connection of its controller %d for one that is given up", to.id, n.id)
		return
	}
	if n.w.chance(n.w.faults.replyLost) {
		n.connect(to.id)
		return
	}
	n.links[to.id] = n.links[to.id][1:]
	delete(n.gaveUp, to.id)
	if n.w.tracing() {
		n.w.tracef(to, "= answers: %s", FormatEvent(reply))
	}
	n.enqueue(reply)
}

func (n *Node) nextTimer() (controller.TimerID, controller.Time, bool) {
	var id controller.TimerID
	var at controller.Time
	found := false
	for _, t := range slices.Sorted(maps.Keys(n.timers)) {
		if t == controller.TimerLeaderBalance {
			continue // it runs for ever, see BalanceLeaders
		}
		if !found || n.timers[t] < at {
			id, at, found = t, n.timers[t], true
		}
	}
	return id, at, found
}

func (n *Node) fireTimer(id controller.TimerID) {
	n.w.now = max(n.w.now, n.timers[id])
	delete(n.timers, id)
	n.enqueue(controller.TimerFired{Timer: id})
}
