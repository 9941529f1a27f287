package commitlog

import (
	"errors"
	"math"
	"slices"
	"syscall"

	"klamm/internal/base/volume"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
	"klamm/internal/storage/segment"
)

// A follower truncates the records that its leader lacks. Usually their producers have had no response, and send them
// again. But a producer forgets those below the high watermark, and those that this replica has confirmed alone as the
// leader, with acks=1. So a truncation sets such records aside, and the broker reports them.

// leaderAcks says how far a log has records that it has accepted with acks=1. The table of ends carries that through a
// restart. Without the table, any record from before the start may be one.
type leaderAcks struct {
	end     int64
	isBound bool // end is only an upper bound
}

// withEpoch returns the word endEpoch of a log in the table of ends. Its upper half has the distance d between the two
// ends: d+1, or -d-1 for a bound. Earlier releases only read the lower half, and leave 0 or -1 in the upper one.
func (a leaderAcks) withEpoch(epoch cluster.LeaderEpoch, logEnd int64) int64 {
	upper := min(logEnd-a.end+1, math.MaxInt32)
	if a.isBound {
		upper = -upper
	}
	return upper<<32 | int64(uint32(epoch))
}

// leaderAcksIn is the reverse of withEpoch.
func leaderAcksIn(word, logEnd int64) leaderAcks {
	upper := word >> 32
	return leaderAcks{end: logEnd - max(upper, -upper, 1) + 1, isBound: upper <= 0}
}

// setLeaderAcks is for a log that was loaded, and may have lost its end.
func (l *Log) setLeaderAcks(a leaderAcks) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leaderAcks = leaderAcks{min(a.end, l.LogEndOffset()), a.isBound}
}

func (l *Log) getLeaderAcks() leaderAcks {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaderAcks
}

// noteLeaderAck follows an append with acks=1. The caller holds mu.
func (l *Log) noteLeaderAck(epoch cluster.LeaderEpoch, end int64) {
	l.leaderAcks = leaderAcks{end: end}
	if l.endEntry != nil {
		l.endEntry[endEpoch].Store(l.leaderAcks.withEpoch(epoch, end))
	}
}

// keepAcknowledged sets the records from an offset on aside if some may have been acknowledged. Without space it only
// describes them. The caller has called lockSegments, and truncates the log next.
func (l *Log) keepAcknowledged(offset int64) error {
	offset = max(offset, l.Floor()) // earlier ones were deleted on purpose
	if max(l.leaderAcks.end, l.HighWatermark()) <= offset || l.future.Load() {
		return nil
	}
	c, hasPlainBatch, err := cutAt(*l.segments.Load(), offset)
	if err != nil {
		return err
	}
	switch acknowledged := l.acknowledgedFrom(offset); {
	case l.IsFilled(): // the backup may have them, and the election after a fill reports what is lost
		c.why = replacedByBackup
	case acknowledged.End > 0:
		c.why, c.acknowledged = "the new leader lacks these acknowledged records", acknowledged
	case hasPlainBatch && !cluster.IsInternalTopic(l.tp.Topic): // coordinators wait for all replicas
		c.why = "the new leader lacks these records, which may have been acknowledged with acks=1"
	default:
		return nil
	}
	if c.size-c.from+sizeOf(c.rest) > l.dir.volume.Refresh().Room[volume.Produce]/2 {
		c.why += "; the volume had no space to keep them"
		c.tail, c.rest = nil, nil
	}
	if err := l.lowerCheckpoints(offset); err != nil {
		return err
	}
	a, err := prepareAside(l, c)
	if errors.Is(err, syscall.ENOSPC) { // the truncation frees space, and must not fail for the lack of it
		l.m.log.Error("truncating records that may have been acknowledged, without space for a copy or a note",
			"partition", l.tp.String(), "offset", offset, "end", l.LogEndOffset(), "dir", l.dir.path)
		return nil
	}
	if err != nil {
		return err
	}
	if err := l.segmentList.unlist(c.rest, segment.NotListed); err != nil { // or a crash would make them lost segments
		return err
	}
	list := *l.segments.Load()
	l.setSegments(slices.Clone(list[:len(list)-len(c.rest)]))
	return a.take(c)
}

// acknowledgedFrom describes the records from an offset on that are known to have been acknowledged. It is zero if
// there are none. The caller holds mu.
func (l *Log) acknowledgedFrom(offset int64) logfile.Acknowledged {
	end := l.HighWatermark()
	if !l.leaderAcks.isBound {
		end = max(end, l.leaderAcks.end)
	}
	if end <= offset {
		return logfile.Acknowledged{}
	}
	epoch, _ := l.epochs.forOffset(end - 1)
	return logfile.Acknowledged{End: end, Epoch: epoch}
}

// AcknowledgedCuts describes the sets of records that are known to have been acknowledged, the oldest first.
func (m *Manager) AcknowledgedCuts() (cuts []cluster.LostEnd) {
	for _, a := range m.SetAside() {
		if a.acknowledged.End > 0 {
			cuts = append(cuts, cluster.LostEnd{TopicPartition: a.log.tp, TopicID: a.log.TopicID(),
				Cause: cluster.LeaderChange, Epoch: a.acknowledged.Epoch + 1,
				End: max(a.Offset, a.acknowledged.From), FormerEnd: a.acknowledged.End})
		}
	}
	return cuts
}

// UnreplicatedAcks describes the records above the high watermark, if the log has accepted one of them with acks=1.
// Other replicas may have them or not.
func (l *Log) UnreplicatedAcks() (_ cluster.LostEnd, has bool) {
	acks, hw := l.getLeaderAcks(), l.HighWatermark()
	epoch, _ := l.epochs.forOffset(acks.end - 1)
	return cluster.LostEnd{TopicPartition: l.tp, TopicID: l.TopicID(), Cause: cluster.LeaderChange, Epoch: epoch + 1,
		End: hw}, !acks.isBound && acks.end > hw
}

// cutAt returns the part of a log from an offset on. hasPlainBatch is set if that has a batch without a producer id.
// Only those can have acks=1, because idempotent producers need acks=all.
func cutAt(list []*segment.Segment, offset int64) (c cutOff, hasPlainBatch bool, _ error) {
	i := max(floorSegment(list, offset), 0)
	c = cutOff{offset: offset, rest: list[i+1:]}
	for _, s := range list[i:] {
		size := s.Size()
		first, found, err := s.Find(max(offset, s.Base()), size)
		if err == nil && found {
			err = s.Headers(first.Position, size, func(b segment.BatchAt) bool {
				hasPlainBatch = !b.Header.HasProducerID()
				return !hasPlainBatch
			})
		}
		if found && s == list[i] {
			c.tail, c.from, c.size = s, first.Position, size
		}
		if err != nil || hasPlainBatch {
			return c, hasPlainBatch, err
		}
	}
	return c, false, nil
}
