package replica

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/quota"
	"klamm/internal/broker/metadata"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
)

// Partition is a partition that this broker hosts, as leader or follower (Kafka: Partition.scala).
//
// Invariants: (1) epochStart >= 0 exactly while this broker leads; (2) the ISR is empty on a follower; (3) leader epoch
// and partition epoch never decrease; (4) at most one ISR change is pending; (5) a closed partition has no log and
// never gets one again. Safe for concurrent use.
type Partition struct {
	tp       cluster.TopicPartition
	env      *environment
	stats    *topicStats
	logMoves atomic.Uint32 // counts moves of the log to another dir; changed while mu is held

	mu struct {
		sync.RWMutex
		log             *commitlog.Log // nil until the log is opened, and after close
		leader          cluster.BrokerID
		leaderEpoch     cluster.LeaderEpoch
		partitionEpoch  cluster.PartitionEpoch
		controllerEpoch cluster.ControllerEpoch // of the controller that elected the leader
		epochStart      int64                   // log end offset at which this leadership began; -1 on followers
		ledSince        cluster.LeaderEpoch     // first epoch of this broker's uninterrupted leadership; undefined on followers
		electedAt       time.Time               // when that leadership began
		assignment      cluster.ReplicaAssignment
		isr             isrState
		outOfSync       bool // this broker was not in the ISR when it began to follow the leader
		closed          bool
		resignAfter     time.Time // see resignPause
		// ackedAtClose is the offset before which a closed leader still acknowledges batches. After an error, producers would
		// send them to the next topic of the name, and a merge of the two would have them twice.
		ackedAtClose int64
	}

	// stoppedIn is the registration in which a StopReplica request has ended the fetcher; nil once it follows
	// again. Guarded by Manager.control.
	stoppedIn *cluster.BrokerEpoch
	// doubtful is set if clients must look for another leader; see doubt.go.
	doubtful atomic.Bool
	// lastUnheard is the last check that found no follower of a doubtful leadership. Only Manager.runDoubts uses it.
	lastUnheard time.Time
	// awaitsFullISR is set while the default min.insync.replicas does not apply yet; see min_isr.go.
	awaitsFullISR atomic.Bool
	// askedToHandOver is set while the controller is about to replace this leader; see handover.go.
	askedToHandOver atomic.Bool
	// followerFull is set if a member of the ISR may be full; see room.go. It changes while followers is held.
	followerFull atomic.Bool
	// behindSince is the time of the monotonic clock since which a follower has lacked records that its leader has
	// committed. It is 0 while it has all of them.
	behindSince atomic.Int64
	// following serialises the changes that fetchers make to a follower's log, because a partition may be moving from
	// one fetcher to another. It is taken while mu is held for reading, and held during an append or a truncation.
	following sync.Mutex
	// fetchedFor is the entry of the fetcher that has the partition now. An earlier fetcher may still wait for the
	// offset at which to truncate the log, which may contain acknowledged records by then. Guarded by following.
	fetchedFor *followed
	origin     origin // guarded by following
	// followers has one entry per other replica while this broker leads. The list is replaced while mu is held for
	// writing. Its entries change under this lock while mu is held for reading.
	followers struct {
		sync.Mutex
		list []followerState
		// promised is the offset before which this leadership acknowledges records with acks=1, or 0.
		promised int64
	}
}

// environment is the part of the manager that partitions use.
type environment struct {
	self     cluster.BrokerID
	lagMax   time.Duration
	logs     *commitlog.Manager
	metadata *metadata.Cache
	isr      *alterPartitions
	counters *counters
	changes  *Changes
	throttle *quota.Replication // for leaders on this broker
	// rackAware is set if consumers are sent to the replicas in their racks.
	rackAware   bool
	undoes      func() bool // see Options.Undoes
	hasEligible func() bool // see Options.HasEligible
	// minISR is Options.MinISR.
	minISR func(c *config.LogConfig, replicas int) int
	// budget is Options.Budget.
	budget func(topic string, bytes int) cluster.APIError
	// handsOverAll is set by Manager.HandOver.
	handsOverAll atomic.Bool
	// awaitsMerge is Recovery.AwaitsMerge.
	awaitsMerge func(topic string, id cluster.TopicID) bool
	// highWatermarkMoved is called without locks when a high watermark has advanced outside an append, or when the
	// ISR has changed.
	highWatermarkMoved func(cluster.TopicPartition)
}

func newPartition(tp cluster.TopicPartition, env *environment, stats *topicStats) *Partition {
	p := &Partition{tp: tp, env: env, stats: stats}
	p.mu.leader, p.mu.leaderEpoch, p.mu.partitionEpoch, p.mu.epochStart = cluster.NoBroker, cluster.NoLeaderEpoch, -1, -1
	return p
}

// TP returns the name of the partition.
func (p *Partition) TP() cluster.TopicPartition { return p.tp }

// Log returns the partition's log. It is nil before the log is opened and after the partition is stopped.
func (p *Partition) Log() *commitlog.Log {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.log
}

// PartitionState is a copy of the state of a Partition.
type PartitionState struct {
	TopicID         cluster.TopicID
	IsLeader        bool
	Leader          cluster.BrokerID
	LeaderEpoch     cluster.LeaderEpoch
	PartitionEpoch  cluster.PartitionEpoch
	ControllerEpoch cluster.ControllerEpoch
	ISR             []cluster.BrokerID // committed; empty on followers
	ISRPending      bool               // a change waits for the controller
	Assignment      cluster.ReplicaAssignment
	LogStartOffset  int64 // the offsets are -1 if there is no log
	HighWatermark   int64
	LogEndOffset    int64
}

// State returns a copy of the partition's state.
func (p *Partition) State() PartitionState {
	p.mu.RLock()
	defer p.mu.RUnlock()
	s := PartitionState{
		IsLeader: p.isLeaderLocked(), Leader: p.mu.leader, LeaderEpoch: p.mu.leaderEpoch, PartitionEpoch: p.mu.partitionEpoch,
		ControllerEpoch: p.mu.controllerEpoch, ISR: slices.Clone(p.mu.isr.committed), ISRPending: p.mu.isr.pending != nil,
		Assignment: p.mu.assignment.Clone(), LogStartOffset: -1, HighWatermark: -1, LogEndOffset: -1,
	}
	if log := p.mu.log; log != nil {
		s.TopicID = log.TopicID()
		s.LogStartOffset, s.HighWatermark, s.LogEndOffset = log.LogStartOffset(), log.HighWatermark(), log.LogEndOffset()
	}
	return s
}

// leadership returns the leader and the leader epoch.
func (p *Partition) leadership() (cluster.BrokerID, cluster.LeaderEpoch) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.leader, p.mu.leaderEpoch
}

func (p *Partition) isLeaderLocked() bool { return p.mu.leader == p.env.self && p.mu.log != nil }

// checkEpochLocked compares the leader epoch of a request with the partition's. It accepts -1.
func (p *Partition) checkEpochLocked(e cluster.LeaderEpoch) cluster.ErrorCode {
	switch {
	case e == cluster.NoLeaderEpoch || e == p.mu.leaderEpoch:
		return cluster.None
	case e < p.mu.leaderEpoch:
		return cluster.FencedLeaderEpoch
	default:
		return cluster.UnknownLeaderEpoch
	}
}

// logForReadLocked returns the log for a read request with the given leader epoch. client is set for requests of
// consumers.
func (p *Partition) logForReadLocked(e cluster.LeaderEpoch, leaderOnly, client bool) (*commitlog.Log, cluster.ErrorCode) {
	if code := p.checkEpochLocked(e); code != cluster.None {
		return nil, code
	}
	if p.mu.log == nil || leaderOnly && !p.isLeaderLocked() || client && p.doubtful.Load() {
		return nil, cluster.NotLeaderOrFollower
	}
	return p.mu.log, cluster.None
}

// close stops the partition. It waits for running appends and reads; later ones fail.
func (p *Partition) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.servesClientsLocked() {
		p.noteLastAcksLocked()
	}
	p.mu.closed = true
	p.mu.log = nil
	p.mu.leader, p.mu.epochStart = cluster.NoBroker, -1
	p.mu.isr = isrState{}
	p.setFollowersLocked(nil)
}

// noteLastAcksLocked divides the log of a leader that is closed into the batches that are acknowledged, and those that
// never will be. An earlier leader may have acknowledged all before the start of this leadership.
func (p *Partition) noteLastAcksLocked() {
	log := p.mu.log
	if p.mu.isr.maximalSize() >= p.minISRLocked() {
		p.mu.ackedAtClose = log.HighWatermark()
	}
	if from := max(log.HighWatermark(), p.mu.epochStart); from < log.LogEndOffset() {
		log.NoteUnacked(commitlog.Unacked{From: from, LeaderEpoch: p.mu.leaderEpoch})
	}
}

// advanceHighWatermarkLocked moves the high watermark to the smallest log end offset among the members of the maximal
// ISR and the live followers that have caught up and are about to join. Without the latter, the only follower of a
// leader that is alone in the ISR might never reach the watermark. The high watermark does not move while the ISR is
// smaller than min.insync.replicas or has an unassigned member, or replicas are eligible, and it never goes back. It
// waits for the flush that flush.messages requires. The caller holds mu at least for reading.
func (p *Partition) advanceHighWatermarkLocked(now time.Time) bool {
	if len(p.mu.isr.eligible) > 0 {
		p.reviewEligibleLocked()
		return false
	}
	if !p.isLeaderLocked() || len(p.mu.isr.committed) < p.minISRLocked() || p.hasUnassignedMemberLocked() {
		return false
	}
	p.followers.Lock()
	hw := p.followersEndLocked(now)
	p.followers.Unlock()
	if p.mu.log.AwaitsFlush(hw) {
		hw = min(hw, p.mu.log.DurableEnd())
	}
	_, advanced := p.mu.log.MaybeIncrementHighWatermark(hw)
	return advanced
}

// joinSilenceMax limits the time for which the high watermark waits for a silent follower outside the ISR. That wait
// only helps it to join. A broker whose disk hangs can fetch once after it has given up its leaderships, and would
// otherwise stop all writes for replica.lag.time.max.ms.
const joinSilenceMax = 10 * time.Second

// followersEndLocked returns the smallest log end offset among the leader, the maximal ISR and the followers that are
// about to join it, or -1 if one is unknown. The caller holds mu at least for reading, and followers.
func (p *Partition) followersEndLocked(now time.Time) int64 {
	end, image := p.mu.log.LogEndOffset(), p.env.metadata.Image()
	least := end
	for i := range p.followers.list {
		f := &p.followers.list[i]
		if f.endOffset < least && (p.mu.isr.inMaximal(f.id) ||
			!f.full && f.caughtUp(end, now, p.env.lagMax) && now.Sub(f.fetchTime) <= joinSilenceMax && image.HasBroker(f.id)) {
			least = f.endOffset
		}
	}
	return least
}

// lowWatermarkLocked returns the smallest log start offset of this leader and the followers that are live or in
// the ISR, or -1 while one of them has not reported its own.
func (p *Partition) lowWatermarkLocked() int64 {
	low := p.mu.log.LogStartOffset()
	image := p.env.metadata.Image()
	p.followers.Lock()
	defer p.followers.Unlock()
	for i := range p.followers.list {
		f := &p.followers.list[i]
		// A new replica that still copies hidden records shows none, and may take hours.
		copiesHidden := f.startOffset > 0 && f.startOffset == f.endOffset && !p.mu.isr.inMaximal(f.id) && p.env.undoes()
		isMember := p.mu.isr.inMaximal(f.id) && p.env.hasEligible() // a dead one may return without having left the ISR
		if f.startOffset < low && (isMember || image.HasBroker(f.id) && !copiesHidden) {
			low = f.startOffset
		}
	}
	return low
}
