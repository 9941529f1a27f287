// Package sim simulates a cluster around the controller's pure core. The metadata store reports conflicts and loses
// answers. Brokers die, register again and lose disks. Requests are repeated or arrive late. Everything runs in one
// goroutine, in an order that a seed determines, so that every run can be repeated. Checks that are independent of the
// simulator verify each step.
package sim

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
)

// Options configure a world. The zero value has three brokers and no faults.
type Options struct {
	Seed    uint64
	Brokers int
	// DeletionDisabled is delete.topic.enable=false.
	DeletionDisabled bool
	// OfflineReplicas and OfflineReplicaTimeoutMs are the settings of that name.
	OfflineReplicas         controller.OfflineReplicas
	OfflineReplicaTimeoutMs int64
	// TrashRetentionMs is log.trash.retention.ms.
	TrashRetentionMs int64
	// RestoreInPieces leaves the state nodes of restored topics to the controller, as for large topics.
	RestoreInPieces bool
	// Behind are brokers that support only level 1 of the feature "f". All others support 1 to 3.
	Behind []cluster.BrokerID
	// NoTopicIDs is an inter.broker.protocol.version below 2.8-IV0.
	NoTopicIDs bool
	// AutoRebalance is auto.leader.rebalance.enable, with 10 per cent of imbalance allowed.
	AutoRebalance bool
	// Kafka are brokers that run Kafka, and do not know klamm's additions to the protocol.
	Kafka []cluster.BrokerID
	// LeadersWriteISR is an inter.broker.protocol.version below 2.7-IV2: leaders write ISRs themselves, and some die
	// before they send the notification. Topics have ids nevertheless.
	LeadersWriteISR bool
	// StoreBatchMax limits the items of one store operation of the controllers; 0 is the core's default.
	StoreBatchMax int
	// ClockAhead is how far the clock of a process is ahead at its start, see [World.PutClockBack].
	ClockAhead controller.Time
	// ProtocolRolls makes each process choose at its start whether its inter.broker.protocol.version is below 2.7-IV2.
	ProtocolRolls bool
	// NamedTopics makes the store name the topics that were created or deleted, as etcd does and ZooKeeper does not.
	NamedTopics bool
	// MinISR is the broker default of min.insync.replicas.
	MinISR int
	// NoEligible turns eligible replicas off, as a broker of Kafka in the cluster does.
	NoEligible bool
	// OnZooKeeper is a store that Kafka's controllers may use.
	OnZooKeeper bool
	// Trace gets one line for each event, effect and change from outside.
	Trace func(string)
	// Filter can change the effects between the core and its driver. Tests inject faults with it.
	Filter func(controller.Effect) []controller.Effect
}

// World is a simulated cluster.
type World struct {
	opts   Options
	rng    *rand.Rand
	now    controller.Time
	store  *store
	nodes  map[cluster.BrokerID]*Node
	sorted []*Node // nodes by id

	backup       StoreCopy // of the store, see CopyStore
	trash        trashState
	names        []string // names of the topics of random users
	protected    map[string]bool
	cutLinks     map[[2]cluster.BrokerID]bool // by the lower and the higher id
	faults       faults
	planned      *plannedFault
	refused      string        // text of the request to a broker that is refused next, see RefuseNext
	faultAt      map[int]fault // by number of the effect carried out
	deadSessions []int64       // of processes that ended
	suspicions   []suspicion   // whose time for an answer is running
	inFlight     []flight      // requests whose sender or connection is gone
	connections  connection
	ids          uint64

	tokens   controller.ReplyToken
	requests map[controller.ReplyToken]request

	replies map[controller.ReplyToken]controller.Reply

	checks     *checks
	steps      int // events fed
	carried    int // effects carried out
	interrupts []interrupt
	unanswered map[string]func()  // requests that scenarios repeat at the end
	carriers   []cluster.BrokerID // the broker of each effect since Record
	failures   []string
	// uncleanAsked is set if a request or a broker default has allowed unclean elections.
	uncleanAsked bool
	// deletionsFailed is set if a broker has refused the deletion of a replica.
	deletionsFailed bool

	storedMinISR map[string]int // see SetMinISR
}

// faults are probabilities in per cent.
type faults struct {
	storeUnavailable, storeLost, itemFails, replyLost, zombie, deleteFails, breaks, behind int
}

// flight is a request that arrives late, from a controller to a broker or from a leader to a controller.
type flight struct {
	to    cluster.BrokerID
	req   controller.Effect
	on    connection
	asked *controller.AlterPartition // set instead of req for a leader's request
}

type request struct {
	node cluster.BrokerID // the broker whose controller has it
	controller.Request
}

// New returns a world. Its brokers are down until they are started.
func New(o Options) *World {
	if o.Brokers == 0 {
		o.Brokers = 3
	}
	w := &World{
		opts: o, rng: rand.New(rand.NewPCG(o.Seed, 1)), nodes: map[cluster.BrokerID]*Node{},
		requests: map[controller.ReplyToken]request{}, replies: map[controller.ReplyToken]controller.Reply{},
		unanswered: map[string]func(){}, now: 1_000_000, names: topicNames[:3], protected: map[string]bool{}, cutLinks: map[[2]cluster.BrokerID]bool{},
	}
	w.store, w.trash = newStore(w), newTrashState()
	w.checks = newChecks(w)
	for id := cluster.BrokerID(1); int(id) <= o.Brokers; id++ {
		w.nodes[id] = &Node{id: id, w: w, broker: broker{logs: map[cluster.TopicPartition]diskLog{}}}
		w.sorted = append(w.sorted, w.nodes[id])
	}
	return w
}

// StartAll starts every broker that is down.
func (w *World) StartAll() {
	for _, n := range w.Nodes() {
		if !n.up {
			n.start()
		}
	}
}

// Nodes returns the nodes by id.
func (w *World) Nodes() []*Node { return w.sorted }

// Close closes all cores.
func (w *World) Close() {
	for _, n := range w.nodes {
		if n.up {
			n.core.Close()
		}
	}
}

// Failures returns the failures that the checks found.
func (w *World) Failures() []string { return w.failures }

func (w *World) coreConfig(id cluster.BrokerID) controller.Config {
	return controller.Config{
		Broker: id, DeleteTopicEnable: !w.opts.DeletionDisabled, UseTopicIDs: !w.opts.NoTopicIDs, UseLeaderRecoveryState: true, NewTopicID: w.newTopicID,
		FeatureVersioning: true, SupportedFeatures: w.featuresOf(id),
		AutoLeaderRebalance: w.opts.AutoRebalance, LeaderImbalancePercentage: 10,
		LeadersWriteISR: w.nodes[id].writesISR, StoreBatchMax: w.opts.StoreBatchMax,
		TrashRetentionMs: w.opts.TrashRetentionMs,
		OfflineReplicas:  w.opts.OfflineReplicas, OfflineReplicaTimeoutMs: w.opts.OfflineReplicaTimeoutMs,
		MinInSyncReplicas: w.opts.MinISR, Eligibility: w.nodes[id].eligibility,
	}
}

// featuresOf returns the features that a broker supports.
func (w *World) featuresOf(id cluster.BrokerID) map[string]cluster.VersionRange {
	if slices.Contains(w.opts.Behind, id) {
		return map[string]cluster.VersionRange{"f": {Min: 1, Max: 1}}
	}
	return map[string]cluster.VersionRange{"f": {Min: 1, Max: 3}}
}

func (w *World) newTopicID() cluster.TopicID {
	w.ids++
	var id cluster.TopicID
	binary.BigEndian.PutUint64(id[8:], w.ids)
	return id
}

func (w *World) chance(percent int) bool { return percent > 0 && w.rng.IntN(100) < percent }

func (w *World) failf(format string, args ...any) {
	msg := fmt.Sprintf(format, args...)
	w.tracef(nil, "FAILED: %s", msg)
	w.failures = append(w.failures, msg)
}

func (w *World) tracing() bool { return w.opts.Trace != nil }

func (w *World) tracef(n *Node, format string, args ...any) {
	if w.opts.Trace == nil {
		return
	}
	prefix := "-"
	if n != nil {
		prefix = fmt.Sprint(n.id)
	}
	for line := range strings.SplitSeq(fmt.Sprintf(format, args...), "\n") {
		w.opts.Trace(prefix + " " + line)
	}
}

// storeFault chooses the fault of a store operation. The outcome of a read is never unknown.
func (w *World) storeFault(e controller.Store) fault {
	if p := w.planned; p != nil && strings.Contains(FormatEffect(e), p.op) {
		w.planned = nil
		return p.f
	}
	if f, ok := w.faultAt[w.carried]; ok && (e.Fenced || f == unavailable) {
		return f
	}
	if w.chance(w.faults.storeUnavailable) {
		return unavailable
	}
	_, elects := e.Op.(controller.Elect)
	if (e.Fenced || elects) && w.chance(w.faults.storeLost) {
		if elects {
			return []fault{lostBefore, lostAfter}[w.rng.IntN(2)]
		}
		return []fault{lostBefore, lostAfter, lostMiddle}[w.rng.IntN(3)]
	}
	return noFault
}

// ---- requests

func (w *World) nextToken() controller.ReplyToken {
	w.tokens++
	return w.tokens
}

// ask puts a request into a node's controller queue.
func (w *World) ask(n *Node, token controller.ReplyToken, r controller.Request) {
	w.requests[token] = request{n.id, r}
	if e, ok := r.(controller.ElectLeaders); ok && e.Type == controller.UncleanElection {
		w.uncleanAsked = true
	}
	n.enqueue(controller.Asked{Token: token, Request: r})
}

// dropRequests forgets the requests of a process that ended, because their connections are gone.
func (w *World) dropRequests(id cluster.BrokerID) {
	for token, r := range w.requests {
		if r.node == id {
			delete(w.requests, token)
			if a, ok := r.Request.(controller.AlterPartition); ok {
				w.proposalFailed(a.Broker, token)
			}
		}
	}
}

func (w *World) answered(a controller.Answer) {
	req, ok := w.requests[a.Token]
	if !ok {
		w.failf("request %d was answered twice, or never asked: %+v", a.Token, a.Reply)
		return
	}
	delete(w.requests, a.Token)
	w.replies[a.Token] = a.Reply
	w.checks.answer(req.Request, a.Reply)
	if r, ok := req.Request.(controller.AlterPartition); ok {
		w.proposalAnswered(r.Broker, a.Token, a.Reply.(controller.AlterPartitionResult))
	}
}

// ---- running

// choice is a possible next step.
type choice func()

// progress returns the steps that the cluster can do on its own.
func (w *World) progress() []choice { return w.progressUpTo(1 << 30) }

// progressUpTo is progress that stops once it has at least limit steps.
func (w *World) progressUpTo(limit int) []choice {
	var out []choice
	for _, n := range w.sorted {
		if len(out) >= limit {
			return out
		}
		if !n.up || n.paused {
			continue
		}
		if n.busy() {
			out = append(out, n.step, n.step)
		}
		if n.mayRelease && w.Active() != nil {
			out = append(out, n.releaseEligible)
		}
		if n.hasLeftovers() {
			out = append(out, n.removeLeftovers)
		}
		for _, to := range w.sorted {
			switch {
			case len(n.links[to.id]) == 0:
			case w.reaches(n, to):
				out = append(out, func() { n.deliver(to) })
			case to.up && !to.paused && !n.gaveUp[to.id]:
				out = append(out, func() { n.giveUp(to) })
			}
		}
	}
	for i := range w.inFlight {
		out = append(out, func() { w.arrive(i) })
	}
	return out
}

// arrive delivers a request whose sender or connection is gone. It may arrive after later requests, and more than once.
// The answer is lost.
func (w *World) arrive(i int) {
	f := w.inFlight[i]
	if !w.chance(w.faults.replyLost) {
		w.inFlight = slices.Delete(w.inFlight, i, i+1)
	}
	n := w.nodes[f.to]
	switch {
	case !n.up:
	case f.asked != nil:
		token := w.nextToken()
		w.tracef(n, "= late: %s", FormatEvent(controller.Asked{Token: token, Request: *f.asked}))
		w.ask(n, token, *f.asked)
	default:
		if w.tracing() {
			w.tracef(n, "= late: %s", FormatEffect(f.req))
		}
		n.handle(f.req, f.on)
	}
}

// fireNextTimer advances the clock to the earliest timer and fires it. It returns false if there is none.
func (w *World) fireNextTimer() bool {
	var first *Node
	var timer controller.TimerID
	var at controller.Time
	for _, n := range w.Nodes() {
		if !n.up || n.paused {
			continue
		}
		if id, t, ok := n.nextTimer(); ok && (first == nil || t < at) {
			first, timer, at = n, id, t
		}
	}
	if first == nil {
		return false
	}
	first.fireTimer(timer)
	return true
}

// Settle runs the cluster without disturbance until there is nothing left to do. It always takes the first possible
// step.
func (w *World) Settle() { w.SettleUntil(func() bool { return false }) }

// SettleFor is Settle with a limit of simulated time in milliseconds, because some retries never end.
func (w *World) SettleFor(ms controller.Time) {
	end := w.now + ms
	w.SettleUntil(func() bool { return w.now > end })
}

// SettleUntil is Settle that stops early if stop returns true.
func (w *World) SettleUntil(stop func() bool) {
	for range 50_000 {
		if len(w.failures) > 0 || stop() {
			return
		}
		if p := w.progressUpTo(1); len(p) > 0 {
			p[0]()
		} else if !w.fireNextTimer() {
			return
		}
	}
	w.failf("the cluster does not settle")
}

// Calm ends the disturbance: there are no more faults, the sessions of ended processes expire, and all brokers run.
// Faults that a person must repair stay: failed log dirs, controlled shutdowns, unreachable brokers, cut links and
// protected nodes.
func (w *World) Calm() {
	w.deletionsFailed = w.deletionsFailed || w.faults.deleteFails > 0
	w.faults, w.refused = faults{}, ""
	w.ExpireDead()
	for _, n := range w.Nodes() {
		n.paused = false
		if n.up && n.frozen {
			n.expire()
		}
	}
	w.StartAll()
}

// Heal repairs the faults that Calm leaves. Brokers with failed log dirs or in a controlled shutdown restart with
// working disks.
func (w *World) Heal() {
	clear(w.protected)
	clear(w.cutLinks)
	for _, n := range w.Nodes() {
		n.unreachable = false
		if n.up && (n.badDirs[0] || n.badDirs[1] || n.stopping) {
			w.Kill(n.id)
		}
		n.badDirs = [2]bool{}
	}
	w.Calm()
}

// Kill ends a broker's process.
func (w *World) Kill(id cluster.BrokerID) {
	n := w.nodes[id]
	w.tracef(nil, "broker %d is killed", id)
	if n.session != 0 {
		w.deadSessions = append(w.deadSessions, n.session)
		n.session = 0
	}
	n.kill()
}

// Start starts a broker's process.
func (w *World) Start(id cluster.BrokerID) {
	w.tracef(nil, "broker %d starts", id)
	w.nodes[id].start()
}

// ExpireDead ends the sessions of all ended processes.
func (w *World) ExpireDead() {
	for len(w.deadSessions) > 0 {
		w.expireDead(0)
	}
}

// closeSession ends the session of a process that has just stopped in order.
func (w *World) closeSession(session int64) {
	if i := slices.Index(w.deadSessions, session); i >= 0 {
		w.expireDead(i)
	}
}

func (w *World) expireDead(i int) {
	s := w.deadSessions[i]
	w.deadSessions = slices.Delete(w.deadSessions, i, i+1)
	w.store.expire(s)
}

func sortedPartitions[V any](m map[cluster.TopicPartition]V) []cluster.TopicPartition {
	return slices.SortedFunc(maps.Keys(m), cluster.TopicPartition.Compare)
}
