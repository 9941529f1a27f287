package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
	"klamm/internal/storage/commitlog"
)

// A replica that has a value and misses its tombstone serves a deleted key for ever. One that misses a transaction
// marker serves aborted records, or none after them. So no replica removes either while an assigned replica is outside
// the ISR (retention.ReplicaBehind). That protects a follower that was assigned all along, and whose log only grows.
//
// It does not protect a log that has gone back, as after a power cut or with an older disk, nor one that a reassignment
// adds: a tombstone may have gone before anybody had to wait for them. If such a follower finds that the leader has
// compacted records which it has not copied, it copies the whole log again. It need not if the leader knows that no
// tombstone and no marker was among them. Nor need it if all its records come from this leader, since a log loses a
// value before its tombstone.

// origin is where the records in a follower's log come from.
type origin struct {
	state  originState
	leader cluster.BrokerID // with copying; NoBroker if there were several
}

type originState uint8

const (
	loaded   originState = iota // they were on the disk
	copying                     // the log was empty when the follower began to copy from a leader
	caughtUp                    // the log has reached a high watermark since
)

// errMissedCompaction refuses fetched records.
var errMissedCompaction = errors.New("the leader has compacted records that this replica has not copied")

// checkOriginLocked returns errMissedCompaction if the log cannot be continued with some batches. The caller holds
// following, and mu for reading.
func (p *Partition) checkOriginLocked(batches []byte) error {
	if p.origin.state == caughtUp {
		return nil
	}
	log := p.mu.log
	if log.LogEndOffset() == log.Floor() {
		p.origin = origin{copying, p.mu.leader}
	}
	isProtected := p.origin.leader == p.mu.leader
	if !isProtected {
		p.origin.leader = cluster.NoBroker // also if the first leader returns
	}
	if p.origin.state == loaded {
		isProtected = log.Missing() <= cluster.EndUnproven && !contains(p.mu.assignment.Adding, p.env.self)
	}
	if isProtected || !mayBeCompacted(log) || !skipsOffsets(batches, log.LogEndOffset()) {
		return nil
	}
	return errMissedCompaction
}

// appendFetched appends the records of a response. If they may lack tombstones, it asks the leader. That response is
// younger than the records, so it knows of each compaction that has changed them.
func (f *fetcher) appendFetched(ctx context.Context, part *followed, asked *FetchPartition,
	got *kmsg.FetchResponseTopicPartition) (commitlog.AppendInfo, error) {
	info, err := part.p.appendAsFollower(asked, got, false)
	if !errors.Is(err, errMissedCompaction) {
		return info, err
	}
	code, hasTombstones := cluster.UnknownServerError, false
	err = f.askEpochEnds(ctx, []*followed{part}, []cluster.LeaderEpoch{part.epoch},
		func(_ *followed, p *kmsg.OffsetForLeaderEpochResponseTopicPartition) {
			from, isKnown := wire.TombstonesFrom(&p.UnknownTags)
			code, hasTombstones = cluster.ErrorCode(p.ErrorCode), isKnown && from <= asked.FetchOffset
		})
	if err != nil {
		return info, fmt.Errorf("ask the leader what it has compacted: %w", err)
	}
	if code != cluster.None {
		return info, fmt.Errorf("ask the leader what it has compacted: %v", code)
	}
	return part.p.appendAsFollower(asked, got, hasTombstones)
}

func mayBeCompacted(log *commitlog.Log) bool {
	return log.Config().Compact || log.Config().IsRetentionUnknown() || log.CompactedBelow() > log.Floor()
}

// skipsOffsets reports whether batches lack the record of an offset, from next on.
func skipsOffsets(batches []byte, next int64) bool {
	for {
		h, err := record.ParseHeader(batches)
		if err != nil || h.Size() > len(batches) { // the append reports damage
			return false
		}
		if h.SkipsOffsets(next) {
			return true
		}
		batches, next = batches[h.Size():], h.NextOffset()
	}
}

// errLostSuccessors refuses a truncation.
var errLostSuccessors = errors.New("the leader lacks committed records of this compacted log")

// truncateFollower truncates a log, unless it would lose records for whose sake compaction may have removed older ones.
// After an unclean election, the leader still has those.
func truncateFollower(log *commitlog.Log, offset int64) (cut bool, _ error) {
	wasCommitted := offset < max(log.HighWatermark(), min(log.CompactedBelow(), log.LogEndOffset()))
	if wasCommitted && offset > log.Floor() && mayBeCompacted(log) {
		return false, errLostSuccessors
	}
	return log.TruncateTo(offset)
}

// copyAgain empties a follower's log. It may lack records until it has reached the end of the leader's. diverges is the
// offset from which the leader lacks the log's records, or math.MaxInt64.
func (f *fetcher) copyAgain(part *followed, why error, diverges int64) {
	p := part.p
	err := p.asFollower(part, func(log *commitlog.Log) error {
		f.m.log.Warn("copying a compacted log again, so that this replica has the same keys as its leader",
			"topic", part.tp.Topic, "partition", part.tp.Partition, "reason", why, "bytes", log.Size())
		isUnfinishedCopy := p.origin.state == copying || contains(p.mu.assignment.Adding, p.env.self)
		p.origin = origin{}
		return log.TruncateDivergedForNewCopy(why.Error(), !isUnfinishedCopy, diverges)
	})
	if errors.Is(err, errNotFollowing) {
		return
	}
	if err != nil {
		f.failed(part, "cannot truncate a log, retrying", err)
		return
	}
	f.m.someIncomplete.Store(true)
	f.catchUp(part)
	f.mu.Lock()
	defer f.mu.Unlock()
	part.doubted, part.leaderEnd = true, -1
}
