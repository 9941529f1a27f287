package replica

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/commitlog"
)

// followerState is the leader's knowledge of one follower, from its fetches (Kafka: Replica.scala ReplicaState).
type followerState struct {
	id              cluster.BrokerID
	brokerEpoch     cluster.BrokerEpoch // from the last fetch; -1 before the first
	startOffset     int64               // log start offset; -1 if unknown
	sentStartOffset int64               // the leader's, in the response to the last fetch
	endOffset       int64               // log end offset; -1 if unknown
	// leaderEndOffset and fetchTime are the leader's log end offset and the time of the last fetch.
	leaderEndOffset int64
	fetchTime       time.Time
	// caughtUpTime is the largest time t such that a fetch at or after t requested at least the leader's log end offset
	// of time t.
	caughtUpTime time.Time
	// full is set if the follower has no room. dismissed then keeps it out of the ISR, because there are new records.
	full, dismissed bool
}

// caughtUp reports whether the follower is at the leader's log end, or was there within the allowed lag.
func (f *followerState) caughtUp(leaderEndOffset int64, now time.Time, lagMax time.Duration) bool {
	return f.endOffset == leaderEndOffset || !f.caughtUpTime.IsZero() && now.Sub(f.caughtUpTime) <= lagMax
}

// fetched records a fetch from offset, made when the leader's log ended at leaderEndOffset.
func (f *followerState) fetched(offset, startOffset, leaderEndOffset int64, epoch cluster.BrokerEpoch, now time.Time) {
	switch {
	case offset >= leaderEndOffset:
		f.caughtUpTime = later(f.caughtUpTime, now)
	case offset >= f.leaderEndOffset:
		f.caughtUpTime = later(f.caughtUpTime, f.fetchTime)
	}
	f.endOffset, f.startOffset, f.brokerEpoch, f.fetchTime = offset, startOffset, epoch, now
	f.leaderEndOffset = max(f.leaderEndOffset, leaderEndOffset)
}

// reset starts a new leader epoch. A new leader discards its old knowledge of the followers. A re-elected leader keeps
// their offsets. ISR members count as caught up now. Others count as never caught up, so that they do not hold back the
// high watermark.
func (f *followerState) reset(now time.Time, leaderEndOffset int64, newLeader, inSync bool) {
	f.caughtUpTime, f.fetchTime = time.Time{}, time.Time{}
	if inSync {
		f.caughtUpTime = now
	}
	if newLeader {
		f.startOffset, f.endOffset, f.leaderEndOffset, f.brokerEpoch = -1, -1, -1, cluster.NoBrokerEpoch
		f.full, f.dismissed = false, false
		return
	}
	f.leaderEndOffset = leaderEndOffset
	if inSync {
		f.fetchTime = now
	}
}

// forgetFetchesLocked discards the times at which brokers outside the ISR have fetched. A stopping broker fetches until
// its end. Its next process would otherwise count as caught up as soon as it is registered, and hold back the high
// watermark although it may not be able to fetch. The caller holds mu at least for reading.
func (p *Partition) forgetFetchesLocked(brokers []cluster.BrokerID) {
	p.followers.Lock()
	defer p.followers.Unlock()
	for i := range p.followers.list {
		if f := &p.followers.list[i]; contains(brokers, f.id) && !contains(p.mu.isr.committed, f.id) {
			f.caughtUpTime, f.fetchTime = time.Time{}, time.Time{}
		}
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// setFollowersLocked replaces the list of followers and keeps the state of those that remain. The caller holds mu for
// writing.
func (p *Partition) setFollowersLocked(ids []cluster.BrokerID) {
	p.followers.Lock()
	defer p.followers.Unlock()
	list := make([]followerState, 0, len(ids))
	for _, id := range ids {
		f := followerState{id: id, startOffset: -1, endOffset: -1, brokerEpoch: cluster.NoBrokerEpoch}
		if i := p.followerIndexLocked(id); i >= 0 {
			f = p.followers.list[i]
		}
		list = append(list, f)
	}
	p.followers.list = list
}

// followerIndexLocked returns the index of a follower, or -1 if the broker is not one. The caller holds followers.
func (p *Partition) followerIndexLocked(id cluster.BrokerID) int {
	return slices.IndexFunc(p.followers.list, func(f followerState) bool { return f.id == id })
}

func (p *Partition) hasFollowerLocked(id cluster.BrokerID) bool {
	p.followers.Lock()
	defer p.followers.Unlock()
	return p.followerIndexLocked(id) >= 0
}

// followerFetch describes one follower's fetch of a partition.
type followerFetch struct {
	id                cluster.BrokerID
	brokerEpoch       cluster.BrokerEpoch
	offset            int64
	startOffset       int64
	leaderStartOffset int64 // in the response
	leaderEndOffset   int64 // taken before the read, so that appends during it do not count against the follower
	leaderEpoch       cluster.LeaderEpoch
	now               time.Time
	full              bool
}

// noteFollowerFetch records the progress of a follower and proposes it for the ISR when it has caught up. It returns
// the high watermark if that has moved and -1 otherwise, and reports whether the low watermark has moved.
func (p *Partition) noteFollowerFetch(f followerFetch) (high int64, lowMoved bool) {
	high = -1
	p.mu.RLock()
	// The fetch was read under an earlier hold of mu. A new leadership since then has reset the follower's state.
	if !p.isLeaderLocked() || p.mu.leaderEpoch != f.leaderEpoch {
		p.mu.RUnlock()
		return high, false
	}
	lost := p.hasLostRecordsLocked(f.id, f.offset)
	p.followers.Lock()
	i := p.followerIndexLocked(f.id)
	if i < 0 {
		p.followers.Unlock()
		p.mu.RUnlock()
		return high, false
	}
	state := &p.followers.list[i]
	endBefore, startBefore := state.endOffset, state.startOffset
	// As a leader, a follower with an old start would take back an undo or a deletion.
	knowsStart := f.startOffset == f.leaderStartOffset || !p.env.undoes() ||
		startBefore >= 0 && state.brokerEpoch == f.brokerEpoch && state.sentStartOffset == f.leaderStartOffset
	state.sentStartOffset = f.leaderStartOffset
	state.fetched(f.offset, f.startOffset, f.leaderEndOffset, f.brokerEpoch, f.now)
	state.full, state.dismissed = f.full, state.dismissed && f.full
	if f.full {
		p.followerFull.Store(true)
	}
	mayJoin := !state.dismissed || p.needsLocked(f.id)
	if lost {
		state.caughtUpTime = time.Time{}
	}
	p.followers.Unlock()
	if f.offset != endBefore && p.advanceHighWatermarkLocked(f.now) {
		high = p.mu.log.HighWatermark()
	}
	expand := mayJoin && knowsStart && p.mayExpandLocked(f.id, f.offset)
	if mayJoin && f.offset >= f.leaderEndOffset && !contains(p.mu.isr.committed, f.id) {
		p.env.changes.hurry() // if it cannot join now, only another look at the idle partition tries again
	}
	p.mu.RUnlock()
	if expand {
		p.expandISR(f.id, f.offset)
	}
	if lost {
		p.shrinkISR(f.now)
	}
	return high, f.startOffset != startBefore
}

// FollowerLag is the progress of a follower of a led partition.
type FollowerLag struct {
	Broker       cluster.BrokerID
	EndOffset    int64 // -1 if unknown
	CaughtUpTime time.Time
}

// Followers returns the progress of the followers. It returns an empty list on a follower.
func (p *Partition) Followers() []FollowerLag {
	p.followers.Lock()
	defer p.followers.Unlock()
	out := make([]FollowerLag, len(p.followers.list))
	for i, f := range p.followers.list {
		out[i] = FollowerLag{f.id, f.endOffset, f.caughtUpTime}
	}
	return out
}

// appendAsFollower appends fetched records if the partition still follows in the leader epoch of the request. It adopts
// the leader's high watermark and log start offset. It returns errMovedOn if the log does not end where the fetch
// began, because another fetcher had the partition in the meantime. hasTombstones is set if the leader has confirmed
// that the records lack none.
func (p *Partition) appendAsFollower(asked *FetchPartition, got *kmsg.FetchResponseTopicPartition,
	hasTombstones bool) (info commitlog.AppendInfo, err error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	log := p.mu.log
	if log == nil || p.isLeaderLocked() || p.mu.leaderEpoch != asked.CurrentLeaderEpoch {
		return info, errNotFollowing
	}
	p.following.Lock()
	defer p.following.Unlock()
	info.LastOffset, info.LastLeaderEpoch = -1, cluster.NoLeaderEpoch
	if log.LogEndOffset() != asked.FetchOffset {
		return info, errMovedOn // also without records: they would leave a hole behind a truncated log
	}
	if len(got.RecordBatches) > 0 {
		if err := p.checkOriginLocked(got.RecordBatches); err != nil && !hasTombstones {
			return info, err
		}
		if info, err = p.appendFetchedLocked(got); err != nil {
			return info, err
		}
	}
	// A new leader's high watermark may be an old one, which counts only with all records of earlier epochs.
	if p.origin.state != caughtUp && log.LogEndOffset() >= got.HighWatermark &&
		(len(got.RecordBatches) == 0 || info.LastLeaderEpoch == asked.CurrentLeaderEpoch) {
		p.origin.state = caughtUp
	}
	if _, err = log.SetHighWatermark(got.HighWatermark); err != nil {
		return info, err
	}
	return info, log.CopyStart(got.LogStartOffset, got.LogStartOffset < log.LogStartOffset() && p.env.undoes())
}

// appendFetchedLocked appends fetched records. The leader's log can start inside a batch. A log that ends there begins
// again with that batch: it is empty, or it has diverged among records that the leader has deleted.
func (p *Partition) appendFetchedLocked(got *kmsg.FetchResponseTopicPartition) (commitlog.AppendInfo, error) {
	log, records := p.mu.log, got.RecordBatches
	end := log.LogEndOffset()
	h, err := record.ParseHeader(records)
	if err == nil && h.BaseOffset < end && end <= h.LastOffset() && end <= max(log.Floor(), got.LogStartOffset) {
		if err := log.TruncateFullyAndStartAt(h.BaseOffset); err != nil {
			return commitlog.AppendInfo{}, err
		}
	}
	return log.AppendCopy(records, wire.AppendTime(&got.UnknownTags))
}
