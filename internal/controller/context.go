package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"klamm/internal/protocol/cluster"
)

// controllerContext is the controller's state during one term (Kafka: ControllerContext). All state of a topic is in
// its topicContext, so that removing the topic removes all of it (W1, W4, W21).
type controllerContext struct {
	epoch     cluster.ControllerEpoch
	zkVersion int32 // data version of /controller_epoch

	// brokers are the registered brokers, including those shutting down, with their endpoints and epochs.
	brokers map[cluster.BrokerID]cluster.Broker
	// shuttingDown are the brokers that asked for a controlled shutdown.
	shuttingDown map[cluster.BrokerID]bool
	// crashed are the absent brokers that this controller has seen go without a controlled shutdown.
	crashed map[cluster.BrokerID]bool
	// leaderConns has the newest connection on which each broker has sent an AlterPartition.
	leaderConns map[cluster.BrokerID]uint64
	// klamm are the brokers, registered or not, that are known to run klamm.
	klamm map[cluster.BrokerID]bool
	// bouncing are brokers that registered again before their failure was handled.
	bouncing map[cluster.BrokerID]bool

	// silent are brokers that did not confirm in time that they forgot a topic, and have not answered since.
	silent map[cluster.BrokerID]bool

	// unreachable are registered brokers that do not answer any request (unreachable_brokers.go).
	unreachable map[cluster.BrokerID]bool
	// leadersUnconfirmed is set if partitions may have an unreachable leader that does not know of its leadership.
	leadersUnconfirmed bool
	// balancing are brokers that get their preferred leaderships back when they answer the next request.
	balancing map[cluster.BrokerID]bool

	// isrWriters is set if a registered broker writes ISRs itself, or did so and its failure is being handled.
	isrWriters bool

	// features are the finalized levels. incompatible are registered brokers that do not support them; they are not in
	// brokers.
	features     map[string]int16
	incompatible map[cluster.BrokerID]cluster.BrokerEpoch

	topics     map[string]*topicContext
	topicNames map[cluster.TopicID]string // of topics with an id
	// deletions are the topics queued for deletion, including markers without a topic.
	deletions map[string]*topicDeletion

	// electedInMove are partitions that got a leader during their reassignment, in the event in progress.
	electedInMove []*partitionContext
	// reassignNode reports whether /admin/reassign_partitions existed when it was last read.
	reassignNode bool
	// inFailover is set until the failover has read everything. No broker has received a request before that.
	inFailover bool

	sortedTopics    []*topicContext // cache of topics by name; nil when stale
	sortedBrokerIDs []cluster.BrokerID

	// These fields are for retryPartitions.
	partitionRetryAttempts int
	partitionRetryArmed    bool
	markersLeft            bool // void markers could not be removed
	idsMissing             bool // ids of topics could not be written, see retryTopicIDs
	deferredEvents         []deferredEvent
	// askAgainArmed is set while TimerIncompleteReplicas runs.
	askAgainArmed bool
	// deletionTimerAt is when TimerDeletionRetry will fire; 0 if it is not running.
	deletionTimerAt Time

	// These fields are for handover.go. handoverTimerAt is when TimerHandover will fire; 0 if it is not running.
	handoverWaits   []*handoverWait
	lastHandover    HandoverID
	handoverTimerAt Time
}

// topicContext is one incarnation of a topic.
type topicContext struct {
	TopicRef
	czxid   int64 // creation id of the topic node, which identifies the incarnation
	version int32 // data version of the topic node as last seen
	// partitions are in ascending order of partition number.
	partitions []*partitionContext
	// replicas counts the topic's replicas by state. Only setReplicaState changes it.
	replicas [replicaStates]int
	deletion *topicDeletion // nil unless queued
	// gone is set if the node was removed by hand. The brokers then get the deletion of the topic once more.
	gone bool
	// announced is the number of partitions that one UpdateMetadata of this term has told all brokers. A broker that
	// starts later gets all partitions at once.
	announced int
}

// partitionContext is one partition.
type partitionContext struct {
	cluster.TopicPartition
	topic      *topicContext
	assignment cluster.ReplicaAssignment
	state      PartitionState
	// leadership is the state node as last read or written; nil if it was never initialised. The value is immutable.
	leadership *cluster.LeaderAndISR
	// confirmedEpoch is the last leader epoch that the leader is known to have received, or NoLeaderEpoch.
	confirmedEpoch cluster.LeaderEpoch
	// changed is the id of the state node's last change, as found at the failover.
	changed int64
	// first is the state in which the partition of a restored topic begins, or nil. It is never initialised like a new
	// partition, because a leader without its records would make the others truncate theirs.
	first *cluster.LeaderAndISR
	// removedFrom are brokers that lost the partition in a reassignment and have not confirmed that they deleted their
	// replica.
	removedFrom []cluster.BrokerID
	// unread is set if the state node could not be read; leadership may then exist although it is nil here.
	unread bool
	// replicas has an entry for each replica that is not NonExistentReplica, in the order of their first transition.
	replicas []replicaContext
	// returned are members of the ISR that may lack acknowledged records, while other members have all
	// (returned_replicas.go).
	returned []cluster.BrokerID
	// unproven is set if every member of the ISR may have restarted since the partition last had a leader.
	unproven bool
	// recovery is set while the leader is chosen by the contents of the replicas' logs (partition_recovery.go).
	recovery *recovery
	// chosen is the leader epoch of a leader that was elected although its log may lack records; otherwise 0.
	chosen  cluster.LeaderEpoch
	grounds cluster.Election // of that choice
	// electedAt is the leader epoch of the last election in this term. Reports about logs from before it are outdated.
	electedAt cluster.LeaderEpoch
	// stateWatched reports whether the state node is watched (leader_written_isr.go).
	stateWatched bool
	// handover is set while the leader is asked to hand over. endIsPostponed is set while the reassignment waits for
	// that, or for its next attempt.
	handover       *handover
	endIsPostponed bool
}

// replicaContext is one replica.
type replicaContext struct {
	id    cluster.BrokerID
	state ReplicaState
	// offlineDir is set if the broker answered KAFKA_STORAGE_ERROR to LeaderAndIsr for the replica.
	offlineDir bool
	// answered is set if the broker has reported its log since the partition lost its leader. log is nil if the report
	// had no contents.
	answered bool
	log      *cluster.ReplicaLog
	// complete is set if the broker's last answer to LeaderAndIsr shows that the replica has all records that it has
	// acknowledged (complete_replicas.go).
	complete bool
	// stray is set if the broker has a log of another incarnation, which it was told to replace.
	stray bool
	since Time // of the state
	// attempts and lastError belong to the replica's deletion.
	attempts  int
	lastError cluster.ErrorCode
	// offlineSince is when the replica's deletion first found it offline, or 0.
	offlineSince Time
}

// replicaRef names a replica in the context.
type replicaRef struct {
	*partitionContext
	id cluster.BrokerID
}

func newContext(epoch cluster.ControllerEpoch, zkVersion int32) *controllerContext {
	return &controllerContext{
		epoch: epoch, zkVersion: zkVersion, inFailover: true,
		brokers:      map[cluster.BrokerID]cluster.Broker{},
		shuttingDown: map[cluster.BrokerID]bool{},
		crashed:      map[cluster.BrokerID]bool{},
		leaderConns:  map[cluster.BrokerID]uint64{},
		klamm:        map[cluster.BrokerID]bool{},
		bouncing:     map[cluster.BrokerID]bool{},
		silent:       map[cluster.BrokerID]bool{},
		unreachable:  map[cluster.BrokerID]bool{},
		balancing:    map[cluster.BrokerID]bool{},
		topics:       map[string]*topicContext{},
		topicNames:   map[cluster.TopicID]string{},
		deletions:    map[string]*topicDeletion{},
	}
}

// ---- brokers

// brokerIDs returns live and shutting-down brokers in ascending order.
func (x *controllerContext) brokerIDs() []cluster.BrokerID {
	if x.sortedBrokerIDs == nil {
		x.sortedBrokerIDs = slices.Sorted(maps.Keys(x.brokers))
	}
	return x.sortedBrokerIDs
}

func (x *controllerContext) addBroker(b cluster.Broker) {
	x.brokers[b.ID] = b
	delete(x.crashed, b.ID)
	x.sortedBrokerIDs = nil
}

func (x *controllerContext) removeBroker(id cluster.BrokerID) {
	x.crashed[id] = !x.shuttingDown[id]
	delete(x.brokers, id)
	delete(x.shuttingDown, id)
	delete(x.silent, id)
	delete(x.unreachable, id)
	delete(x.balancing, id)
	x.sortedBrokerIDs = nil
}

// isLive reports whether a broker is registered and not shutting down.
func (x *controllerContext) isLive(id cluster.BrokerID) bool {
	_, ok := x.brokers[id]
	return ok && !x.shuttingDown[id]
}

func (x *controllerContext) liveBrokers() []cluster.Broker {
	out := make([]cluster.Broker, 0, len(x.brokers))
	for _, id := range x.brokerIDs() {
		out = append(out, x.brokers[id])
	}
	return out
}

// isReplicaOnline reports whether the broker is live, is not shutting down, and has the replica in a working log dir.
func (x *controllerContext) isReplicaOnline(p *partitionContext, id cluster.BrokerID) bool {
	return x.isLive(id) && !p.inOfflineDir(id)
}

// isReplicaOnlineOrShuttingDown is isReplicaOnline that also accepts brokers that are shutting down.
func (x *controllerContext) isReplicaOnlineOrShuttingDown(p *partitionContext, id cluster.BrokerID) bool {
	_, ok := x.brokers[id]
	return ok && !p.inOfflineDir(id)
}

// ---- topics

func (x *controllerContext) sorted() []*topicContext {
	if x.sortedTopics == nil && len(x.topics) > 0 {
		x.sortedTopics = slices.SortedFunc(maps.Values(x.topics), func(a, b *topicContext) int { return cmp.Compare(a.Name, b.Name) })
	}
	return x.sortedTopics
}

// addTopic adds a topic that was read from the store, without any state for its partitions.
func (x *controllerContext) addTopic(r TopicRead) *topicContext {
	if old, known := x.topics[r.Name]; known {
		panic(fmt.Sprintf("controller: topic %s added twice (czxid %d, then %d)", r.Name, old.czxid, r.Czxid))
	}
	t := &topicContext{TopicRef: TopicRef{Name: r.Name}, czxid: r.Czxid, version: r.Version}
	x.topics[r.Name] = t
	x.sortedTopics = nil
	x.setTopicID(t, r.ID)
	for _, pa := range r.Partitions {
		p := t.addPartition(pa)
		if s, restored := r.FirstStates[pa.Partition]; restored {
			p.first = &s
		}
	}
	return t
}

// setTopicID maps name and id to each other. If another topic has the id, the node was copied by hand, and the id is
// ignored.
func (x *controllerContext) setTopicID(t *topicContext, id cluster.TopicID) {
	if _, taken := x.topicNames[id]; taken || id.IsZero() {
		return
	}
	if !t.ID.IsZero() {
		panic(fmt.Sprintf("controller: topic %s has id %s, not %s", t.Name, t.ID, id))
	}
	t.ID = id
	x.topicNames[id] = t.Name
}

// removeTopic removes a topic with all its state.
func (x *controllerContext) removeTopic(t *topicContext) {
	delete(x.topics, t.Name)
	if !t.ID.IsZero() {
		delete(x.topicNames, t.ID)
	}
	if t.deletion != nil {
		t.deletion.topic = nil
		t.deletion = nil
	}
	x.sortedTopics = nil
}

// forgetBrokerState removes the state that belongs to one registration of a broker: failed dirs, strays, failed
// deletions, and what is known about its logs.
func (x *controllerContext) forgetBrokerState(ids []cluster.BrokerID) {
	for _, ref := range x.replicasOn(ids) {
		r := ref.replica(ref.id)
		r.offlineDir, r.stray, r.lastError = false, false, cluster.None
		r.answered, r.log, r.complete = false, nil, false
		if ref.leadership != nil && ref.leadership.Leader == ref.id {
			ref.chosen = 0 // it may have lost more since
		}
	}
}

// replicasOn returns all replicas on the brokers, by partition.
func (x *controllerContext) replicasOn(ids []cluster.BrokerID) []replicaRef {
	var out []replicaRef
	for p := range x.partitions() {
		for _, r := range p.replicas {
			if slices.Contains(ids, r.id) {
				out = append(out, replicaRef{p, r.id})
			}
		}
	}
	return out
}

// partitions iterates over all partitions in order.
func (x *controllerContext) partitions() func(yield func(*partitionContext) bool) {
	return func(yield func(*partitionContext) bool) {
		for _, t := range x.sorted() {
			for _, p := range t.partitions {
				if !yield(p) {
					return
				}
			}
		}
	}
}

func (x *controllerContext) partition(tp cluster.TopicPartition) *partitionContext {
	if t := x.topics[tp.Topic]; t != nil {
		return t.partition(tp.Partition)
	}
	return nil
}

// partitionOf returns a partition of one incarnation, or nil if the topic is unknown or was replaced.
func (x *controllerContext) partitionOf(t TopicRef, partition int32) *partitionContext {
	topic := x.topics[t.Name]
	if topic == nil || topic.ID != t.ID {
		return nil
	}
	return topic.partition(partition)
}

func (x *controllerContext) isQueued(topic string) bool { return x.deletions[topic] != nil }

// ---- one topic, one partition

func (t *topicContext) partition(n int32) *partitionContext {
	i, ok := slices.BinarySearchFunc(t.partitions, n, func(p *partitionContext, n int32) int { return int(p.Partition) - int(n) })
	if !ok {
		return nil
	}
	return t.partitions[i]
}

func (t *topicContext) addPartition(pa PartitionAssignment) *partitionContext {
	p := &partitionContext{
		TopicPartition: cluster.TopicPartition{Topic: t.Name, Partition: pa.Partition},
		topic:          t, assignment: pa.Assignment, confirmedEpoch: cluster.NoLeaderEpoch,
	}
	i, ok := slices.BinarySearchFunc(t.partitions, pa.Partition, func(p *partitionContext, n int32) int { return int(p.Partition) - int(n) })
	if ok {
		panic(fmt.Sprintf("controller: partition %s added twice", p))
	}
	t.partitions = slices.Insert(t.partitions, i, p)
	return p
}

// assignments returns the assignment in the context, in the form of the topic node.
func (t *topicContext) assignments() []PartitionAssignment {
	out := make([]PartitionAssignment, len(t.partitions))
	for i, p := range t.partitions {
		out[i] = PartitionAssignment{p.Partition, p.assignment}
	}
	return out
}

// allReplicas returns the replicas of the topic, by partition.
func (t *topicContext) allReplicas() []replicaRef {
	var out []replicaRef
	for _, p := range t.partitions {
		for _, r := range p.replicas {
			out = append(out, replicaRef{p, r.id})
		}
	}
	return out
}

// replicaCount returns the number of replicas in any state.
func (t *topicContext) replicaCount() int {
	n := 0
	for _, k := range t.replicas {
		n += k
	}
	return n
}

func (p *partitionContext) queued() bool { return p.topic.deletion != nil }

// forgotten reports whether brokers should forget the partition, because its topic is queued for deletion or gone.
func (p *partitionContext) forgotten() bool { return p.topic.deletion != nil || p.topic.gone }

// replica returns the entry of a replica, or nil if it is NonExistentReplica.
func (p *partitionContext) replica(id cluster.BrokerID) *replicaContext {
	for i := range p.replicas {
		if p.replicas[i].id == id {
			return &p.replicas[i]
		}
	}
	return nil
}

func (p *partitionContext) replicaState(id cluster.BrokerID) ReplicaState {
	if r := p.replica(id); r != nil {
		return r.state
	}
	return NonExistentReplica
}

func (p *partitionContext) inOfflineDir(id cluster.BrokerID) bool {
	r := p.replica(id)
	return r != nil && r.offlineDir
}

// isChosen reports whether the state has a leader that was elected although its log may lack records.
func (p *partitionContext) isChosen(s *cluster.LeaderAndISR) bool {
	return p.chosen != 0 && s.LeaderEpoch == p.chosen && s.Leader != cluster.NoBroker
}

// setReplicaState changes a replica's state and the topic's counts. No other code may do so.
func (p *partitionContext) setReplicaState(id cluster.BrokerID, state ReplicaState, now Time) {
	r := p.replica(id)
	if r == nil {
		p.replicas = append(p.replicas, replicaContext{id: id})
		r = &p.replicas[len(p.replicas)-1]
	} else {
		p.topic.replicas[r.state]--
	}
	if state == NonExistentReplica {
		p.replicas = slices.DeleteFunc(p.replicas, func(r replicaContext) bool { return r.id == id })
		return
	}
	r.state, r.since = state, now
	p.topic.replicas[state]++
}

// leaderOnline reports whether the partition has a leader whose replica is online and which has not refused to lead.
func (x *controllerContext) leaderOnline(p *partitionContext) bool {
	return p.recovery == nil && p.leadership != nil && p.leadership.Leader >= 0 && x.isReplicaOnline(p, p.leadership.Leader)
}

func without(ids []cluster.BrokerID, id cluster.BrokerID) []cluster.BrokerID {
	out := make([]cluster.BrokerID, 0, len(ids))
	for _, b := range ids {
		if b != id {
			out = append(out, b)
		}
	}
	return out
}
