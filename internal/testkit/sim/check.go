package sim

import (
	"maps"
	"slices"

	"klamm/internal/controller"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
)

// checks verify the rules for a world. Each rule is in a file of its own, check_*.go. The checks know the requests of
// users. They see every write, every log that is created or deleted, every answer, every step of a core and the final
// state. They share no code with the core: they read the state of the cluster from the store and from the brokers.
type checks struct {
	w *World

	incarnations  map[int64]*incarnation // of topics, by creation id
	byID          map[cluster.TopicID]*incarnation
	touchedByHand map[string]bool    // names that were once removed by hand; caches may keep them
	uncleanTopics map[string]bool    // names that were once allowed unclean elections
	sizes         map[topicSize]bool // see check_caches.go
	handedOut     map[int64]bool     // first ids of producer id blocks
	lastID        int64
	strays        map[stray]bool // see check_disk.go
	// acked has the acknowledged records by partition and topic id. The broker of the key is 0.
	acked    map[stray][]cluster.LeaderEpoch
	restored map[stray]bool // replicas that a broker brought back with an old disk
	members  memberships    // see check_waiting.go
	// unreached has the brokers that a controller has once found unreachable.
	unreached map[cluster.BrokerID]bool
	// writers has the process whose writes were applied, by controller epoch.
	writers map[cluster.ControllerEpoch]*controller.Core
}

// incarnation is a topic from its creation to its end.
type incarnation struct {
	name    string
	wanted  bool // it exists and no user asked to delete it
	byHand  bool // removed by hand
	removed bool // its nodes are gone
}

// stray is a replica on the disk of a broker that should not have it.
type stray struct {
	broker cluster.BrokerID
	tp     cluster.TopicPartition
	id     cluster.TopicID
}

func newChecks(w *World) *checks {
	return &checks{w: w, incarnations: map[int64]*incarnation{}, byID: map[cluster.TopicID]*incarnation{},
		touchedByHand: map[string]bool{}, uncleanTopics: map[string]bool{}, handedOut: map[int64]bool{}, lastID: -1, strays: map[stray]bool{}, restored: map[stray]bool{}, acked: map[stray][]cluster.LeaderEpoch{},
		members: memberships{acked: map[stray][]cluster.LeaderEpoch{}, until: map[stray]cluster.LeaderEpoch{},
			premature: map[election]string{}, unnoted: map[cluster.TopicPartition]bool{}},
		writers: map[cluster.ControllerEpoch]*controller.Core{}, sizes: map[topicSize]bool{},
		unreached: map[cluster.BrokerID]bool{}}
}

func (k *checks) created(name string, t *topicNode) {
	i := &incarnation{name: name, wanted: true}
	k.incarnations[t.czxid] = i
	if !t.id.IsZero() {
		k.byID[t.id] = i
	}
}

func (k *checks) unwanted(t *topicNode) { k.incarnations[t.czxid].wanted = false }

func (k *checks) removedByHand(name string, t *topicNode) {
	i := k.incarnations[t.czxid]
	i.wanted, i.byHand, i.removed = false, true, true
	k.touchedByHand[name] = true
}

// state checks a partition state that is being written. old is nil for the first state.
func (k *checks) state(tp cluster.TopicPartition, t *topicNode, old *cluster.LeaderAndISR, s cluster.LeaderAndISR) {
	k.epochs(tp, old, s)
	k.isr(tp, t, s)
	if old != nil && s.LeaderEpoch != old.LeaderEpoch && s.Leader != cluster.NoBroker {
		waitedFor := old.ISR
		if old.Restored {
			waitedFor = k.w.everybody()
		}
		k.waitedEnough(tp, t, *old, s)
		k.electing(tp, t.id, waitedFor)
	}
	k.leader(tp, t, old, s)
	k.handedOver(tp, t, old, s)
	k.staysEligible(tp, t, old, s)
	k.counted(tp, old, s)
	k.noteMembers(tp, t, old, s)
}

// topicWritten checks a topic node that is being written.
func (k *checks) topicWritten(name string, t *topicNode, node coord.Topic) {
	var assignments []controller.PartitionAssignment
	for _, p := range slices.Sorted(maps.Keys(node.Partitions)) {
		assignments = append(assignments, controller.PartitionAssignment{Partition: p, Assignment: node.Partitions[p]})
	}
	k.topicID(name, t.id, node.ID)
	k.assignmentWritten(name, t, assignments)
	k.keepsRecords(name, t, assignments)
}

// Final checks a cluster that has settled with all brokers running.
func (w *World) Final() {
	k := w.checks
	k.everythingEnded()
	k.everyRequestAnswered()
	k.wantedTopicsExist()
	k.oneController()
	k.states()
	k.leaders()
	k.records()
	k.recordsInTrash()
	for _, n := range w.Nodes() {
		k.disk(n)
		k.trashDirs(n)
		k.cache(n)
		k.noHandoverIsLeft(n)
	}
	k.finalMetrics()
}

// Degraded checks a cluster that has settled as far as possible with lasting faults. No leader may be on a failed log
// dir, unless the store refuses writes or a broker is unreachable, because the leader may then have to stay.
func (w *World) Degraded() {
	w.checks.leadersKnow()
	if len(w.protected)+len(w.cutLinks) > 0 || slices.ContainsFunc(w.sorted, func(n *Node) bool { return n.unreachable }) {
		return
	}
	w.passRecoveryWait()
	w.checks.noLeaderInFailedDir()
	w.checks.noNeedlessWait()
	w.CheckMetrics()
}

// settled reports whether there is no event, request or timer in progress.
func (w *World) settled() bool {
	for _, n := range w.Nodes() {
		if _, _, waits := n.nextTimer(); n.up && (waits || n.paused || n.frozen || n.session == 0) {
			return false
		}
	}
	return len(w.progress()) == 0 && len(w.deadSessions) == 0
}
